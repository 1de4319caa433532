"""Make room in a bucket that the workload has filled.

Stores have no common error for a quota. The evidence is an upload that is denied twice,
and accepted once some of the workload's objects are gone.
"""

from __future__ import annotations

import threading
from collections.abc import Callable

from straybit.chaos.history.operations import digest_of
from straybit.chaos.workload.s3_clients import Reply, S3Request

MAX_DELETIONS = 200
"""How many objects are deleted at a time."""


class Quota:
    """The workload's objects in one bucket. Thread-safe."""

    def __init__(self, bucket: str) -> None:
        self.deleted: set[str] = set()
        """The keys that may be missing. Each is added before its request is sent."""
        self.times_full = 0
        self._bucket = bucket
        self._objects: dict[str, str] = {}
        self._was_in_vain = False
        self._lock = threading.Lock()

    def add(self, key: str, body: bytes) -> None:
        """Allow the deletion of an object."""
        self._objects[key] = digest_of(body)

    def keys(self) -> list[str]:
        """Return the objects of all trials so far that were not deleted."""
        return list(self._objects)

    def upload(self, send: Callable[[S3Request], Reply], put: Callable[[], Reply]) -> Reply:
        """Call `put`. If that is denied, make room and try again."""
        reply = put()
        if not reply.is_denied or not self._objects:
            return reply
        with self._lock:
            if self._was_in_vain:
                return reply
            reply = put()  # another thread may have made room
            if reply.is_denied:
                self._thin_out(send)
                reply = put()
                self._was_in_vain = reply.is_denied
                self.times_full += reply.ok
        return reply

    def _thin_out(self, send: Callable[[S3Request], Reply]) -> None:
        """Delete every second object, so that some remain from each phase of a trial."""
        for key in list(self._objects)[1::2][:MAX_DELETIONS]:
            stored = send(S3Request("GET", self._bucket, key))
            if stored.is_lost:
                return
            if digest_of(stored.body) != self._objects.pop(key):
                continue  # deleting it would hide a loss
            self.deleted.add(key)
            reply = send(S3Request("DELETE", self._bucket, key))
            if reply.is_denied:
                self.deleted.discard(key)
            if not reply.ok:
                return
