"""Two defences against failed exchanges, both from Amazon's report on July 2008.

`failed-peer-damping` is its action (b): less gossip about failed servers.
`gossip-alarm` is its action (c):
an alarm that reports failing exchanges and the member that causes them.
"""

from __future__ import annotations

from collections import Counter, deque

WINDOW = 20
"""Number of recent exchanges that the alarm looks at."""
SHARE = 0.2
"""Share of the window that must have failed.

A higher value makes alarms slower and more reliable.
"""
OVER = 0.1
"""An episode ends if less than this share has failed.

The gap to `SHARE` avoids several alarms for one storm.
"""

PERIOD_S = 2.0
"""Minimum time between messages of one kind about one failed member;
lower finds returned members sooner.
"""


class Damping:
    """If it is `on`, allows each kind of action about a failed member once in `PERIOD_S` seconds.

    `talk` counts the actions about failed peers by ("reopen" | "tell" | "verify",
    "done" | "damped").
    """

    def __init__(self, *, on: bool) -> None:
        self._on = on
        self._next: dict[tuple[str, str], float] = {}
        self.talk: Counter[tuple[str, ...]] = Counter()

    def clear(self) -> None:
        """Allow every action again."""
        self._next.clear()

    def may(self, kind: str, peer: str, now: float) -> bool:
        """Return which action is due for `peer` ("reopen", "tell" or "verify"), and count it."""
        allowed = now >= self._next.get((kind, peer), 0.0)
        if allowed and self._on:
            self._next[kind, peer] = now + PERIOD_S
        self.talk[kind, "done" if allowed else "damped"] += 1
        return allowed


class FailureAlarm:
    """Raises an alarm if at least `SHARE` of the last `WINDOW` exchanges failed.

    The next one needs a new episode.
    The rate of gossip hardly changes when the cluster collapses, but the share of failures does.
    Peers that were never reached are not counted, since they may not have started yet.
    """

    def __init__(self) -> None:
        self._last: deque[str | None] = deque(maxlen=WINDOW)
        self._reached: set[str] = set()
        self.raised = False

    def record(self, peer: str, *, ok: bool) -> dict[str, object] | None:
        """Record the result of an exchange; return the fields of an alarm if an episode starts.

        `failed` of the last `window` exchanges failed, most of them with `culprit`.
        """
        if ok:
            self._reached.add(peer)
        elif peer not in self._reached:
            return None
        self._last.append(None if ok else peer)
        total = len(self._last) - self._last.count(None)
        self.raised = self.raised and total >= OVER * WINDOW
        if self.raised or len(self._last) < WINDOW or total < SHARE * WINDOW:
            return None
        self.raised = True
        failed = Counter(each for each in self._last if each is not None)
        culprit = max(sorted(failed), key=failed.__getitem__)
        return {"culprit": culprit, "failed": total, "window": WINDOW}
