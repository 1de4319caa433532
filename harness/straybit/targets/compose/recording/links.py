"""Rewrite the URLs in an HTTP reply to lead to the copy. This module does no I/O.

An application may call itself by any name, such as that of a proxy in front of it.
So every address is replaced, and not only those that are known to be the original's.
"""

from __future__ import annotations

import re
from collections.abc import AsyncIterable, AsyncIterator, Mapping
from dataclasses import dataclass

MAX_LINE_BYTES = 16 * 2**20

_SLASH = r"(?:\\{0,3}/|\\u002f|&\#x2f;|&\#0?47;)"
_COLON = r"(?::|&\#x3a;|&\#0?58;)"
_ADDRESS = re.compile(
    rf"""
    (?P<namespace> xmlns(?::[\w.-]{{1,80}})?=["'][^"'\s]* )  # a name, which nobody follows
    | (?:
        (?: (?P<scheme>http|ws)s?(?P<colon>{_COLON}) | (?<![^"'=(<]) )
        (?P<slashes>{_SLASH}{{2}})
        (?P<login>[^\s/@"'<>]{{1,256}}@)?
        (?: \[[\da-f:.]+\] | [\w.-]+ )
        | (?<![\w.-]) (?:localhost|127\.0\.0\.1) (?={_COLON}\d)
    )
    (?: {_COLON} (?P<port>\d{{1,5}}) )?
    """,
    re.IGNORECASE | re.VERBOSE,
)


@dataclass(frozen=True)
class WayBack:
    """Rewrites the URLs in a copy's replies, so that they lead to the copy and not the original.

    `doors` has the copy's local address for some ports of the original. Any other URL gets the
    `default` address.
    """

    doors: Mapping[int, str]
    default: str

    def turn(self, text: str) -> str:
        """Return a text in which every URL has been rewritten to lead to the copy."""
        return _ADDRESS.sub(self._replace, text)

    async def turn_lines(self, chunks: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
        """Yield an HTTP body with its URLs rewritten to lead to the copy.

        This works line by line, since a chunk may end inside a URL. Raises ConnectionAbortedError
        for a line of over `MAX_LINE_BYTES`.
        """
        line = bytearray()
        async for chunk in chunks:
            ended, newline, begun = chunk.rpartition(b"\n")
            if newline:
                yield self._turn_bytes(line + ended + newline)
                line.clear()
            line += begun
            if len(line) > MAX_LINE_BYTES:
                raise ConnectionAbortedError
        yield self._turn_bytes(line)

    def _turn_bytes(self, data: bytearray) -> bytes:
        return self.turn(data.decode("latin-1")).encode("latin-1")

    def _replace(self, found: re.Match[str]) -> str:
        if found["namespace"]:
            return found[0]
        start = "".join(one or "" for one in found.group("scheme", "colon", "slashes", "login"))
        return start + self.doors.get(int(found["port"] or 80), self.default)
