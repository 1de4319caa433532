"""Log in, create a page in a category, wait for the job runner, and read the page."""

import os
import random
import secrets
import time

import requests

SITE = f"http://127.0.0.1:{os.environ['PORT']}"

session = requests.Session()


def api(action, **parameters):
    form = {"action": action, "format": "json", "formatversion": 2, **parameters}
    response = session.post(f"{SITE}/mediawiki/api.php", data=form, timeout=30)
    response.raise_for_status()
    answer = response.json()
    assert "error" not in answer, answer
    return answer[action]


def token(kind):
    return api("query", meta="tokens", type=kind)["tokens"][f"{kind}token"]


def is_categorized(title):
    latest = api("query", list="recentchanges", rctype="categorize", rcprop="comment", rclimit=1)
    return any(title in change["comment"] for change in latest["recentchanges"])


account = {"username": "Tester", "password": "correct-horse"}
login = api("clientlogin", **account, logintoken=token("login"), loginreturnurl=SITE)
assert login["status"] == "PASS", login

title = f"Hotel {secrets.token_hex(4)}"
sentence = f"A night costs {random.randrange(1000, 10000) / 100:.2f} euros."
edit = api("edit", title=title, text=f"{sentence} [[Category:Hotels]]", token=token("csrf"))
assert edit["result"] == "Success", edit

deadline = time.monotonic() + 20
while not is_categorized(title):
    assert time.monotonic() < deadline, "the job runner did not record the category"
    time.sleep(0.3)

html = api("parse", page=title, prop="text")["text"]
assert sentence in html, html
