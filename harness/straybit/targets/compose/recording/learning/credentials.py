"""The passwords of a recording, and the logins and requests that cannot be repeated."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from straybit.quoting.patterns import COMMON_WORDS, is_secret_name, looks_random
from straybit.targets.compose.recording.exchanges import Exchange, RecordingError
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of

MIN_DISTINCT_LENGTH = 8
"""The shortest password that is searched for inside other values.

A shorter one may be an ordinary word elsewhere.
"""

_PASSWORD_NAME = re.compile(r"pass(word|wd|phrase)|(?<![a-z])(pass|pwd|pw|pin)(?![a-z])", re.I)
_PASSWORD_INPUT = re.compile(r"""<input\b[^<>]{0,500}?type=["']?password[^<>]*>""", re.I)
_INPUT_NAME = re.compile(r"""\sname=["']?([^"'\s>]+)""")
_PASSWORD_IN_TEXT = re.compile(
    r"""pass(?:word|wd|phrase)(?:\\?["']?\s*[:=]\s*\\?["']|=|>)([^"'<\\\r\n&]+)""", re.I
)
_SWITCHES = frozenset({"", "0", "1", "on", "off", "true", "false", "yes", "no"})
_TOKEN_NAME = re.compile(r"token|[cx]srf|nonce|auth(?!or(?!iz))|jwt|sess|crumb", re.I)
_SECOND_FACTOR = re.compile(r"otp|2fa|mfa|(two|second).?(factor|step)|one.?time|passcode", re.I)
_SIGNATURE_NAME = re.compile(r"signature|hmac|content-(md5|digest|sha256)|^(digest|sign?)$", re.I)
_SIGNING_SCHEME = re.compile(r"AWS4?|Digest|OAuth|Hawk|Signature|SharedKey|\S*HMAC", re.I)
_BY_HAND = "Write `write` and `read` as commands instead."


@dataclass(frozen=True)
class Secret:
    """A value that a visit gets from the user's `variable`. `origin` says where it was sent."""

    variable: str
    value: str = field(repr=False)
    origin: str


class Passwords:
    """The passwords that were sent, in whatever request."""

    def __init__(self, exchanges: Iterable[Exchange]) -> None:
        self._input_names: set[str] = set()
        self.values: set[str] = set()
        self.logins: list[Exchange] = []
        """The requests with a password in a field, in order."""
        for exchange in exchanges:
            found = {value for one in fields_of(exchange) for value in self._find_in(one)}
            if found:
                self.logins.append(exchange)
            self.values |= found
            if login := basic_login(exchange):
                self.values.add(login.partition(":")[2])
            for tag in _PASSWORD_INPUT.findall(exchange.text):
                self._input_names.update(_INPUT_NAME.findall(tag))
        self.values.discard("")

    def _find_in(self, one: Field) -> Iterator[str]:
        if self.is_password(one):
            yield one.value
        elif one.place is Place.BODY:
            yield from _PASSWORD_IN_TEXT.findall(one.value)

    def is_password(self, one: Field) -> bool:
        """Return whether the whole value of a field is a password."""
        if one.place not in (Place.BODY, Place.QUERY, Place.HEADER) or one.value in _SWITCHES:
            return False
        return one.name in self._input_names or bool(_PASSWORD_NAME.search(one.name))

    def inside(self, one: Field) -> list[str]:
        """Return the passwords that are a part of a field's value."""
        named = _PASSWORD_IN_TEXT.findall(one.value) if one.place is Place.BODY else []
        long = (value for value in self.values if len(value) >= MIN_DISTINCT_LENGTH)
        return [*named, *(value for value in long if value in one.value and _is_distinct(value))]


def _is_distinct(password: str) -> bool:
    return password.lower() not in COMMON_WORDS


class Variables:
    """Names the secrets of one visit. It reuses a variable of the user that has the same value."""

    def __init__(self, available: Mapping[str, str]) -> None:
        self._available = available
        self.secrets: dict[str, Secret] = {}
        """The secrets of the visit, by their values."""

    def name(self, value: str, kind: str, origin: str) -> str:
        """Return the name of the variable for a secret of a kind, such as `PASSWORD`."""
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
    """Return a name, with a number if it is taken."""
    numbered = (f"{name}_{number}" for number in range(2, len(taken) + 3))
    return next(one for one in (name, *numbered) if one not in taken)


def basic_login(exchange: Exchange) -> str:
    """Return the `USER:PASSWORD` of a request's header, or an empty string."""
    scheme, _, value = exchange.headers.get("authorization", "").partition(" ")
    with suppress(ValueError):
        if scheme.lower() == "basic":
            return base64.b64decode(value).decode()
    return ""


def is_token(one: Field) -> bool:
    """Return whether a field's value seems to be a token, which proves who sends the request."""
    if one.place in (Place.PATH, Place.FILE, Place.FILE_NAME) or one.value in _SWITCHES:
        return False
    if one.name == "authorization" or (is_secret_name(one.name) and not one.value.isspace()):
        return True
    if one.last_word in ("csrf", "xsrf", "nonce"):
        return True
    has_name = bool(_TOKEN_NAME.search(one.name)) or one.last_word == "key"
    is_generated = looks_random(one.value) or len(one.value) >= 2 * MIN_DISTINCT_LENGTH
    return has_name and is_generated and " " not in one.value


def refuse_second_factor(exchanges: Iterable[Exchange]) -> None:
    """Raise RecordingError if one of these requests has a code or a signature for one login."""
    for exchange in exchanges:
        for one in fields_of(exchange) if exchange.may_change_data else ():
            is_code = bool(re.fullmatch(r"\d{3,4} ?\d{3,4}", one.value))
            is_named = _SECOND_FACTOR.search(f"{one.name} {exchange.path}")
            if (is_code and is_named) or one.name == "clientDataJSON":
                raise RecordingError(
                    f"The login has a second factor, in `{one.name}` of {exchange.describe()}, "
                    "which straybit cannot repeat. Record with an account that has none."
                )


def refuse_signature(exchange: Exchange, one: Field) -> None:
    """Raise RecordingError if a value that no reply has is the signature of its request."""
    header = exchange.headers.get("authorization", "") if one.name == "authorization" else ""
    is_named = one.place is not Place.PATH and _SIGNATURE_NAME.search(one.name)
    is_digest = len(one.value) >= 20 and " " not in one.value
    if _SIGNING_SCHEME.match(header) or (is_named and is_digest):
        raise RecordingError(
            f"{exchange.describe()} is signed, in `{one.name}`, and straybit cannot sign "
            f"a request with another body. {_BY_HAND}"
        )
