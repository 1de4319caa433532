"""Files that users save, in whichever encoding their editor or shell chose."""

from __future__ import annotations

from pathlib import Path

from straybit_faults.json_files import to_utf8


def read_json_bytes(path: Path | str) -> bytes:
    """Return the content of a JSON file as plain UTF-8.

    The file may be in UTF-8 or UTF-16, with or without a byte-order mark.
    Raises OSError, and ValueError if the file is in another encoding.
    """
    content = Path(path).read_bytes()
    try:
        return to_utf8(content)
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None
