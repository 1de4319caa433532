"""What clients, proxy and services observed during a run of June 2008. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from straybit.backends.observers import Observation
from straybit.journal import records
from straybit.scenarios.june_2008.plan import JunePlan
from straybit.workload.checked_client import Stored
from straybit.workload.load import RequestResult
from straybit.workload.s3_clients import Reply
from straybit_faults.receipt import Receipt


class Answered(msgspec.Struct, frozen=True):
    """The reply to a write, and when the write began, in seconds since the start of the run."""

    began_s: float
    reply: Reply


class Seen(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that was observed during a run of June 2008; `plan` says what was injected.

    `answered` is by key. Clients made `reads` during the fault and `scan` after it.
    `receipts` come from the proxy, `lines` (`refused` and `request`) from the services.
    Their times are on the monotonic clock, on which the run began at `started`.
    Fields that end in `_s` count from there, except `recovered_s`, which counts from the revert.
    `excuse` says why the machine may have caused a timeout; it is empty if it cannot have.
    `blind` has the reasons why the alarm's monitor may have missed something.
    """

    plan: JunePlan
    answered: Mapping[str, Answered]
    reads: Sequence[Stored] = ()
    scan: Sequence[Stored] = ()
    receipts: Sequence[Receipt] = ()
    lines: Sequence[Observation] = ()
    alarms: Sequence[records.Alarm] = ()
    started: float
    armed_s: float
    reverted_s: float
    recovered_s: float | None = None
    blind: Sequence[str] = ()
    excuse: str = ""
    budgets: Mapping[str, float]
    replay: str = ""

    @property
    def spoiled(self) -> bool:
        """Whether the machine was slow and a request got no answer. Otherwise a slow machine is harmless."""
        unanswered = any(one.reply.status == 0 or one.reply.status >= 500 for one in self.answered.values())
        return bool(self.excuse) and unanswered

    def samples(self, regions: Mapping[str, str]) -> tuple[RequestResult, ...]:
        """Return when each write began and whether it was acknowledged. `regions` maps balancers to regions."""
        return tuple(
            RequestResult(regions[w.balancer], self.answered[w.key].began_s, self.answered[w.key].reply.ok)
            for w in self.plan.writes
        )
