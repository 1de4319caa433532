"""Records of a run: the lines of the journal, from which result.json is computed.

Times that end in `_s` are seconds since the start of the run, on one monotonic clock,
unless stated otherwise.
docs/result.schema.json explains every key.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Any

import msgspec

from straybit.causes.changes import Change, KeepingStep
from straybit.causes.kinds import CauseKind
from straybit.journal.attempts import AttemptSummary
from straybit.journal.data_checks import DataCheck
from straybit.journal.fixes import TriedFix
from straybit.journal.service_lines import ServiceLine
from straybit.journal.storms import StormRecord
from straybit.journal.unsaved import UnsavedData
from straybit.outcome import DANGEROUS, Outcome
from straybit_faults.receipt import Receipt

SCHEMA = 1
"""Version of the journal and of result.json; a file with another version is refused."""


class Verdict(StrEnum):
    """The overall result of a run."""

    MET = "met"
    NOT_MET = "not-met"
    NO_VERDICT = "no-verdict"


class TrialKind(StrEnum):
    """The kind of a trial.

    A control does everything except change the bit, and does not count towards any rate.
    """

    FAULT = "fault"
    CONTROL = "control"


class Local(StrEnum):
    """What the receiver did with the flipped message, regardless of what other nodes saw."""

    REFUSED = "refused"
    ADOPTED = "adopted"
    STORED = "stored"
    IGNORED = "ignored"
    CRASHED = "crashed"
    HUNG = "hung"
    UNKNOWN = "unknown"


class JournalRecord(msgspec.Struct, frozen=True):
    """A line of the journal. Each subclass has a name in `EVENTS`."""


class MergedJob(msgspec.Struct, frozen=True, kw_only=True):
    """A pytest run that `straybit report` has merged with others."""

    folder: str
    run_id: str
    seed: int
    replay: str


class RunStarted(JournalRecord, frozen=True, kw_only=True):
    """The first line of every journal. `bin_s` is the width of a `Sample`'s bin, in seconds.

    `application` is the name of the user's compose project.
    `defended` describes the `defences` in words, and `off` has the other defences of the target.
    `servers` has the number of servers and balancers in each region.
    Gossip-only nodes are servers without balancers.
    `services` lists groups of services.
    The report's picture shows the group with the most affected services.
    """

    straybit: str
    command: str
    target: str
    scenario: str
    backend: str
    seed: int
    run_id: str
    date: str
    schema: int = SCHEMA
    defences: tuple[str, ...] = ()
    defended: str = ""
    off: tuple[str, ...] = ()
    recovery: str = ""
    servers: dict[str, tuple[int, int]] = {}
    services: tuple[tuple[str, ...], ...] = ()
    budgets: dict[str, float] = {}
    machine: dict[str, str] = {}
    bin_s: float = 0.5
    replay: str = ""
    not_tested: tuple[str, ...] = ()
    jobs: tuple[MergedJob, ...] = ()
    application: str = ""


class SubRun(JournalRecord, frozen=True, kw_only=True):
    """A run inside this one, in the folder `folder` beside this journal.

    `expect` is the expected verdict of the inner run.
    """

    folder: str
    expect: Verdict = Verdict.MET


class Phase(JournalRecord, frozen=True, kw_only=True):
    """A part of the run. If the run has a budget with the same name, it applies to this phase."""

    name: str
    at_s: float
    until_s: float
    note: str = ""


class Sample(JournalRecord, frozen=True, kw_only=True):
    """Requests of one region that began in the bin that starts at `at_s`."""

    region: str
    at_s: float
    ok: int
    total: int


class Detection(msgspec.Struct, frozen=True, kw_only=True):
    """One detection of a flip: where and when it happened, and its message.

    `by` is the name of the check, as in a trial's `detected_by`.
    `algorithm` names the checksum that did not match, such as `md5`; it is empty for other checks.
    """

    by: str
    service: str = ""
    at_s: float | None = None
    detail: str = ""
    algorithm: str = ""

    @property
    def name(self) -> str:
        """The check with its algorithm, such as `content-checksum (md5)`."""
        return f"{self.by} ({self.algorithm})" if self.algorithm else self.by


class TrialPhases(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Durations of a trial's phases, without phases that did not happen.

    `felt_s`, `detected_s` and `reverted_s` are measured from when the flip was sent.
    `recovered_s` is measured from the revert, or from the first stage of a staged restore.
    If the test ended another fault during the trial, it is measured from that end.
    """

    felt_s: float | None = None
    detected_s: float | None = None
    reverted_s: float | None = None
    recovered_s: float | None = None


class Trial(JournalRecord, frozen=True, kw_only=True):
    """One trial and its outcome.

    `host_faults` are its faults besides `flips`, such as `Kill(host='db')`.
    `at_s` is when the first flip was sent.
    The times in `receipts` are also seconds since the start of the run.
    `reached` names the servers and clients that held or received the wrong value,
    excluding the receiver of the flip. Clients are named by their link.
    `blast_radius` is their number.
    `depth` is the largest number of hops that the value travelled.
    `believed_s` maps each server, including the receiver,
    to the time when it was first seen with the wrong value.
    `unread` has the receivers that acknowledged a changed message
    without any sign that they read it.
    `unattributed` lists problems that were reported during the trial but that no flip explains.
    `unconfirmed` has the nodes whose return only a probe that did not name them has seen.
    `host` is true if the trial is INVALID because the machine stalled. A retry may succeed.
    `why` explains the outcome in a sentence, and `decided_by` names the checker that gave it.
    `expected` is the outcome that the scenario expects, if any.
    `longest_outage_s` is the longest time without a successful write.
    It is None without a workload, and if a pause of the workload may hide a longer time.

    Stepped trials also set these fields:

    - `half_life`: the number of steps until half of the wrong values were gone, or None if never.
    - `survives_restart`: whether wrong values survived a restart of all nodes.
    - `requests`: the number of exchanges that were run on behalf of client requests.
    - `requests_lost`: how many of those exchanges failed.
    """

    id: str
    outcome: Outcome
    kind: TrialKind = TrialKind.FAULT
    title: str = ""
    expected: Outcome | None = None
    why: str = ""
    flips: tuple[str, ...] = ()
    host_faults: tuple[str, ...] = ()
    at_s: float | None = None
    receipts: tuple[Receipt, ...] = ()
    unread: tuple[str, ...] = ()
    unattributed: tuple[str, ...] = ()
    unconfirmed: tuple[str, ...] = ()
    detected_by: tuple[str, ...] = ()
    detections: tuple[Detection, ...] = ()
    by_luck: bool = False
    phases: TrialPhases = TrialPhases()
    budgets: dict[str, float] = {}
    local: Local = Local.UNKNOWN
    blast_radius: int = 0
    reached: tuple[str, ...] = ()
    believed_s: dict[str, float] = {}
    depth: int = 0
    sticky: bool = False
    half_life: int | None = None
    survives_restart: bool = False
    requests: int = 0
    requests_lost: int = 0
    host: bool = False
    decided_by: str = ""
    replay: str = ""
    longest_outage_s: float | None = None

    @property
    def is_surprise(self) -> bool:
        """Whether the outcome is dangerous, and not the expected one."""
        return self.outcome in DANGEROUS and self.outcome is not self.expected


class Alarm(JournalRecord, frozen=True, kw_only=True):
    """An alarm of the run.

    An alarm names a culprit, not a trial, and does not change the outcome of any trial.
    """

    name: str
    culprit: str
    at_s: float


class FalseAlarm(JournalRecord, frozen=True, kw_only=True):
    """A false alarm: a detection in a control trial, or an alarm that names the wrong service."""

    trial: str
    name: str
    detail: str = ""


class Expectation(JournalRecord, frozen=True, kw_only=True):
    """An expectation of the scenario, and whether it was met.

    `about` has the ids of the trials whose dangerous outcomes this expectation accounts for.
    """

    text: str
    met: bool
    detail: str = ""
    about: tuple[str, ...] = ()


class RestoreStage(JournalRecord, frozen=True, kw_only=True):
    """One stage of a staged restore, and whether its check passed."""

    name: str
    at_s: float
    until_s: float
    ok: bool = True
    note: str = ""


class Recovery(JournalRecord, frozen=True, kw_only=True):
    """A recovery that a test measured, from the start of the repair until the system worked again.

    `problem` is what was wrong at the start. `took_s` is None if the system did not recover.
    """

    test: str
    problem: str
    took_s: float | None
    budget_s: float

    @property
    def is_in_time(self) -> bool:
        """Whether the system recovered within the budget."""
        return self.took_s is not None and self.took_s <= self.budget_s


class Table(JournalRecord, frozen=True, kw_only=True):
    """A table made by the scenario, such as june-2008's client modes.

    Every row has a cell for every column.
    """

    name: str
    columns: tuple[str, ...]
    rows: tuple[tuple[str | int | float, ...], ...]


class LogLine(JournalRecord, frozen=True, kw_only=True):
    """A line of a service's log that is worth showing."""

    at_s: float
    service: str
    what: str
    fields: dict[str, Any] = {}


class Error(JournalRecord, frozen=True, kw_only=True):
    """An error that prevents a verdict.

    `host` is true if the machine was at fault.
    In that case, unmet expectations are inconclusive, and a retry may succeed.
    """

    what: str
    host: bool = False


class Interrupted(JournalRecord, frozen=True, kw_only=True):
    """The run was interrupted; `why` may say by what."""

    why: str = ""


class Campaign(JournalRecord, frozen=True, kw_only=True):
    """The plan of a campaign, from which it can be resumed.

    `plan` is a `straybit.search.campaign.space.Plan` as built-in types.
    """

    backend: str
    plan: dict[str, Any]


class Detail(JournalRecord, frozen=True, kw_only=True):
    """Extra data for the reports of one command, as built-in types.

    `of` names the command that reads it: `check`, `follow`, `disrupt` or `pytest`.
    """

    of: str
    data: dict[str, Any]


class Suite(JournalRecord, frozen=True, kw_only=True):
    """The ids of the `tests` that pytest is about to run, and what a merge needs to know."""

    tests: tuple[str, ...]
    collected: tuple[str, ...] | None = None
    """The same with the deselected tests that use straybit; None if that was not recorded."""
    before_split: tuple[str, ...] = ()
    """The tests of all jobs together, if pytest-split has chosen those of this one."""
    repeats: dict[str, str] = {}
    """For each id that pytest-repeat has made, the id without the number of the repetition."""
    target_crc: int | None = None
    """The checksum of the files behind `--straybit-target`. Many projects use the same names."""


class SuiteTestStarted(JournalRecord, frozen=True, kw_only=True):
    """The test at index `number` of the `Suite` has started."""

    number: int


class SourceExcerpt(msgspec.Struct, frozen=True, kw_only=True):
    """The `code` around `line` of a file, beginning at `first_line`."""

    path: str
    line: int
    first_line: int = 0
    code: tuple[str, ...] = ()


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """One cause: its line, the lines of its remedy, if one is known, and its fields.

    `key` identifies it. The journals of versions up to 0.10 have only that and the lines.
    """

    key: str
    cause: str
    remedy: str = ""
    kind: CauseKind = CauseKind.UNRECORDED
    services: tuple[str, ...] = ()
    subject: str = ""
    has_hit_own_data: bool = False
    changes: tuple[Change, ...] = ()
    steps: tuple[KeepingStep, ...] = ()


class Finding(msgspec.Struct, frozen=True, kw_only=True):
    """The failure of a trial, as every report tells it. `risks` are the kinds of harm.

    `evidence` is the first thing that was seen, unless the `sentence` says that itself.
    """

    sentence: str
    risks: tuple[str, ...] = ()
    explanations: tuple[Explanation, ...] = ()
    evidence: str = ""
    workload_risks: tuple[str, ...] = ()
    """The risks that have only shown with straybit's writes, and not with the user's own data."""
    defects: tuple[Finding, ...] = ()
    """What else the test has shown to be wrong, outside the trial."""

    @property
    def brief(self) -> list[str]:
        """The lines of a short message: what happened, and why."""
        causes = (explanation.cause for explanation in self.explanations)
        of_defects = (line for defect in self.defects for line in defect.brief)
        return list(filter(None, [self.sentence, self.evidence, *causes, *of_defects]))


class PytestResult(msgspec.Struct, frozen=True, kw_only=True):
    """One result that pytest counts. A test that passes and then fails to tear down has two.

    `status` is pytest's own word, such as `passed`, `error` or `rerun`; `when` is the phase.
    """

    status: str
    when: str = "call"
    message: str = ""
    traceback: str = ""
    source: SourceExcerpt | None = None
    finding: Finding | None = None


class SpanKind(StrEnum):
    """What a bar in the timeline of a test stands for."""

    FAULT = "fault"
    DETECTION = "detection"
    ALARM = "alarm"
    DAMAGE = "damage"
    AVAILABILITY = "availability"
    COMMAND = "command"
    REPAIR = "repair"
    RECOVERY = "recovery"


class TimelineSpan(msgspec.Struct, frozen=True, kw_only=True):
    """A bar in the timeline of a test. `at_s` counts from the test's first fault.

    `what` names the fault, or the check of a detection or an alarm.
    `took_s` is None if the span never ended.
    `asserted` is true if the test demanded that it ends within `budget_s`.
    `trial` is an index into the trials of the test.
    """

    kind: SpanKind
    what: str
    at_s: float
    took_s: float | None
    budget_s: float | None = None
    asserted: bool = False
    trial: int | None = None

    @property
    def is_over_budget(self) -> bool:
        """Whether the span has a budget, and did not end within it."""
        if self.budget_s is None:
            return False
        return self.took_s is None or self.took_s > self.budget_s


class SuiteTest(JournalRecord, frozen=True, kw_only=True):
    """One test of a pytest run, or a module that pytest skipped or could not collect.

    `number` is its index in the `Suite`. `status` is that of the worst of its `results`.
    `trials` are indexes into the trials of the run.
    `pace` is the factor of slow motion, by which all budgets are already multiplied.
    """

    id: str
    status: str
    number: int | None = None
    results: tuple[PytestResult, ...] = ()
    took_s: float = 0.0
    uses_straybit: bool = False
    source: SourceExcerpt | None = None
    repeat: str = ""
    backend: str = ""
    defended: str = ""
    pace: float = 1.0
    earlier_attempts: tuple[str, ...] = ()
    trials: tuple[int, ...] = ()
    spans: tuple[TimelineSpan, ...] = ()
    data: tuple[DataCheck, ...] = ()
    log: tuple[ServiceLine, ...] = ()
    storms: tuple[StormRecord, ...] = ()
    kept_logs: str = ""
    """The folder with the logs of its cluster, relative to the report."""
    not_tested: tuple[str, ...] = ()
    """The gaps of the run that no earlier test has named."""
    not_applicable: tuple[str, ...] = ()
    """Likewise, the tests that could never apply to this system."""
    repeat_of: str = ""
    """Its id without the number of the repetition, if pytest-repeat has added one."""
    summary: AttemptSummary | None = None
    """None without a trial, and in the journals of versions up to 0.8."""
    earlier_summaries: tuple[AttemptSummary, ...] = ()
    """The earlier attempts that failed or saw harm."""
    unsaved: UnsavedData | None = None
    """Only if it has not passed, or has advised a change of a compose application."""
    update_notes: tuple[str, ...] = ()
    """What the next `up` would change, and whether there is a way back from that."""

    @property
    def reason(self) -> str:
        """The first line of the message that explains `status`."""
        messages = (result.message for result in self.results if result.status == self.status)
        return next(messages, "").partition("\n")[0]


class FixTried(JournalRecord, frozen=True, kw_only=True):
    """The fix that a pytest run has tried after its tests."""

    fix: TriedFix


class RunEnded(JournalRecord, frozen=True, kw_only=True):
    """The last line of every complete journal."""


EVENTS: dict[str, type[JournalRecord]] = {
    "run-started": RunStarted,
    "sub-run": SubRun,
    "phase": Phase,
    "sample": Sample,
    "trial": Trial,
    "alarm": Alarm,
    "false-alarm": FalseAlarm,
    "expectation": Expectation,
    "restore-stage": RestoreStage,
    "recovery": Recovery,
    "table": Table,
    "log": LogLine,
    "campaign": Campaign,
    "detail": Detail,
    "suite": Suite,
    "test-started": SuiteTestStarted,
    "test": SuiteTest,
    "fix": FixTried,
    "error": Error,
    "interrupted": Interrupted,
    "run-ended": RunEnded,
}
"""The type of record for each `event` of a journal line."""
READERS = {name: msgspec.json.Decoder(record) for name, record in EVENTS.items()}
"""The decoder of each type of record; thread-safe."""
