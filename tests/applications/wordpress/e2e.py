"""Log in, create a draft, publish it, comment on it, and read both back."""

import os
import random
import secrets

import requests

SITE = f"http://127.0.0.1:{os.environ['PORT']}"

session = requests.Session()


def call(method, path, **options):
    response = session.request(method, SITE + path, allow_redirects=False, timeout=30, **options)
    response.raise_for_status()
    return response


def api(method, path, **body):
    return call(method, f"/wp-json/wp/v2{path}", json=body or None).json()


login = call("POST", "/wp-login.php", data={"log": "tester", "pwd": "correct-horse"})
assert login.is_redirect, "the login was refused"
session.headers["X-WP-Nonce"] = call("GET", "/wp-admin/admin-ajax.php?action=rest-nonce").text

sentence = f"A night costs {random.randrange(1000, 10000) / 100:.2f} euros."
draft = api("POST", "/posts", title=f"Hotel {secrets.token_hex(4)}", content=sentence)
api("POST", f"/posts/{draft['id']}", status="publish")
comment = api("POST", "/comments", post=draft["id"], content="Breakfast is included.")

post = api("GET", f"/posts/{draft['id']}")
assert post["status"] == "publish", post
assert sentence in post["content"]["rendered"], post
assert "Breakfast" in api("GET", f"/comments/{comment['id']}")["content"]["rendered"]
