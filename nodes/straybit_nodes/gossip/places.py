"""Places for outbound work: a few slots, with one bounded FIFO queue in front of them.

Only work that this member starts by itself needs a place:
gossip, tells, verifications and requests.
Answering other members needs none.
Otherwise two members that wait for each other would block each other's slots,
and a single crash would be enough to stop everything permanently.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class Work(StrEnum):
    """The kind of work that uses a slot."""

    GOSSIP = "gossip"
    TELL = "tell"
    VERIFY = "verify"
    REQUEST = "request"


@dataclass(slots=True, eq=False)
class Job:
    """One piece of outbound work with `peer`; `id` is also the number of its connection.

    `retries` is the number of verifications that may follow a failure;
    `about` is the content of a tell.
    `mark` is the `upto` of the digest that opened the exchange.
    `ticket` is (connection, number) of a request for a place;
    `done` is the number of a commanded exchange.
    """

    id: int
    work: Work
    peer: str
    retries: int = 0
    about: tuple[str, int, int] | None = None
    ticket: tuple[int, int] | None = None
    done: int | None = None
    mark: int = 0
    began: float = 0.0
    connected: bool = False
    granted: bool = False


class Places:
    """The slots and the queue.

    If `slots` is None, the number of slots is unlimited, and nothing ever waits.
    """

    def __init__(self, slots: int | None, queue: int) -> None:
        self._slots = slots
        self.queue = queue
        self.busy: dict[int, Job] = {}
        self.waiting: dict[int, Job] = {}
        self._spent = dict.fromkeys(Work, 0.0)

    def enter(self, job: Job, now: float) -> bool:
        """Put a job into a slot or the queue; return False if both are full.

        It has a slot if `job.id in busy`.
        A commanded job (with `done`) gets an extra slot at once,
        since it is not part of the work that the member does by itself.
        """
        if self._free or job.done is not None:
            self._start(job, now)
        elif len(self.waiting) < self.queue:
            self.waiting[job.id] = job
        else:
            return False
        return True

    def leave(self, job: Job, now: float) -> Job | None:
        """Remove a job; return the queued job that got its slot, if any."""
        if self.waiting.pop(job.id, None) is not None or self.busy.pop(job.id, None) is None:
            return None
        self._spent[job.work] += now - job.began
        if not self.waiting or not self._free:
            return None
        following = self.waiting.pop(next(iter(self.waiting)))
        self._start(following, now)
        return following

    def drop(self, work: Work, peer: str) -> None:
        """Remove queued jobs of this kind with this peer; jobs in slots continue."""
        for number in [
            each for each, job in self.waiting.items() if job.peer == peer and job.work is work
        ]:
            del self.waiting[number]

    def clear(self, now: float) -> list[Job]:
        """Remove all jobs and return them, those in slots first."""
        jobs = [*self.busy.values(), *self.waiting.values()]
        self._spent = self.spent(now)
        self.busy.clear()
        self.waiting.clear()
        return jobs

    def spent(self, now: float) -> dict[Work, float]:
        """Return the seconds of slot time used by each kind of work, including work in progress."""
        spent = dict(self._spent)
        for job in self.busy.values():
            spent[job.work] += now - job.began
        return spent

    @property
    def _free(self) -> bool:
        return self._slots is None or len(self.busy) < self._slots

    def _start(self, job: Job, now: float) -> None:
        job.began = now
        self.busy[job.id] = job
