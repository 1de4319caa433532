"""Read what the nodes have logged and received since a trial began."""

from __future__ import annotations

import math
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from straybit.backends.observers import Observation
from straybit.chaos.checkers.attribution import receiver_of
from straybit.target import Notice
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.control import ControlError, Frame
from straybit.targets.reference.inspector import without_errors
from straybit.targets.reference.receivers import frame_read_at, notices_in, request_read_at
from straybit_faults.receipt import Receipt


class TrialLogs:
    """The nodes' log lines and received gossip frames, since the last call to `skip_past`."""

    def __init__(self, cluster: ReferenceCluster) -> None:
        self._cluster = cluster
        self._first_line = 0
        self._first_unread_line = 0
        self._first_frames: dict[str, int] = {}
        self._unwritten_before: dict[str, int] = {}

    def skip_past(self, receivers: Iterable[str]) -> None:
        """Ignore all earlier log lines, and the earlier frames of `receivers`."""
        self._first_frames = {name: self._next_frame_number(name) for name in receivers}
        self._unwritten_before = self._count_unwritten_lines()
        self._first_line = self._cluster.observers.mark()
        self._first_unread_line = self._first_line

    def alarms(self) -> Sequence[Observation]:
        """Return the log lines that report an alarm."""
        return self._cluster.observers.seen("alarm", since=self._first_line)

    def new_notices(self) -> list[Notice]:
        """Return the rejections and parse errors that were logged since the last call."""
        lines = self._cluster.observers.seen(since=self._first_unread_line)
        self._first_unread_line += len(lines)
        return notices_in(lines)

    def when_request_was_read(self, receipt: Receipt) -> float | None:
        """Return when the receiver read an HTTP request, or None if no log shows it."""
        lines = self._cluster.observers.seen(since=self._first_line)
        return request_read_at(receipt, lines)

    def when_frame_was_read(self, receipt: Receipt) -> float:
        """Return when the receiver read a gossip frame, or infinity if it has no record of it."""
        read_at = frame_read_at(receipt, self._frames_of(receiver_of(receipt)))
        return math.inf if read_at is None else read_at

    def count_frames(self, link: str) -> Counter[str]:
        """Return how many gossip frames of each kind were received on `link`."""
        ends = link.split(":")
        senders = {*ends, ""}  # an unreadable frame has no sender
        counts: Counter[str] = Counter()
        for receiver in self._first_frames.keys() & ends:
            for frame in self._frames_of(receiver):
                if frame.sender in senders:
                    counts[frame.kind or "unreadable"] += 1
        return counts

    def describe_gaps(self) -> Iterator[str]:
        """Yield a line for each node whose log is incomplete."""
        for name, unwritten in self._count_unwritten_lines().items():
            before = self._unwritten_before.get(name, 0)
            if unwritten < before:  # the node was restarted, and counts from 0 again
                before = 0
            if unwritten > before:
                yield f"{name}: {unwritten - before} log lines are missing"

    def _frames_of(self, name: str) -> Sequence[Frame]:
        try:
            return self._cluster.control(name).frames(self._first_frames.get(name, 0)).frames
        except ControlError:
            return ()

    def _next_frame_number(self, name: str) -> int:
        try:
            return self._cluster.control(name).frames(sys.maxsize).next
        except ControlError:
            return 0

    def _count_unwritten_lines(self) -> dict[str, int]:
        views = without_errors(self._cluster.views())
        return {name: view.unwritten for name, view in views.items()}
