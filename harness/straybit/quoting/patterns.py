"""Recognise secrets by their name, their position or their format.

Every pattern starts at a keyword and repeats within fixed bounds or consumes what it scans,
so the time for a search is linear in the size of the text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Literal, NamedTuple

MASK = "***"
"""What is shown instead of a secret."""

COMMON_WORDS = frozenset(
    """
    admin administrator changeit changeme default demo development dummy example guest local
    localhost pass passwd password public root sample secret test testing token user username
    true false none null undefined empty required missing invalid expired wrong error failed
    docker elastic kafka mariadb minio minioadmin mongo mongodb mysql nats oracle postgres
    postgresql rabbit rabbitmq redis valkey python pytest straybit
    check checksum follow control fault client server down body header payload value
    detected masked silent unnoticed noticed protected refused rejected stored ignored crashed
    hung unknown adopted luck harmless
    """.split()  # noqa: SIM905 - a literal list would take a line for each word
)
"""Default passwords, names of programs, and words of straybit's own reports.

These are not secret, and masking them everywhere would make reports unreadable.
"""

_PASSWORD = r"pass(?:word|wd|phrase)|(?<![a-z])pass|[_.-]pwd"
_TOKEN = (
    r"secret|(?<!next.)(?<!next)(?<!page.)(?<!page)(?<!continuation.)(?<!continuation)token"
    r"|credentials?|(?:api|access|private|secret|auth|signing|encryption|account).?key"
    r"|secret.key.base|sess(?:ion)?.?id"
)
"""Endings of the names of secrets. Tokens for the next page of a list are not secret."""

_SECRET_NAME = re.compile(rf"(?:{_PASSWORD}|{_TOKEN})$", re.IGNORECASE)

# The byte 0x1f separates the words of a command, and no secret spans two words.
_QUOTED = r"""\\"[^"\n\x1f]{0,4096}?\\"|"(?:[^"\\\n\x1f]|\\.){0,4096}"|'[^'\n\x1f]{0,4096}'"""
_BARE = r"""(?:[^\s&;,"'\\]|["'\\](?=\w)(?<!\\))+"""
_VALUE = rf"""(?P<secret>{_QUOTED}|\\?["']?{_BARE})"""
_REST_OF_HEADER = r"""(?P<secret>(?:[^\r\n\x1f"'\\]|(?<==)"[^"\s]{0,4096}")+)"""
_AFTER_HEADER_NAME = r"""[\\"']{0,3} ?[=:] ?(?:b?[\\"']{1,3})?"""
_PORT = r"(?:\d{1,5}|\{\w{1,40}\}|\$\{?\w{1,40}\}?)"

Kind = Literal["certain", "prose", "token in prose", "query", "cookies", "authorization"]


def _compile(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern, re.IGNORECASE)


_RULES: tuple[tuple[Kind, re.Pattern[str]], ...] = (
    # scheme://user:password@host, but not scheme://host:port/path@more
    (
        "certain",
        _compile(
            rf"""://[^\s/:@\[]{{0,256}}:(?!{_PORT}[/?#,;"'])"""
            r"""(?P<secret>[^\s/"]{1,1024}|[^\s@"]{1,256})@"""
        ),
    ),
    # user:password@tcp(host), the form of Go's driver for MySQL
    ("certain", _compile(r"\w:(?P<secret>[^\s:]{1,256})@tcp\(")),
    # password=value, and "password": value
    (
        "certain",
        _compile(
            rf"""(?:{_PASSWORD}|{_TOKEN}|;\s?pwd)"""
            rf"""(?: ?=(?!=)(?: (?=["']))?| = |\\{{0,3}}["'] ?(?::|=>) ?)(?![{{\[]){_VALUE}"""
        ),
    ),
    # --password value
    ("certain", _compile(rf"(?<!\S)--[\w-]{{0,40}}?(?:{_PASSWORD}|{_TOKEN})\s(?!-){_VALUE}")),
    # "password: value" may also be a sentence, such as "invalid token: expired".
    ("prose", _compile(rf"(?<!test_)pass(?:word|wd|phrase): {_VALUE}")),
    ("token in prose", _compile(rf"(?:(?:{_TOKEN}):|\bbearer) {_VALUE}")),
    (
        "query",
        _compile(
            r"[?&](?:key|sig|auth|jwt|pwd|session|awsaccesskeyid|(?:x-amz-|x-goog-)?signature)="
            r"""(?P<secret>[^\s&#"'\\]+)"""
        ),
    ),
    ("cookies", _compile(rf"cookie{_AFTER_HEADER_NAME}(?=[\w.-]{{1,256}}=){_REST_OF_HEADER}")),
    (
        "authorization",
        _compile(rf"authorization{_AFTER_HEADER_NAME}(?:digest|aws4-\S{{1,20}}) {_REST_OF_HEADER}"),
    ),
    (
        "authorization",
        _compile(
            rf"(?<![._])authorization{_AFTER_HEADER_NAME}(?!:|digest |aws4-)"
            rf"(?:(?:basic|bearer|token|apikey|negotiate|aws) )?+(?P<secret>{_BARE})"
        ),
    ),
    # A JSON Web Token: its header is JSON in base64, so it starts with these three letters.
    ("certain", re.compile(r"(?<![\w-])(?P<secret>eyJ[\w-]{8,}+\.[\w-]{4,}+(?:\.[\w-]*+)*+)")),
    # Short options mean a password only to particular programs.
    (
        "certain",
        re.compile(
            r"""\bcurl\b[^\n]{0,1024}?\s(?:-[a-zA-Z]{0,5}u\s?|--user[\s=])["']?[^\s:]{0,256}:"""
            rf"(?P<secret>{_BARE})"
        ),
    ),
    ("certain", re.compile(rf"\b(?:mysql|mariadb)[\w-]{{0,9}}(?:\s[^\n]{{0,256}}?)??\s-p{_VALUE}")),
    ("certain", re.compile(rf"\b(?:redis|valkey)-cli\b[^\n]{{0,256}}?\s-a\s{_VALUE}")),
)

_KEYWORDS = re.compile(
    r"@|pass|pwd|secret|token|credential|key|sess|sig|auth|jwt|bearer|cookie|eyj"
    r"|curl|mysql|mariadb|-cli"
)
"""Prefilter: every rule needs one of these lower-case substrings. Most texts contain none."""

_PLACEHOLDER = re.compile(r"\*+|\$[A-Z_]+|\$?\{\w+\}|(?:null|None|true|false)[)}\]]*|")
"""Placeholders and empty values, which need no masking."""


class SecretSpan(NamedTuple):
    """The position of a secret in a text, and the kind of rule that found it."""

    start: int
    end: int
    kind: Kind


def is_secret_name(name: str) -> bool:
    """Return whether a variable, an option, a header or a field of this name holds a secret."""
    return _SECRET_NAME.search(name[-40:]) is not None


def looks_random(text: str) -> bool:
    """Return whether a text looks generated: it is not short, and mixes letters and digits."""
    return len(text) >= 8 and any(map(str.isdigit, text)) and any(map(str.isalpha, text))


def without_quotes(value: str) -> str:
    """Return a value without the quotes around it, which may be escaped."""
    return value.strip("\\\"'")


def find_secrets(text: str) -> Iterator[SecretSpan]:
    """Yield the spans of the secrets that a pattern recognises. Spans may overlap."""
    if _KEYWORDS.search(text.lower()) is None:
        return
    for kind, pattern in _RULES:
        for match in pattern.finditer(text):
            if _is_secret(without_quotes(match["secret"]), kind):
                yield SecretSpan(*match.span("secret"), kind)


def _is_secret(value: str, kind: Kind) -> bool:
    if _PLACEHOLDER.fullmatch(value):
        return False
    if kind == "prose":
        return value.lower().rstrip(".") not in COMMON_WORDS
    if kind == "token in prose":
        return looks_random(value) or len(value) >= 16
    return True
