"""Keep passwords and tokens out of what is shown; pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from urllib.parse import unquote

SHORTEST = 4
"""Shorter secrets are only masked beside their name: they occur in too many other words."""

_NAME = (
    r"(?:pass(?:word|wd|phrase)?|_pwd|secret|token|credentials?|(?:api|access|private|secret).?key)"
)
_IN_URL = re.compile(r"(://[^\s/:@]*:|\w:(?=[^\s:]+@tcp\())(\S+)(?=@)")
"""A password in a URL, or in `user:password@tcp(host)`, the form of Go's driver for MySQL."""
_NAMED = re.compile(
    rf"""((?:{_NAME}|pwd|cookie|authorization|session.?id)[\\"']*\s*[=:]\s*(?:basic\s|bearer\s|token\s)?|--[\w-]*{_NAME}\s+|bearer\s+)"""
    r"""("[^"]*"|'[^']*'|[^\s&;,]+)""",
    re.IGNORECASE,
)


class Secrets:
    """The secrets in some settings, which are pairs of a name and a value."""

    def __init__(self, settings: Iterable[tuple[str, str]] = ()) -> None:
        self._known: set[str] = set()
        self.learn(settings)

    def learn(self, settings: Iterable[tuple[str, str]]) -> None:
        """Remember values that are named like a secret, and the passwords inside other values."""
        for name, value in settings:
            found = [
                one[2].strip("'\"")
                for pattern in (_IN_URL, _NAMED)
                for one in pattern.finditer(value)
            ]
            found += [value] if re.search(rf"{_NAME}$", name, re.IGNORECASE) else []
            self._known |= {
                text for one in found for text in (one, unquote(one)) if len(text) >= SHORTEST
            }

    def mask(self, text: str) -> str:
        """Return the text with `***` for each known secret,
        and for whatever it calls a secret itself.
        """
        text = _NAMED.sub(r"\1***", _IN_URL.sub(r"\1***", text))
        for secret in sorted(self._known, key=len, reverse=True):
            text = text.replace(secret, "***")
        return text


def without_password(text: str) -> str:
    """Return a setting or a message that can be shown."""
    return Secrets().mask(re.sub(r"^([\w.-]*):(?![\w:]*//)\S*@", r"\1:***@", text))


def without_passwords(words: Sequence[str]) -> tuple[str, ...]:
    """Return the words of a command that can be shown."""
    between = "\x1f"  # counts as white space, so that `--password WORD` is found
    return tuple(without_password(between.join(words)).split(between)) if words else ()
