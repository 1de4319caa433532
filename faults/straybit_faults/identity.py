"""Identities of messages, and patterns that match them.

An identity is a wire's name for a message, such as `SET order:7` or `PUT /bucket/key`.
In a pattern `*` stands for any text; every other character stands for itself.
An identity with an action, such as `POST /#SendMessage`, also matches as `POST /`.
"""

from __future__ import annotations

import re
from functools import lru_cache
from urllib.parse import quote, unquote

_FRAGILE = re.compile(r"/(?=/|$)|(?<=/)\.(?=\.?(?:/|$))")
"""Empty segments and dot segments, which programs remove from the path of a URL."""
_WITH_ACTION = re.compile(r"(POST [^ #]+)#([\w*]+)")


def matches(pattern: str, identity: str) -> bool:
    """Return whether `identity` matches `pattern`, in linear time."""
    fullmatch = _compile(pattern).fullmatch
    if fullmatch(identity):
        return True
    return "#" in identity and fullmatch(split_action(identity)[0]) is not None


def split_action(identity: str) -> tuple[str, str]:
    """Return an identity without its action, as version 0.4 had it, and that action, if any."""
    parts = _WITH_ACTION.fullmatch(identity)
    return (parts[1], parts[2]) if parts else (identity, "")


@lru_cache(maxsize=1024)
def _compile(pattern: str) -> re.Pattern[str]:
    first, *others = map(re.escape, pattern.split("*"))
    middle = "".join(f"(?>.*?{text})" for text in others[:-1])
    last = "".join(f".*{text}" for text in others[-1:])
    return re.compile(first + middle + last, re.DOTALL)


def encode_identity(pattern: str) -> str:
    """Return `pattern` encoded for a flip id.

    A space becomes `+`, `*` becomes `@`, and any other unsafe character an escape like `~2A`.
    The result is safe in a shell and in the path of a URL.
    """
    text = quote(pattern, safe="/:").replace("~", "%7E").replace("%20", "+").replace("%2A", "@")
    return _FRAGILE.sub(lambda found: f"%{ord(found[0]):02X}", text).replace("%", "~")


def decode_identity(text: str) -> str:
    """Return the pattern that `encode_identity` encoded as `text`."""
    return unquote(text.replace("+", " ").replace("@", "*").replace("~", "%"))
