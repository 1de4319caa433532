"""The encodings of JSON files that users save.

Windows PowerShell writes UTF-16 for `>`, and a byte-order mark for `Out-File -Encoding utf8`.
"""

from __future__ import annotations

import json


def to_utf8(content: bytes) -> bytes:
    """Return JSON text as UTF-8 without a byte-order mark.

    Raises ValueError if `content` is not in UTF-8, UTF-16 or UTF-32.
    """
    encoding = json.detect_encoding(content)
    try:
        return content.decode(encoding).encode()
    except UnicodeError:
        raise ValueError("the file's encoding is not UTF-8 or UTF-16; save it as UTF-8") from None
