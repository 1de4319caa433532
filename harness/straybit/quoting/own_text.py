"""straybit's own text, which is no secret even if a user's setting has the same value."""

from __future__ import annotations

from functools import cache
from pathlib import Path

import straybit_faults

_SUFFIXES = (".py", ".toml", ".j2")


def is_own_text(text: str) -> bool:
    """Return whether a text occurs in straybit's source, as `unless-stopped` does.

    Masking it would damage straybit's sentences, its advice, or the fixed words of a stored file.
    """
    return text.encode(errors="replace") in _read_source()


@cache
def _read_source() -> bytes:
    folders = [Path(__file__).parents[1], Path(straybit_faults.__file__).parent]
    files = [file for folder in folders for file in folder.rglob("*") if file.suffix in _SUFFIXES]
    return b"\0".join(file.read_bytes() for file in files)
