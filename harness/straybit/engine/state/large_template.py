"""Compare large content as a stream, apart from the few pieces that vary between baseline runs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

import msgspec

from straybit.engine.state.difference import Difference
from straybit.engine.state.large import (
    BLOCK_BYTES,
    LargeContent,
    different_pieces,
)
from straybit.engine.state.templates import Bytes, Template, all_equal, template_of

MAX_VARYING_PIECES = 1_000
"""Number of lines or blocks that may vary in large content that is compared as a stream."""


class LargeTemplate(msgspec.Struct, frozen=True):
    """Large content of which a few pieces vary.

    `pieces` has their templates by offset, with None for a line that varies as a whole.
    `gap` is the length of the longest stretch that is ignored.
    """

    example: LargeContent
    pieces: Mapping[int, Template | Bytes | None] = {}
    gap: int = 0

    def __str__(self) -> str:
        """Return the lines or the byte ranges that vary."""
        return ", ".join(self._describe(offset) for offset in sorted(self.pieces))

    def _describe(self, offset: int) -> str:
        template = self.pieces[offset]
        if isinstance(template, Bytes):
            spans = tuple((offset + start, offset + stop) for start, stop in template.spans)
            return str(Bytes(b"", spans))
        line = f"line {self.example.line_number(offset)}"
        return line if template is None else f"{line}: {template}"

    def compare(self, name: str, found: str | bytes | LargeContent | None) -> Difference | None:
        """Return the first piece of `found` that differs, if there is one."""
        example = self.example
        if found is None:
            return Difference(name, example.head(BLOCK_BYTES), None)
        if not isinstance(found, LargeContent):
            data = found.encode(errors="replace") if isinstance(found, str) else found
            found = LargeContent.of([data], is_text=example.is_text, head_bytes=0)
        wrong_pieces = list(islice(self._wrong_pieces(found), 2))
        if not wrong_pieces:
            return None
        offset, right, wrong = wrong_pieces[0]
        line = example.line_number(offset) if example.is_text else 0
        return Difference(name, right, wrong, line=line, has_more=len(wrong_pieces) > 1)

    def _wrong_pieces(self, found: LargeContent) -> Iterator[tuple[int, str | bytes, str | bytes]]:
        """Yield the offset, the expected value and the found value of each wrong piece."""
        for piece in different_pieces(self.example, found):
            right = self.example.decode(piece.first)
            value = self.example.decode(piece.other)
            if piece.offset in self.pieces and piece.other and not piece.is_cut:
                template = self.pieces[piece.offset]
                right = value if template is None else template.expected(value)
                if value == right:
                    continue
            yield piece.offset, right, value


class NoStreamError(Exception):
    """Raised if large content differs between baseline runs in more than a few fixed places."""


def large_template(values: Sequence[str | bytes | LargeContent]) -> LargeTemplate:
    """Return the template of a fact that is large in some run. Raises NoStreamError."""
    contents = [value for value in values if isinstance(value, LargeContent)]
    if len(contents) < len(values) or not all_equal([one.is_text for one in contents]):
        raise NoStreamError
    *others, example = contents
    versions: dict[int, list[bytes]] = {}
    for other in others:
        pieces = list(islice(different_pieces(example, other), MAX_VARYING_PIECES + 1))
        if len(pieces) > MAX_VARYING_PIECES:
            raise NoStreamError
        has_moved = {piece.first for piece in pieces} & {piece.other for piece in pieces}
        if has_moved or any(piece.is_cut or not (piece.first and piece.other) for piece in pieces):
            raise NoStreamError
        for piece in pieces:
            versions.setdefault(piece.offset, [piece.first]).append(piece.other)

    templates = {}
    gap = 0
    for offset, data in versions.items():
        template = template_of([example.decode(version) for version in data])
        if template is None and not example.is_text:
            raise NoStreamError
        templates[offset] = template
        gap = max(gap, len(data[0]) if template is None else template.gap)
    return LargeTemplate(example, templates, gap)
