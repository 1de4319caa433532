"""Find out, inside the test's process, which bit the proxy has chosen for a flip by path."""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor
from threading import Lock

from straybit.apps.scan.tracing.digests import FlippedBytes
from straybit_faults.client import ProxyServer
from straybit_faults.receipt import Receipt

MAX_LOOKUPS = 100
"""Number of times that the proxy is asked in one run. Each takes about a millisecond."""


class ChosenFlip:
    """Looks up the receipt of a flip while the test runs, so that its checksums can be traced."""

    def __init__(self, server: ProxyServer) -> None:
        self._server = server
        self._next_receipt = 0
        self._lookups_left = 0
        self._is_asking = Lock()

    def begin(self) -> None:
        """Ignore the flips of earlier runs."""
        self._lookups_left = MAX_LOOKUPS
        if earlier := self._new_receipts():
            self._next_receipt = earlier[-1].seq + 1

    def damage(self) -> FlippedBytes | None:
        """Return the damage, or None if the flip has not happened yet."""
        if self._lookups_left <= 0 or not self._is_asking.acquire(blocking=False):
            return None
        try:
            self._lookups_left -= 1
            receipts = self._new_receipts()
        finally:
            self._is_asking.release()
        return damage_of(receipts[0]) if receipts else None

    def _new_receipts(self) -> list[Receipt]:
        # Use a thread that is not traced, or the HTTP client's exceptions would seem the product's.
        with ThreadPoolExecutor(1, initializer=sys.settrace, initargs=(None,)) as thread:
            request = thread.submit(self._server.receipts, since=self._next_receipt)
        # A test's mocks may break the client. Its checksums then remain untraced.
        return [] if request.exception() else request.result()


def damage_of(receipt: Receipt) -> FlippedBytes | None:
    """Return the bytes around a flip as its receiver decodes them; None if they are not known."""
    context = bytes.fromhex(receipt.context)
    was = receipt.was.encode(errors="replace")
    became = receipt.became.encode(errors="replace")
    if became not in context and len(was) == len(became):  # as inside base64
        changed = [at for at in range(len(was)) if was[at] != became[at]]
        if len(changed) == 1:
            return FlippedBytes(was, became, changed[0])

    at = receipt.offset - receipt.context_at
    if receipt.before is None or not 0 <= at < len(context):
        return None
    original = context[:at] + bytes([receipt.before]) + context[at + 1 :]
    return FlippedBytes(original, context, at)
