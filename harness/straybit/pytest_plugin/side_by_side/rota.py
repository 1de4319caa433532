"""Which worker runs which test, and when one may run alone. This module does no I/O."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

QUICK_FIRST = 2
"""How many quick tests run before the long ones.

In the drafted suite of an application, they are the test of a reboot, and that of `down` and `up`.
"""


@dataclass
class _Worker:
    tests: deque[int] = field(default_factory=deque)
    """The tests that the worker has claimed and not ended: the running one, and any next."""
    position: int = -1
    """The place of the worker's last claim in the order. A worker cannot go back."""
    has_asked_in_vain: bool = False
    has_left: bool = False

    @property
    def is_done(self) -> bool:
        return self.has_left or (self.has_asked_in_vain and not self.tests)


def order_tests(count: int, long: Collection[int]) -> list[int]:
    """Return the order in which to run parallel tests: a few quick ones, the long ones, the rest.

    The user thus gets the first verdicts early, and no long test starts near the end of the run.
    """
    quick = [test for test in range(count) if test not in long]
    return [*quick[:QUICK_FIRST], *sorted(long), *quick[QUICK_FIRST:]]


class Rota:
    """Decides which pytest-xdist worker runs which test, and how many run at a time.

    At most `places` workers run tests at a time. Tests are numbers, and workers are names.
    """

    def __init__(self) -> None:
        self.places = 1
        self.order: list[int] = []
        self._unclaimed: list[int] = []
        """The places in `order` of the tests that no worker has claimed, in ascending order."""
        self._queued: deque[str] = deque()
        self._admitted: dict[str, _Worker] = {}
        self._waiting: deque[str] = deque()
        self._alone = ""

    @property
    def has_unclaimed(self) -> bool:
        """Whether any test has yet to be given to a pytest-xdist worker."""
        return bool(self._unclaimed)

    def begin(self, order: list[int]) -> None:
        """Set the tests that the pytest-xdist workers will be given, and their order."""
        self.order = order
        self._unclaimed = list(range(len(order)))

    def add(self, name: str) -> None:
        """Put a pytest-xdist worker into the queue of those that wait to start running tests."""
        self._queued.append(name)

    def admit(self) -> Iterator[str]:
        """Yield the queued pytest-xdist workers that may start running tests now."""
        while self._queued and self._unclaimed and not self._alone:
            if sum(not worker.is_done for worker in self._admitted.values()) >= self.places:
                return
            name = self._queued.popleft()
            self._admitted[name] = _Worker()
            yield name

    def claim(self, name: str) -> int | None:
        """Assign the next test to a pytest-xdist worker, and return it; None if none is left."""
        worker = self._admitted[name]
        position = next((one for one in self._unclaimed if one > worker.position), None)
        if position is None:
            worker.has_asked_in_vain = True
            return None
        self._unclaimed.remove(position)
        worker.position = position
        worker.tests.append(self.order[position])
        return worker.tests[-1]

    def end_test(self, name: str) -> None:
        """Record that a pytest-xdist worker has finished its current test."""
        self._admitted[name].tests.popleft()
        if self._alone == name:
            self._alone = ""

    def offer_again(self, test: int) -> None:
        """Put a test back into the queue, so that another pytest-xdist worker can run it."""
        self._unclaimed = sorted([*self._unclaimed, self.order.index(test)])

    def withdraw(self) -> None:
        """Drop all tests that have not been given to a pytest-xdist worker yet."""
        self._unclaimed.clear()

    def leave(self, name: str) -> None:
        """Record that a pytest-xdist worker will run no more tests, even if some are left."""
        if name in self._admitted:
            self._admitted[name].has_left = True

    def remove(self, name: str) -> int | None:
        """Forget a pytest-xdist worker that has exited; return the test it was running, if any."""
        for queue in (self._queued, self._waiting):
            if name in queue:
                queue.remove(name)
        if self._alone == name:
            self._alone = ""
        tests = list(self._admitted.pop(name, _Worker()).tests)
        for test in tests[1:]:
            self.offer_again(test)
        return tests[0] if tests else None

    # -- alone -------------------------------------------------------------------------------------

    def wait_for_others(self, name: str) -> None:
        """Record that a pytest-xdist worker has paused its test until no other test runs."""
        self._waiting.append(name)

    def choose_alone(self) -> str:
        """Choose a pytest-xdist worker that waits to run its test while no other test runs.

        Return its name, or "" if none is waiting or the other workers still have tests to run.
        """
        others = (one for name, one in self._admitted.items() if name not in self._waiting)
        if not self._waiting or not all(worker.is_done for worker in others):
            return ""
        self._alone = self._waiting.popleft()
        return self._alone
