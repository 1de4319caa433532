"""Ask a running system what has happened, and write the answers into a history."""

from __future__ import annotations

import itertools
import math
from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter

import msgspec

from straybit.chaos.checkers.attribution import names_of, receiver_of
from straybit.chaos.checkers.clients import describe_damage, first_sent_at
from straybit.chaos.checkers.damage import receivers_of
from straybit.chaos.checkers.delivery import find_read_times, is_in_proxy, needs_reading
from straybit.chaos.checkers.dependents import find_any_failed_dependent
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.hindrances import NOT_UP
from straybit.chaos.checkers.ledger import fault_began_at
from straybit.chaos.checkers.load import load_for_waits
from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.checkers.uploads import unjudged_uploads
from straybit.chaos.checkers.validity import host_problems
from straybit.chaos.examiner import Examiner
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.history.operations import Origin, TrialStage
from straybit.chaos.history.records import (
    ClientAnswer,
    FaultPeriod,
    MachineLoad,
    StateReading,
    TrialHistory,
)
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.deadline import Deadline, load_of
from straybit.chaos.trial.diagnosis import examine
from straybit.chaos.trial.states import compare_states
from straybit.chaos.trial.subject import Subject
from straybit.chaos.trial.workloads import WorkloadStart
from straybit.chaos.workload.connections.store import DataWatch, UpdateWatch
from straybit.chaos.workload.recorder import OperationLog, Recorder, next_event
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.target import Answer, Backend, State, Step
from straybit_faults.receipt import Receipt

MAX_CLOCK_ERROR_S = 5.0
"""How far outside its trial a receipt's time may be before the proxy's clock counts as wrong."""
MAX_SAMPLES = 1_000
"""How many different states the background sampler may keep between two comparisons."""


@dataclass(frozen=True)
class Checkpoint:
    """A snapshot from before a fault: the time, the system's data, and how many processes exited.

    Only what happens after this moment counts as an effect of the fault.
    """

    at: float
    exit_count: int
    baseline: State
    event: int = field(default_factory=next_event)

    @classmethod
    def take(cls, backend: Backend, baseline: State) -> Checkpoint:
        """Snapshot the system before a fault: the time, its data, and the process exits so far."""
        return cls(backend.clock.now(), len(backend.exits()), baseline)


class Observer:
    """Records what happens to the system during one trial, such as exits and failed requests.

    It writes to the trial's history, from the moment `checkpoint` on.
    It never waits, and decides no verdict.
    """

    def __init__(
        self, subject: Subject, history: TrialHistory, *, log: FaultLog, checkpoint: Checkpoint
    ) -> None:
        self.subject = subject
        self.history = history
        self.stage = TrialStage.FAULT
        self.workloads: WorkloadSet | None = None
        self.data_watches: list[DataWatch] = []
        """The watches of the user's data outside the stores. The `workloads` have the others."""
        self.update_watch: UpdateWatch | None = None
        """The watch that replaces `data_watches` and those of tables, in a trial with an update."""
        self._system = subject.system
        self._backend = subject.backend
        self._log = log
        self._checkpoint = checkpoint
        self._clock_offset = subject.backend.proxy.clock.adjust()
        self._periods: dict[Fault, FaultPeriod] = {}
        self._samples: deque[tuple[float, State]] = deque()
        self._last_sample: State = {}
        self._read_load: Callable[[], MachineLoad] | None = None
        self._own_log = OperationLog()
        self._last_probe = checkpoint.event
        self._earlier_requests = subject.requests.baseline(until=checkpoint.event)

        history.traits = subject.traits
        history.compared = tuple(checkpoint.baseline)
        history.earlier_damage = tuple(subject.earlier.damage)
        history.tainted_baseline = subject.system.tainted_baseline
        self.describe_system()

    def describe_system(self) -> None:
        """Record the system's set-up in the trial's history, such as its replicas and callers.

        That includes the kinds of S3 upload that are left out, which depend on the trial's flips.
        """
        history, subject = self.history, self.subject
        replicas = subject.system.application_replicas
        history.application_replicas = None if replicas is None else tuple(replicas)
        probes = subject.system.health_probes(is_disrupted=False)
        history.dependents = tuple(dict.fromkeys(one.dependent for one in probes if one.dependent))
        history.changes_uploads = subject.system.changes_uploads
        if (uploads := subject.system.uploads) is not None:
            history.left_out = tuple(uploads.describe_left_out())

    def use_workload(self, start: WorkloadStart) -> None:
        """Record a started workload, and its stores, in the history."""
        self.workloads = start.workloads
        self.history.why_no_data = start.why_none
        if start.workloads is not None:
            self.history.surveys = start.workloads.surveys
            self.history.workloads += [workload.layout for workload in start.workloads]
            self.fetch_log()
        if start.is_doubt:
            self.history.unsteady += (start.why_none,)

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Run the workload during a `with` block, and sample machine load and system state."""
        with ExitStack() as stack:
            if self.workloads is not None:
                stack.callback(self.fetch_log)
                stack.callback(self.workloads.release)
                self.workloads.start()
            if self.history.traits.time_scale:  # otherwise, nothing happens between two calls
                stack.enter_context(self.watching_machine())
                stack.enter_context(self._system.sampling_in_background(self._keep_sample))
            yield

    @contextmanager
    def watching_machine(self) -> Iterator[None]:
        """Measure the machine's load during a `with` block.

        The method `watching` includes this.
        """
        watch = self._backend.watch_host()
        with watch:
            self._read_load = partial(load_of, watch, self.history.load)
            try:
                yield
            finally:
                self._read_load = None

    # -- faults ------------------------------------------------------------------------------------

    def apply(self, *faults: Fault) -> None:
        """Apply one or more faults to the system at the same instant, and record them.

        Several faults must be a group that `group_by_instant` has returned.
        """
        for fault in faults:
            fault.choose_victim()
            fault.enter(self.history, self.data_watches)
        if self.workloads is not None and faults[0].is_outage and not self.cut_off():
            self.workloads.write_unless_waiting()  # the latest writes are the easiest to lose
        if self.workloads is not None:
            for fault in faults:
                fault.aim(self.workloads)
        needs_load = faults[0].is_crash or faults[0].takes_turns
        with self.workloads.rushing() if self.workloads and needs_load else nullcontext():
            periods = self._log.apply_together(faults)
        self._periods |= periods
        self.history.faults += periods.values()

    def has_applied(self, fault: Fault) -> bool:
        """Return whether the trial has applied the given fault yet."""
        return fault in self._periods

    def examiners_of_last_fault(self) -> Sequence[Examiner]:
        """Return the objects that can inspect containers for why the latest fault did harm."""
        return next((fault.examiners for fault in reversed(self._periods)), ())

    def probes_of_faults(self) -> list[HealthProbe]:
        """Return the probes that the trial's faults supply themselves, to check the recovery."""
        probes = (fault.own_probe for fault in self._periods)
        return list(filter(None, probes))

    def fetch_receipts(self) -> None:
        """Record the receipts of a trial's faults on links, and of its faults that have ended.

        Raises ProxyError.
        """
        for fault, period in self._periods.items():
            if period.links or period.ended is not None:
                period.receipts = tuple(fault.receipts())

    def fetch_side_faults(self) -> None:
        """Add to a trial's history the faults that its test applied directly, as with `kill`."""
        disruptions = self._log.disruptions_since(self._checkpoint.at)
        own = self.history.faults
        self.history.side_faults = [period for period in disruptions if period not in own]

        disrupted = self._log.disruptions_since(-math.inf)
        self.history.disrupted_at = min((period.began for period in disrupted), default=None)

    def fetch_reads(self) -> None:
        """Record whether and when the receiver of each flipped message has read it.

        Skip the messages that are already known to have been read.
        """
        read_times = find_read_times(self.history)
        for period in self.history.faults:
            for receipt in period.receipts:
                if not isinstance(receipt, Receipt) or receipt.seq in read_times:
                    continue
                if needs_reading(receipt, period) and not is_in_proxy(receipt):
                    self._fetch_read(receipt)

    def _fetch_read(self, receipt: Receipt) -> None:
        read_at = self._system.felt(receipt)
        if read_at is None:
            self.history.reads.pop(receipt.seq, None)
        else:
            self.history.reads[receipt.seq] = None if read_at == math.inf else read_at

    # -- clients and notices -----------------------------------------------------------------------

    def drive(self, link: str) -> None:
        """Send a few requests over a link, so that a flip has a message to hit."""
        for answer in self._system.drive(link):
            self._add_answer(TrialStage.FAULT, answer, link)
        self.fetch_log()

    def reread(self) -> None:
        """Read back the data that straybit and the test wrote, and record the system's replies."""
        history = self.history
        for answer in self._system.reread():
            self._add_answer(self.stage, answer, "")
        self.read_objects()
        recorder = partial(Recorder, self._own_log, self.subject.clock.now, stage=self.stage)
        history.rotten_digests = tuple(self._system.read_rotten_objects(recorder(Origin.TRAFFIC)))
        if history.changes_uploads:
            self.fetch_receipts()
            self.fetch_notices()
            self._system.look_for(unjudged_uploads(TrialFindings(history)), recorder(Origin.PROBE))
        self.fetch_log()

    def read_objects(self, lagging: Collection[str] | None = None) -> None:
        """Read back the S3 objects that were uploaded during a trial, to verify their content.

        The workload's objects are left out.
        With `lagging`, read only the objects at those paths.
        """
        if self._system.uploads is not None:
            self._system.uploads.read_back(self.stage, lagging)
        self.subject.requests.read_back(self.stage, lagging, after=self._checkpoint.event)
        self.fetch_log()

    def fetch_log(self) -> None:
        """Update the log of client requests in the trial's history.

        The requests come from the workload, the generated traffic, the probes and the test.
        """
        if self.history.ended is not None:
            return
        system = self._system
        self.fetch_side_faults()
        self.fetch_probe_requests()
        log = self.subject.requests.log.operations(after=self._checkpoint.event)
        used = {"", *(operation.key for operation in log)} if log else set()
        log += [operation for operation in self._earlier_requests if operation.key in used]
        log += self._own_log.operations()
        if system.uploads is not None:
            log += system.uploads.log.operations()
        for workload in self.workloads or ():
            log += workload.operations()
        self.history.log = sorted(log, key=attrgetter("invoked"))

    def fetch_probe_requests(self) -> None:
        """Copy the probes' requests into the trial's log of requests, before they are evicted."""
        if (probe_log := self._system.probe_log) is not None:
            for operation in probe_log.operations(after=self._last_probe):
                self._last_probe = self._own_log.add(operation).invoked

    def _add_answer(self, stage: TrialStage, answer: Answer, link: str) -> None:
        at = self.subject.clock.now() if answer.at is None else answer.at
        # A user's client may pass None for an empty field, which a stored history cannot hold.
        answer = Answer(
            request=answer.request or "",
            wrong=str(answer.wrong or ""),
            noticed_by=answer.noticed_by or "",
            lost=bool(answer.lost),
            hung=bool(answer.hung),
            link=answer.link or link,
            at=at,
            error=str(answer.error or ""),
        )
        self.history.answers.append(ClientAnswer(stage, answer))

    def fetch_notices(self) -> None:
        """Add the errors that the system's integrity checks have reported to the trial's history.

        Also find out which of those errors are about messages that other trials have corrupted.
        """
        history = self.history
        self.fetch_log()
        notices = self._system.notices()
        history.notices += [notice for notice in notices if notice.at >= self._checkpoint.at]
        answers = (judged.answer for judged in all_answers(history))
        named = {notice.about for notice in history.notices}
        named.update(answer.about for answer in answers if answer.noticed_by)
        named.difference_update(*map(names_of, history.receipts))
        history.other_messages = {}
        for receipt in self._backend.proxy.receipts() if named else ():
            is_recent = receipt.sent is not None and receipt.sent >= self._checkpoint.at
            for name in named & names_of(receipt):
                history.other_messages[name] = is_recent or history.other_messages.get(name, False)

    # -- state -------------------------------------------------------------------------------------

    def read_state(self, step: Step = None) -> StateReading:
        """Compare the system's state with that before the faults; record and return the result."""
        state = self._system.state()
        baseline = self._checkpoint.baseline
        while self._samples and self.history.ended is None:
            at, sample = self._samples.popleft()
            self.history.states.append(compare_states(baseline, sample, stage=self.stage, at=at))

        now = self.subject.clock.now()
        reading = compare_states(baseline, state, stage=self.stage, at=now, step=step)
        if reading.silent and self.stage is not TrialStage.FAULT:
            down = self.subject.stopped().union(self.cut_off()).intersection(reading.silent)
            reading = msgspec.structs.replace(reading, down=tuple(sorted(down)))
        if self.history.ended is None:
            self.history.states.append(reading)
        return reading

    def has_run_command(self) -> bool:
        """Return whether the test has run a command in a node since this trial began."""
        return self._log.last_command_at >= self._checkpoint.at

    def has_active_faults(self) -> bool:
        """Return whether any fault is still active, whether a trial or the test has applied it."""
        return bool(self._log.active)

    def cut_off(self) -> set[str]:
        """Return the services that an active fault has stopped or made unreachable."""
        return self._log.cut_off()

    def is_whole(self) -> bool:
        """Return whether no service is down or cut off on purpose."""
        return not (self.cut_off() or self.subject.stopped())

    def _keep_sample(self, state: State) -> None:
        """Keep a sample of the system's state, to check it for wrong data later.

        A background thread calls this.
        """
        is_new = not self._samples or state != self._last_sample
        if is_new and len(self._samples) < MAX_SAMPLES:
            self._samples.append((self.subject.clock.now(), state))
        self._last_sample = state

    # -- the services and the machine --------------------------------------------------------------

    def fetch_exits(self) -> None:
        """Update the history's list of the services that have exited."""
        self.history.exits = self._backend.exits()[self._checkpoint.exit_count :]

    def fetch_hindrances(self) -> None:
        """Record possible reasons why the nodes that failed the latest probes are not up."""
        history = self.history
        failures = history.probes[-1].failures
        nodes = dict.fromkeys(one.node for one in failures if one.node and one.kind in NOT_UP)
        since = fault_began_at(history)
        by_node = (self._system.find_hindrances(node, since) for node in nodes)
        history.hindrances = tuple(itertools.chain.from_iterable(by_node))

    def fetch_last_output(self) -> None:
        """Save in the trial's history the excerpt of a service's log that best explains a failure.

        The first choice is a caller that has failed, and the second a node that is down for good.
        The third is the node that a fault, such as a rolling restart, has started last.
        If such a fault could not finish, the callers come last, as they only show the consequence.
        """
        history = self.history
        of_dependents = (
            self._system.quote_logs_since(name, fault_began_at(history))
            for name in filter(None, [find_any_failed_dependent(history)])
        )
        of_dead = map(self._system.quote_log, history.dead)
        of_faults = (fault.quote_log() for fault in reversed(self._periods))
        if history.halt:
            quotes = itertools.chain(of_dead, of_faults, of_dependents)
        else:
            quotes = itertools.chain(of_dependents, of_dead, of_faults)
        history.last_output = next(filter(None, quotes), "")

    def fetch_away(self) -> None:
        """Record in the trial's history which services the test has left down or cut off."""
        cut_off = tuple(f"{service} is cut off" for service in sorted(self.cut_off()))
        self.history.away = self._backend.away() or cut_off

    def fetch_load(self) -> None:
        """Record the machine's load so far in the trial's history."""
        if self._read_load is not None:
            self.history.load = self._read_load()

    def deadline(self, timeout_s: float, *, since: float | None = None) -> Deadline:
        """Return a deadline `timeout_s` seconds after the time `since` (default: now).

        It measures the machine's load by itself, and moves by the time that is lost to that load.
        """

        def read_load() -> MachineLoad:
            self.fetch_load()
            return load_for_waits(self.history)

        return Deadline(self.subject.clock, timeout_s, since=since, read_load=read_load)

    def fetch_conditions(self) -> None:
        """Record client requests, process exits, machine load and clock jumps for the trial.

        Reading these does not use them up, so that another trial can still record them, too.
        """
        history = self.history
        self.fetch_log()
        self.fetch_exits()
        self.fetch_load()
        history.limits_reached = tuple(self._system.limits_reached(self._checkpoint.at))
        if not host_problems(history):  # otherwise the proxy may be out of reach
            history.clock_jump = self._backend.proxy.clock.explain_jump(self._clock_offset)
            damaged = [rot.receipt.node for rot in history.rot]
            if nodes := [*map(receiver_of, history.receipts), *damaged]:
                history.missing_logs = tuple(self._system.missing_logs(nodes))
        services = receivers_of(history).union(history.compared)
        services.update(exit.service for exit in history.exits)
        history.servers = {service: self._backend.server(service) for service in sorted(services)}

    def fetch_all(self) -> None:
        """Update a trial's history with all evidence that is available without waiting."""
        history = self.history
        self.fetch_receipts()
        missed = [fault for fault, period in self._periods.items() if not period.receipts]
        # Explaining a flip is slow, and only the first reason is reported.
        later_flips = [fault for fault in missed if fault.links][1:]
        for fault, period in self._periods.items():
            needs_reason = fault in missed and fault not in later_flips
            period.why_missed = fault.explain_miss() if needs_reason else ""
        self.fetch_reads()
        self.fetch_notices()
        self.fetch_conditions()
        # A restart makes a service forget its gaps, so the first ones are kept.
        history.gaps = history.gaps or tuple(self._system.lost()) or self._clock_errors()

    def _clock_errors(self) -> tuple[str, ...]:
        sent_at = first_sent_at(self.history)
        if sent_at == math.inf or self.history.clock_jump:
            return ()
        outside_s = max(self._checkpoint.at - sent_at, sent_at - self.subject.clock.now())
        if outside_s * self.history.traits.time_scale <= MAX_CLOCK_ERROR_S:
            return ()
        return (f"the proxy's clock is {outside_s:.0f} s off; use a current image of the proxy",)

    def end(self) -> TrialFindings:
        """Complete a finished trial's history, and return what its analysis finds, such as harm.

        Also remember the damage that later trials on this system must know about.
        """
        history = self.history
        self.fetch_all()
        for fault, period in self._periods.items():
            period.effect, period.doubt = fault.describe_effect(), fault.explain_doubt()
            examine(period, fault.examiners)
        is_broken = any(probes.problems for probes in history.probes[-1:])
        if history.exits or history.halt or is_broken or find_any_failed_dependent(history):
            self.fetch_last_output()
        history.ended = self.subject.clock.now()
        findings = TrialFindings(history)

        earlier = self.subject.earlier
        earlier.damage += (*findings.clients.stored, *findings.clients.after_aftershock)
        damaged = filter(describe_damage, findings.clients.reread)
        self.subject.requests.forget(answer.about for answer in damaged)
        if findings.is_sticky:
            self._system.remember_damage()
        if not history.traits.is_shared and not findings.detection.detections:
            for receipt in history.receipts:
                if receipt.is_about_content and not receipt.control:
                    earlier.unnoticed_flips.append(receipt.flip)
        return findings
