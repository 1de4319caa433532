"""A ledger in a file. Each entry is a single write, so a kill never leaves half of one."""

import threading
from pathlib import Path


class Ledger:
    def __init__(self):
        self._path = Path("/ledger")
        self._path.touch()
        self._lock = threading.Lock()

    def append(self, entry):
        with self._path.open("a") as file:
            file.write(f"{entry}\n")

    def charge(self, order_id, cents, *, idempotent):
        """Add a charge. If `idempotent`, skip an order that has one already."""
        prefix = f"charge {order_id} "
        with self._lock:
            if idempotent and prefix in self._path.read_text():
                return
            self.append(f"{prefix}{cents}")
