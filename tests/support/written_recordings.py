"""Recordings of visits that a test writes down."""

import json

from straybit.targets.compose.recording.exchanges import Exchange, Recording
from straybit.targets.compose.recording.learning.learner import learn

FORM = {"content-type": "application/x-www-form-urlencoded"}


def recording(*steps, refusals=()):
    """Each step has a request line, and the keys that differ from an empty exchange."""
    exchanges = []
    for number, (line, keys) in enumerate(steps):
        method, target = line.split()
        body, reply = keys.get("body", ""), keys.get("reply", "")
        exchange = Exchange(
            method=method,
            host="localhost:8000",
            port=8000,
            target=target,
            headers={**(FORM if isinstance(body, str) else {}), **keys.get("headers", {})},
            body=_as_bytes(body),
            status=keys.get("status", 200),
            reply_headers=list(keys.get("reply_headers", {}).items()),
            reply=_as_bytes(reply),
            began=2 * number,
            answered=2 * number + 1,
        )
        exchanges.append(exchange)
    return Recording(exchanges, refusals)


def first(*steps, **options):
    """Return the likeliest candidate."""
    return next(learn(recording(*steps), **options))


def note(**keys):
    """Return the steps that save a note, and show it."""
    return [
        ("POST /notes", {"body": {"text": "milk"}, "reply": {"id": 7}, **keys}),
        ("GET /notes/7", {"reply": "milk", "headers": keys.get("headers", {})}),
    ]


def _as_bytes(body):
    if isinstance(body, bytes):
        return body
    return (body if isinstance(body, str) else json.dumps(body)).encode()
