"""How the headers of an HTTP message say that its body is encoded; pure."""

from __future__ import annotations

import re

_LABELS = {"br": "br", "deflate": "deflate", "gzip": "", "x-gzip": "", "zstd": ""}
"""The encoding of a value for each coding. It is empty if the first bytes show the coding."""

_NO_CODING = frozenset({"", "identity", "chunked", "none", "binary", "utf-8", "utf8"})
"""Names that leave a body as it is. The last four are not standard, and receivers ignore them."""

_PROTOBUF = re.compile(
    r"\s*application/(?:proto|(?:[\w.+-]*[.+-])?protobuf)\s*(?:;(?!.*delimited).*)?", re.IGNORECASE
)


def parse_codings(header: str) -> list[str]:
    """Return the codings in a Content-Encoding or Transfer-Encoding that hide a body's content."""
    names = [name.strip().lower() for name in header.split(",")]
    codings = [name for name in names if name not in _NO_CODING]
    # S3's aws-chunked only puts sizes and signatures between pieces of the content.
    return [] if codings == ["aws-chunked"] else codings


def body_encoding(codings: list[str], content_type: str) -> str:
    """Return the encoding of a body; see `straybit_faults.about.Value`."""
    if not codings:
        return "protobuf" if _PROTOBUF.fullmatch(content_type) else ""
    if len(codings) > 1:
        return f"unread: the body has several codings ({', '.join(codings):.60})"
    return _LABELS.get(codings[0], f"unread: the body has the coding {codings[0]:.60}")
