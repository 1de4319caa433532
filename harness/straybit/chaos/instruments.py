"""The extensions of `System` that straybit's own targets offer to a trial."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import NamedTuple, Protocol

from straybit.causes.records import Advice, Defect
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.gaps import Gap
from straybit.chaos.history.hindrances import Hindrance
from straybit.chaos.history.problems import Problem, reported
from straybit.chaos.history.records import STEADY_PROBE, SentOn, TrialHistory, WriteTrace
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.workload.connections.store import DataWatch, UpdateWatch
from straybit.chaos.workload.recorder import OperationLog, Recorder
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM
from straybit.chaos.workload.traffic import GeneratedTraffic
from straybit.target import System
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

CHECKSUM_WITH_WORKLOAD = (
    "checksum= applies only to the default traffic; in straybit_workload, pass it to cluster.s3"
)

HealthCheck = Callable[[], Iterable[str]]
"""A function that returns one line for each problem."""


@dataclass(frozen=True)
class HealthProbe:
    """A named function that tests whether the system works, such as by an upload or a command."""

    name: str
    run: Callable[[], Iterable[Problem]]
    _: KW_ONLY
    overwrites: bool = False
    """Whether the probe overwrites data that the state shows.

    Such a probe runs only if the state is right.
    """
    is_symptom: bool = True
    """Whether a trial runs this probe to notice a fault.

    One that only reports the fault itself would make any recovery look instant.
    """
    dependent: str = ""
    """The probed service, if that service can only work while the stores do.

    Such a probe runs after all others have passed; see `checkers/dependents.py`.
    """

    @classmethod
    def of_user(cls, name: str, check: HealthCheck) -> HealthProbe:
        """Wrap a user's health function as a probe; each string that it returns is a problem."""
        return cls(name, lambda: reported(check()))


class Tracer(Protocol):
    """A recorder of the messages that nodes send to each other."""

    def start(self) -> None:
        """Start recording the messages between nodes, unless that has already started."""

    def find_sent_on(self, receipts: Sequence[Receipt]) -> Iterable[SentOn]:
        """Return the wrong values that nodes sent to others after receiving a flipped message."""


class PendingUpdate(NamedTuple):
    """The result of checking whether `docker compose up` would change the application.

    `sentence` describes that update, and `gaps` are what keeps straybit from testing it.
    """

    is_pending: bool
    sentence: str
    gaps: Sequence[Gap] = ()


class InstrumentedSystem(System):
    """A system under test with optional hooks for trials, such as extra probes or log excerpts."""

    probe_advice = ""
    """Advice on how to make a fault visible to the probes."""
    has_tests_own_probe = False
    """Whether the fixture `straybit_steady` has replaced all probes."""
    checksum = DEFAULT_CHECKSUM
    """The checksum that the trial's uploads carry."""
    accepted_gaps: Collection[str] = ()
    """The names of the gaps that the user has accepted, so that a test may pass."""
    tainted_baseline = ""
    """The damage from an earlier test or run that has become part of the baseline."""
    changes_uploads = False
    """Whether a faulty balancer changes S3 uploads. `prepare` sets this and `uploads`."""
    uploads: GeneratedTraffic | None = None
    """The S3 requests that `drive` sends. It logs them, and does not return their replies."""
    probe_log: OperationLog | None = None

    def with_checksum(self, checksum: str) -> System:
        """Return a view of the system for one trial, whose S3 uploads carry the given checksum.

        `checksum` names the algorithm.
        Raises ValueError.
        """
        return self

    def add_flips(self, flips: Sequence[Flip]) -> None:
        """Prepare the system's traffic for flips that a test adds to a running trial."""

    def note_disturbance(self) -> None:
        """Tell the system under test that a fault has begun or ended."""

    def announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:
        """Tell the user if the system does not support a feature that a new trial asks for."""

    def is_tampered_with(self) -> bool:
        """Return whether a test has itself left the system broken, as by stopping a service."""
        return bool(self.backend.away())

    def has_unsent_traffic(self) -> bool:
        """Return whether straybit must go on sending S3 uploads, to cover every planned kind.

        If so, the trial keeps calling `drive`, even after every flip has happened.
        That is never so without `checksum=`, since the test may mean only its own client's uploads.
        """
        has_unsent_kinds = self.uploads is not None and self.uploads.has_unsent_kinds
        return has_unsent_kinds and self.checksum != DEFAULT_CHECKSUM

    def look_for(self, paths: Iterable[str], recorder: Recorder) -> None:
        """Request the S3 objects at the given paths from every server, and record the replies."""

    def read_rotten_objects(self, recorder: Recorder) -> Iterable[str]:
        """Read the S3 objects that have got bit rot, and return the digests of the bad copies."""
        return ()

    def health_probes(self, *, is_disrupted: bool, since: float = 0.0) -> Sequence[HealthProbe]:
        """Return the probes that tell whether the system works, the quickest first.

        With `is_disrupted`, return probes that notice the loss of a node or a link.
        `since` is the time from which the stores have worked.
        Only what a caller has done after that time proves that it works.
        """
        return [HealthProbe.of_user(STEADY_PROBE, self.steady)]

    def watch_own_data(self) -> Sequence[DataWatch]:
        """Read the user's files and SQLite databases before a trial, to detect later changes.

        Return the objects that compare them afterwards.
        """
        return ()

    def watch_update(self) -> UpdateWatch | None:
        """Read the user's tables and files, to compare them after an update of the application."""
        return None

    def find_dead(self, since: float) -> Sequence[str]:
        """Return the nodes that have crashed after `since`, and that nothing restarts."""
        return ()

    def find_hindrances(self, node: str, since: float) -> Sequence[Hindrance]:
        """Return the possible reasons why a node does not work again after faults.

        The faults began at the time `since`.
        """
        return ()

    def quote_log(self, node: str) -> str:
        """Return the end of a node's log under a heading, or an empty string."""
        return ""

    def quote_logs_since(self, dependent: str, since: float) -> str:
        """Return a caller's log since a given time, under a heading, or an empty string."""
        return ""

    def describe_reaction(self, check: str, receipt: Receipt) -> str:
        """Describe how a node reacted to a flipped message that the given check did not detect."""
        return ""

    def describe_reaction_to_rot(self, check: str | None, receipt: RotReceipt) -> str:
        """Describe how a node reacted to a damaged file that a check did not detect.

        If `check` is None, no check has detected it.
        """
        return ""

    def suggest_checks(self, history: TrialHistory) -> Sequence[str]:
        """Return advice about log lines that may report damage, but match no configured check."""
        return ()

    def trace_writes(self, history: TrialHistory) -> WriteTrace:
        """Find out where a failed trial's writes are stored now, to help explain their loss.

        Call this before any experiment that looks for the failure's cause,
        since that may move them.
        """
        return WriteTrace()

    def explain_risks(self, history: TrialHistory, risks: Sequence[Risk]) -> Iterable[Advice]:
        """Return advice on what caused a trial's harm, such as lost writes.

        This does not change the system.
        """
        return ()

    def find_update(self) -> PendingUpdate:
        """Return what the next `docker compose up` would change. Raises UnsupportedError."""
        raise UnsupportedError("an update needs the containers of a compose file")

    def describe_pending_update(self) -> str:
        """Describe what the next `docker compose up` would change, or return "" for nothing."""
        return ""

    def find_defects(self) -> Sequence[Defect]:
        """Return the defects that the system has shown outside any trial, the worst first."""
        return ()

    def find_gaps(self) -> Sequence[Gap]:
        """Return the gaps: the parts of this system that no trial can check."""
        return ()

    def missing_logs(self, nodes: Collection[str], check: str | None = None) -> Sequence[str]:
        """Return those of the given nodes whose logs cannot be searched for reports of damage."""
        return ()

    def limits_reached(self, since: float) -> Sequence[str]:
        """Return a sentence for each resource limit that a container has hit since a given time.

        straybit's own work may be what made the container reach it.
        """
        return ()

    def remember_damage(self) -> None:
        """Record on disk which of the system's data is wrong, so that later runs know of it.

        This is only for a system whose data outlasts the current run.
        """
