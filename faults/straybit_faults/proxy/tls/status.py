"""What has become of the TLS connections of a link."""

from __future__ import annotations

import msgspec

CLIENT_CERTIFICATE = "it has a certificate of its own"
"""Part of the refusal of a client that authenticates itself, which no setting overcomes."""


class TlsStatus(msgspec.Struct):
    """The number of connections whose TLS the proxy has `ended`, or has `passed` on unread.

    `passing` counts those of the latter that are still open.
    After a `refusal`, which says what has failed, new connections pass unread.
    """

    ended: int = 0
    passed: int = 0
    passing: int = 0
    refusal: str = ""
