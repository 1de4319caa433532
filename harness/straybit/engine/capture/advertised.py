"""Servers that send their clients to another address, and so around the proxy.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable

from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.proxy.address import format_address


def refuse_detours(messages: Iterable[CapturedMessage]) -> None:
    """Raise ValueError if a server advertises an address.

    This is for clients that only reach the proxy because they were given its address.
    """
    for message in messages:
        for address in message.protocol.advertised(message):
            raise ValueError(
                f"the {message.wire} server tells its clients to connect to "
                f"{format_address(*address)}, so their messages would bypass the proxy; "
                "run them in containers, and use `straybit follow` or `straybit disrupt` "
                "without --through"
            )
