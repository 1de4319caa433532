"""Register, log in, send a message to a new room, and find it in the sync and in the history."""

import os
import secrets

import requests

API = f"http://127.0.0.1:{os.environ['PORT']}/_matrix/client/v3"

session = requests.Session()


def call(method, path, **options):
    response = session.request(method, API + path, timeout=30, **options)
    response.raise_for_status()
    return response.json()


user = f"alice{secrets.token_hex(4)}"
password = secrets.token_hex(8)
account = {"username": user, "password": password, "auth": {"type": "m.login.dummy"}}
call("POST", "/register", json=account | {"inhibit_login": True})

identifier = {"type": "m.id.user", "user": user}
credentials = {"type": "m.login.password", "identifier": identifier, "password": password}
login = call("POST", "/login", json=credentials)
session.headers["Authorization"] = f"Bearer {login['access_token']}"

room = call("POST", "/createRoom", json={"preset": "private_chat"})["room_id"]
text = f"Hello from {secrets.token_hex(4)}"
message = {"msgtype": "m.text", "body": text}
call("PUT", f"/rooms/{room}/send/m.room.message/{secrets.token_hex(6)}", json=message)

timeline = call("GET", "/sync")["rooms"]["join"][room]["timeline"]["events"]
assert timeline[-1]["content"]["body"] == text, timeline[-1]

history = call("GET", f"/rooms/{room}/messages", params={"dir": "b", "limit": 10})["chunk"]
assert history[0]["content"]["body"] == text, history[0]
