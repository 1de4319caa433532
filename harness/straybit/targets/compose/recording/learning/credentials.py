"""Tokens, the variables for secrets, and the logins and requests that cannot be repeated."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from straybit.quoting.patterns import is_secret_name, looks_random
from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of

MIN_DISTINCT_LENGTH = 8
"""The shortest password that is searched for inside other values.

A shorter one may be an ordinary word elsewhere.
"""

SWITCHES = frozenset({"", "0", "1", "on", "off", "true", "false", "yes", "no"})
_USER_NAME = re.compile(r"(user.?(name|id)?|login|e?mail|account|identity|identifier)\W*$", re.I)
_TOKEN_NAME = re.compile(r"token|[cx]srf|nonce|auth(?!or(?!iz))|jwt|sess|crumb", re.I)
_SECOND_FACTOR = re.compile(r"otp|2fa|mfa|(two|second).?(factor|step)|one.?time|passcode", re.I)
_SIGNATURE_NAME = re.compile(r"signature|hmac|content-(md5|digest|sha256)|^(digest|sign?)$", re.I)
_SIGNING_SCHEME = re.compile(r"AWS4?|Digest|OAuth|Hawk|Signature|SharedKey|\S*HMAC", re.I)
BY_HAND = "Write `write` and `read` as commands instead."


@dataclass(frozen=True)
class Secret:
    """A password or token in recorded requests, which a replay gets from an environment variable.

    `origin` says where it was sent.
    """

    variable: str
    value: str = field(repr=False)
    origin: str


class Variables:
    """Chooses the environment variables that stand for the secrets in recorded HTTP requests.

    It reuses a variable of the user that has the same value.
    """

    def __init__(self, available: Mapping[str, str]) -> None:
        self._available = available
        self.secrets: dict[str, Secret] = {}
        """The secrets of the visit, by their values."""

    def name(self, value: str, kind: str, origin: str) -> str:
        """Return the environment variable that will supply a recorded password or token."""
        if value not in self.secrets:
            self.secrets[value] = Secret(self._choose_name(value, kind), value, origin)
        return self.secrets[value].variable

    def _choose_name(self, value: str, kind: str) -> str:
        for name, available in self._available.items():
            if available == value and is_secret_name(name):
                return name
        taken = {*self._available, *(secret.variable for secret in self.secrets.values())}
        return unused_name(f"VISIT_{kind}", taken)


def unused_name(name: str, taken: set[str]) -> str:
    """Return `name`, with a numeric suffix if that is needed to keep it out of `taken`."""
    numbered = (f"{name}_{number}" for number in range(2, len(taken) + 3))
    return next(one for one in (name, *numbered) if one not in taken)


def basic_login(exchange: Exchange) -> str:
    """Return the `USER:PASSWORD` in a request's HTTP Basic authorization, or an empty string."""
    scheme, _, value = exchange.headers.get("authorization", "").partition(" ")
    with suppress(ValueError):
        if scheme.lower() == "basic":
            return base64.b64decode(value).decode()
    return ""


def is_token(one: Field) -> bool:
    """Return whether a value in an HTTP request seems to be a token that authenticates it."""
    if one.place in (Place.PATH, Place.FILE, Place.FILE_NAME) or one.value in SWITCHES:
        return False
    if one.name == "authorization" or (is_secret_name(one.name) and not one.value.isspace()):
        return True
    if one.last_word in ("csrf", "xsrf", "nonce"):
        return True
    has_name = bool(_TOKEN_NAME.search(one.name)) or one.last_word == "key"
    is_generated = looks_random(one.value) or len(one.value) >= 2 * MIN_DISTINCT_LENGTH
    return has_name and is_generated and " " not in one.value


def is_user(one: Field) -> bool:
    """Return whether a field of an HTTP request is named like one that holds a user name."""
    return one.place is not Place.PATH and bool(_USER_NAME.search(one.name))


def find_second_factor(exchange: Exchange) -> Field | None:
    """Return the field of an HTTP request that has a one-time code or a passkey's signature."""
    for one in fields_of(exchange) if exchange.may_change_data else ():
        is_code = bool(re.fullmatch(r"\d{3,4} ?\d{3,4}", one.value))
        is_named = _SECOND_FACTOR.search(f"{one.name} {exchange.path}")
        if (is_code and is_named) or one.name == "clientDataJSON":
            return one
    return None


def is_signature(exchange: Exchange, one: Field) -> bool:
    """Return whether a value in an HTTP request looks like a signature of that request.

    Call this for a value that no earlier reply has.
    """
    header = exchange.headers.get("authorization", "") if one.name == "authorization" else ""
    is_named = one.place is not Place.PATH and _SIGNATURE_NAME.search(one.name)
    is_digest = len(one.value) >= 20 and " " not in one.value
    return bool(_SIGNING_SCHEME.match(header) or (is_named and is_digest))
