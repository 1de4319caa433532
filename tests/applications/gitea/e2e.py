"""Log in to Gitea's API, open an issue, and read it back."""

import os
import secrets

import requests

API = f"http://127.0.0.1:{os.environ['PORT']}/api/v1"

session = requests.Session()


def call(method, path, **options):
    response = session.request(method, API + path, timeout=20, **options)
    response.raise_for_status()
    return response.json()


grant = {"name": f"e2e-{secrets.token_hex(4)}", "scopes": ["all"]}
token = call("POST", "/users/tester/tokens", json=grant, auth=("tester", "correct-horse"))
session.headers["Authorization"] = f"token {token['sha1']}"

if not call("GET", "/user/repos"):
    call("POST", "/user/repos", json={"name": "tracker"})

title = f"Crash in build {secrets.token_hex(4)}"
created = call("POST", "/repos/tester/tracker/issues", json={"title": title})

issue = call("GET", f"/repos/tester/tracker/issues/{created['number']}")
assert issue["title"] == title, issue["title"]
assert issue["state"] == "open"
