"""Create an issue, update it, read it back, and wait for the two mails about it."""

import os
import secrets
import time

import requests

SITE = f"http://127.0.0.1:{os.environ['PORT']}"
MAILBOX = f"http://127.0.0.1:{os.environ['MAIL_PORT']}/mails"

session = requests.Session()
session.auth = ("tester", "correct-horse")


def api(method, path, **issue):
    body = {"issue": issue} if issue else None
    response = session.request(method, f"{SITE}{path}.json", json=body, timeout=30)
    response.raise_for_status()
    return response.json()["issue"] if response.content else None


subject = f"Paint room {secrets.token_hex(4)}"
created = api("POST", "/issues", project_id="hotel", subject=subject, estimated_hours=7.5)
api("PUT", f"/issues/{created['id']}", done_ratio=50, notes="The ceiling is done.")

issue = api("GET", f"/issues/{created['id']}")
assert (issue["subject"], issue["done_ratio"]) == (subject, 50), issue

deadline = time.monotonic() + 15
while requests.get(MAILBOX, timeout=30).text.count(subject) < 2:
    assert time.monotonic() < deadline, "the two mails did not arrive"
    time.sleep(0.3)
