"""The word lists of `straybit follow`. Those for logs and secrets are in `straybit.quoting`.

A word may rank candidates, or withhold a verdict. It is never the evidence for a good verdict,
and it takes no message with the value out of the plan.
"""

from __future__ import annotations

import re


def _any_of(*patterns: str) -> re.Pattern[str]:
    return re.compile("|".join(patterns), re.IGNORECASE)


_AMOUNT = r"price|amount|total|cents|balance|cost|fee|salary"
_CHECKSUM = r"crc|checksum|chksum"
_CREDENTIAL = r"pass|pwd|secret|token|auth(?!or)|cookie|session|credential|api.?key|csrf"
_DIGEST = r"digest|md5|sha-?\d"
_ID = r"(?:^|[^a-z])(?:id|uuid|ref|nonce)$|(?-i:[a-z]Id)$"
_SIGNATURE = r"signature|hmac"

# -- which value is followed by default ------------------------------------------------------------

AMOUNT_NAME = _any_of(_AMOUNT)
"""An integer with such a name ranks as an amount."""

ID_OR_TIME_NAME = _any_of(_ID, r"(?:^|[._])(?:time|timestamp|ts|at)$|(?-i:[a-z]At)$")
"""Such a value ranks last."""

CREDENTIAL_NAME = _any_of(_CREDENTIAL)
"""Only an amount is chosen under such a name, since reports show the value."""

PASSWORD_NAME = _any_of(
    r"pass(?:word|wd|phrase)(?:\d|.?hash|.?confirm\w*)?$|(?<![a-z])(?:pass|pwd?)$"
)
"""A request with such a value is a login."""

ACCOUNT_NAME = _any_of(r"user|login|email|client|grant|scope")
"""In a login, such a value says who logs in."""

OPTION_NAME = _any_of(
    r"(?:^|[._])(?:status|(?:status_?)?code|ok|success|result|version|jsonrpc|method|operation_?name"
    r"|page|per_page|limit|offset|sort|format|lang|locale|timeout|count|entry_id|field_name|channel"
    r"|set_config)$"
)
"""Such a value steers a request, and is not chosen."""

STATUS_TEXT = _any_of(r"ok|success|true|false|done|error|null|none")
"""Such a text is not chosen."""

DIGEST_NAME = _any_of(_CHECKSUM, _SIGNATURE, _DIGEST, "etag")
"""A token with such a name is not chosen."""

# -- which fields are tried as witnesses; only the reaction to their flip counts -------------------

SIGNATURE_NAME = _any_of(_SIGNATURE, r"(?:^|[^a-z])(?:sig|sign|seal)$")
"""Such a field may only identify the caller."""

CHECK_NAME = _any_of(_CHECKSUM, SIGNATURE_NAME.pattern)
"""Such a field is tried although straybit cannot compute it."""

ANY_CHECK_NAME = _any_of(
    CHECK_NAME.pattern, DIGEST_NAME.pattern, r"hash|integrity|(?:check|mac|sum)$"
)
"""Such a field is tried if the refusal is about a check."""

NOT_A_CHECK = _any_of(_CREDENTIAL, _ID, r"auth|nonce|trace|request|idempot|key")
"""A damaged id or credential is refused as well, which proves nothing."""

ABOUT_A_CHECK = _any_of(
    _CHECKSUM,
    _SIGNATURE,
    _DIGEST,
    r"\bmac\b|integrity (?:check|verif)|corrupt|tamper|damaged",
    r"hash (?:mismatch|does|differs)|(?:wrong|bad) hash",
)
"""After such a refusal, hashes are tried."""

ABOUT_A_TOTAL = _any_of(r"total|\bsum\b|add up")
"""After such a refusal, a product of the value is tried."""

# -- what withholds a verdict ----------------------------------------------------------------------

ABOUT_A_CONFLICT = _any_of(r"HTTP 409|HTTP 412|with 23\d{3}|conflict|duplicate|already")
"""The record of an earlier run differs from a damaged checksum as it does from a wrong value."""

MAYBE_AMOUNT_NAME = _any_of(_AMOUNT, r"sum|tax|gross|net|revenue|credit|debit|^value$")
"""A new integer with such a name may be computed from the wrong value."""

ERROR_CODE_NAME = _any_of(r"code$|errno$|^type$")
"""Two errors that differ in such a number are different reactions."""

CANNOT_UNPACK = _any_of(r"\bcrc|gzip|zlib|zstd|brotli|inflat|decompress|data check")
"""Without such a word, a command that fails on damaged compressed data gets no credit."""

DEAD_LETTERS = _any_of(
    r"dead(?!line)|dlq|dlx|reject|fail(?!over|safe)|error|invalid|quarantin|poison|corrupt|damaged"
    r"|\bbad(?!ge)|parked"
)
"""A queue that nobody reads may still be read later, unless it has such a name."""

# -- names that wires give to fields ---------------------------------------------------------------

ENVELOPE_FIELD = _any_of(
    r"header\.(?:date|content-length|host|user-agent|etag)|status|reason|version"
)
"""Such a field is not compared between runs, unless its wire finds data in it."""
