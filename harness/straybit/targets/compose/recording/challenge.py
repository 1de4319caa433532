"""Ask the application which values of a recording are passwords, by sending wrong ones.

That is the only evidence for a plain word that comes without a login, as in a path.
It may change data or lock an account, so it is only done on the copy of the recording.
"""

from __future__ import annotations

import http.client
import itertools
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import replace
from http import HTTPStatus

from straybit.target import Address
from straybit.targets.compose.recording.exchanges import Exchange, Recording
from straybit.targets.compose.recording.learning.credentials import is_token
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of, rewrite
from straybit.targets.compose.recording.learning.parts import values_of
from straybit_faults.visit.bodies import build_body, build_path
from straybit_faults.visit.templates import fill, literal

MAX_CHALLENGES = 200
TIMEOUT_S = 5.0

_DENIALS = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)


def challenge(recording: Recording, ports: Mapping[int, Address]) -> Recording:
    """Find which values in recorded HTTP requests are passwords, by replaying them altered.

    Return the recording with those as its `required` values. `ports` lead to the copy on which it
    was recorded.
    """
    required: set[str] = set()
    pairs = _list_challenges(recording, ports)
    for exchange, value in itertools.islice(pairs, MAX_CHALLENGES):
        if value not in required and _is_denied(exchange, ports[exchange.port], wrong=value):
            required.add(value)
    return replace(recording, required=frozenset(required))


def _list_challenges(
    recording: Recording, ports: Mapping[int, Address]
) -> Iterator[tuple[Exchange, str]]:
    """Yield the values in recorded HTTP requests to alter, to see whether they are passwords.

    Each comes with its request. Only requests that work without a session count, and those that may
    change data come first.
    """
    accepted = (one for one in recording.exchanges if one.status < 400 and not one.is_asset)
    by_request = {(one.method, one.target): one for one in accepted}
    if any(is_token(one) for exchange in by_request.values() for one in fields_of(exchange)):
        return
    for exchange in sorted(by_request.values(), key=lambda one: not one.may_change_data):
        if not _is_denied(exchange, ports[exchange.port], wrong=""):
            places = (Place.PATH, Place.QUERY, Place.HEADER, Place.BODY)
            values = (one.value for one in values_of(exchange) if one.place in places)
            yield from ((exchange, value) for value in dict.fromkeys(values) if value)


def _is_denied(exchange: Exchange, server: Address, *, wrong: str) -> bool:
    """Repeat a recorded HTTP request with one value altered; return whether access is denied."""

    def translate(field: Field) -> str:
        is_document = field.place is not Place.PATH and len(wrong) > 1
        if wrong and (field.value == wrong or is_document):
            return literal(field.value.replace(wrong, f"{wrong}0"))
        return literal(field.value)

    request = rewrite(exchange, translate)
    body, content_type = build_body(request, {})
    headers = {"host": exchange.host, "content-type": content_type}
    headers["cookie"] = exchange.headers.get("cookie", "")
    headers |= {name: fill(text, {}) for name, text in request.headers.items()}
    with closing(http.client.HTTPConnection(*server, timeout=TIMEOUT_S)) as connection:
        try:
            sent = {name: value for name, value in headers.items() if value}
            connection.request(request.method, build_path(request, {}), body or None, sent)
            return connection.getresponse().status in _DENIALS
        except (OSError, ValueError, http.client.HTTPException):
            return False
