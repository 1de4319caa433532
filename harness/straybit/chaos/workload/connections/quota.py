"""Make room in a bucket that the workload has filled.

Stores have no common error for a quota. The evidence is an upload that is denied twice,
and accepted once some of the workload's objects are gone.
"""

from __future__ import annotations

import threading
from collections.abc import Callable

from straybit.chaos.history.operations import digest_of
from straybit.chaos.workload.connections.keys import Deleter, KeyConnection
from straybit.chaos.workload.connections.s3_errors import ReplyError, is_denial

MAX_DELETIONS = 200
"""How many objects are deleted at a time."""


class Quota:
    """Makes room in a full S3 bucket by deleting some of the workload's objects.

    Thread-safe.
    """

    def __init__(self) -> None:
        self.deleted: set[str] = set()
        """The keys that were deleted to make room. Each is added before its request is sent."""
        self.times_full = 0
        self._objects: dict[str, str] = {}
        self._was_in_vain = False
        self._lock = threading.Lock()

    def add(self, key: str, body: bytes) -> None:
        """Register an S3 object as one that may be deleted when its bucket is full."""
        self._objects[key] = digest_of(body)

    def keys(self) -> list[str]:
        """Return the keys of the workload's S3 objects that were not deleted to make room."""
        return list(self._objects)

    def upload(self, put: Callable[[], object], connection: KeyConnection) -> None:
        """Upload an S3 object with `put`; if that is denied, free some space and try again.

        Raises the errors of `put`.
        """
        if (denial := _denial_of(put)) is None:
            return
        with self._lock:
            if self._was_in_vain or not self._objects:
                raise denial
            if _denial_of(put) is None:  # another thread has made room
                return
            self._thin_out(connection)
            if denial := _denial_of(put):
                self._was_in_vain = True
                raise denial
            self.times_full += 1

    def _thin_out(self, connection: KeyConnection) -> None:
        """Delete every second object of the workload, to make room in a full S3 bucket.

        That leaves some objects from each phase of a trial.
        """
        for key in list(self._objects)[1::2][:MAX_DELETIONS]:
            try:
                stored = connection.get(key)
            except ReplyError:
                stored = None
            except OSError:
                return
            if digest_of(stored or b"") != self._objects.pop(key):
                continue  # deleting it would hide a loss
            self.deleted.add(key)
            try:
                Deleter.of(connection).delete(key)
            except OSError as error:
                if is_denial(error):
                    self.deleted.discard(key)
                return


def _denial_of(put: Callable[[], object]) -> OSError | None:
    try:
        put()
    except OSError as error:
        if is_denial(error):
            return error
        raise
    return None
