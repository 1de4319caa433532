"""What `straybit disrupt` has observed. Verdicts depend on nothing else.

All text is masked, and times are seconds on this machine's monotonic clock.
A run keeps growing after its end, because work may come late.
"""

from __future__ import annotations

from decimal import Decimal

import msgspec

from straybit.apps.disrupt.faults import CallFault
from straybit.engine.experiment.failure_kinds import FailureKind
from straybit.engine.state.effects import Column
from straybit.engine.state.rows import RowChange

HISTORY_FILE = "history.json"

WHOLE_COMMAND = "the command"
"""The name of the only step of a test whose requests cannot be judged one by one."""
SUCCESS = "success"
"""The status of a reply in a protocol without status codes, and of a command that passed."""


class StepRecord(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A request of the test that may write, together with the test's own retries.

    `status` is that of the last reply; it is empty if the test got none.
    `fields` has a digest of each value in that reply.
    """

    name: str
    began: float
    status: str = ""
    fields: dict[str, str] = {}
    has_idempotency_key: bool = False


class RequestRecord(msgspec.Struct, frozen=True, array_like=True):
    """Any call that the test made, and when it was answered."""

    name: str
    callee: str
    began: float
    ended: float
    has_failed: bool = False


class WriteKind(msgspec.Struct, frozen=True, array_like=True):
    """What equal writes have in common. `table` is empty if the protocol has no tables."""

    caller: str
    callee: str
    name: str
    table: str = ""

    def __str__(self) -> str:
        return f"{self.caller} -> {self.callee} {self.name}"


class WriteRecord(msgspec.Struct, frozen=True, array_like=True):
    """A write that reached its server, and was neither refused nor rolled back."""

    kind: WriteKind
    at: float


class Reading(msgspec.Struct, frozen=True, array_like=True):
    """The rows that were seen to have changed at one time."""

    at: float
    changes: tuple[RowChange, ...]


class ServiceCrash(msgspec.Struct, frozen=True):
    """An exit, the service's last line, and whether its own restart policy starts it again."""

    service: str
    words: str
    is_restarted: bool


class RunRecord(msgspec.Struct, eq=False, kw_only=True, omit_defaults=True):
    """One run of the test, or one request that straybit has sent again.

    `read_at` is when the stores were first read after its end.
    `failure` is empty if the test passed. `exits` names services that exited by themselves.
    `has_hung` means that the test reached its time limit.
    `starting` names the services that had not finished starting by its end.
    `tokens` are the words that no earlier run has sent, and `sent` the numbers in its writes.
    """

    began: float
    ended: float
    read_at: float = 0.0
    failure: str = ""
    tokens: frozenset[str] = frozenset()
    assigned: frozenset[str] = frozenset()
    """The tokens that the test got in a reply before it sent them, such as the id of a new row."""
    sent: dict[str, Decimal] = {}
    steps: list[StepRecord] = []
    requests: list[RequestRecord] = []
    writes: list[WriteRecord] = []
    readings: list[Reading] = []
    exits: list[str] = []
    crashes: list[ServiceCrash] = []
    failure_kind: FailureKind | None = None
    has_hung: bool = False
    starting: list[str] = []


class TrialRecord(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A run in which a fault hit its message, and what followed.

    The fault lasted from `began` to `ended`, on a call that `caller` made at `called_at`.
    `is_in_doubt` means that the caller did not learn the result of a write, and has not retried.
    `redelivery_s` is the broker's own timeout, if the caller is a consumer.
    `calls` are the writes around the fault, with their times.
    `follow_ups` are runs without a fault. `retry` is the failed step, sent again by straybit;
    otherwise `why_no_retry` may have the reason.
    Missing work is given `patience_s` from the end of the fault.
    `hits` counts the runs or the connections that a fault on a whole link has hit.
    `drops_packets` means that TCP's own timeouts could notice a silent connection.
    `mix_up` says which request has got the reply to another one.
    `has_short_retry` means that an upload was sent again with much less than its usual body.
    """

    id: str
    fault: CallFault
    caller: str
    began: float
    ended: float
    patience_s: float
    run: RunRecord
    is_delivery: bool = False
    called_at: float = 0.0
    is_in_doubt: bool = False
    was_retried: bool = False
    redelivery_s: float = 0.0
    calls: list[tuple[float, str]] = []
    follow_ups: list[RunRecord] = []
    needs_no_follow_up: bool = False
    needed_restart: bool = False
    retry: RunRecord | None = None
    why_no_retry: str = ""
    hits: int = 1
    drops_packets: bool = False
    mix_up: str = ""
    has_short_retry: bool = False


class DisruptHistory(msgspec.Struct, kw_only=True):
    """All observations of one session, up to the time `until`.

    `idle` is what changed while no test ran. `stores` are the services whose data is read.
    `unread` has the advice for each service that keeps data, but is not read.
    `unprinted` lists the tables that are written, and that their `state` command does not name.
    `is_command_judged` means that the command is itself the client under test.
    `bookkeeping` has the tables and columns of queues, and `claimers` the workers that poll.
    """

    schema: int = 1
    budget_s: float
    is_command_judged: bool = False
    has_workers: bool = False
    stores: frozenset[str] = frozenset()
    unread: dict[str, str] = {}
    unprinted: frozenset[tuple[str, str]] = frozenset()
    bookkeeping: frozenset[Column] = frozenset()
    claimers: frozenset[str] = frozenset()
    idle: list[RowChange] = []
    baseline: list[RunRecord] = []
    trials: list[TrialRecord] = []
    until: float = 0.0
