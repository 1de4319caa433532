"""Carry out the moves of `straybit disrupt`, and add what they show to the history."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import replace

from straybit.apps.disrupt.baseline import DisruptBaseline
from straybit.apps.disrupt.faults import CallFault, sites_open_to, toxic_for
from straybit.apps.disrupt.history import RunRecord, TrialRecord
from straybit.apps.disrupt.model import Move, MoveResult, Observation, PlannedFault, Turn
from straybit.apps.disrupt.network import ArmedFault
from straybit.apps.disrupt.observer import ObservedRun
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.places import CallPlace
from straybit.apps.disrupt.planner import site_at
from straybit.apps.disrupt.resend import can_resend
from straybit.apps.disrupt.runs import ApplicationRuns
from straybit.apps.disrupt.sites import CallSite, all_sites_in, sites_with
from straybit.apps.disrupt.starts import StartWatch
from straybit.apps.disrupt.steps import group_attempts
from straybit.apps.disrupt.timeline import calls_around
from straybit.apps.disrupt.topology import redelivery_times
from straybit.engine.capture.long_bodies import body_size
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.experiment.model import Probe
from straybit.targets.compose.network.traffic import TEST, link_ends

SHORT_SHARE = 0.9
"""A body is short if it has less than this share of its usual size, which may vary a little."""


class DisruptDriver:
    """Runs the test, with or without a fault. It neither chooses faults nor judges them."""

    def __init__(
        self, runs: ApplicationRuns, baseline: DisruptBaseline, options: DisruptOptions
    ) -> None:
        self._runs = runs
        self._baseline = baseline
        self._options = options
        self._observer = baseline.observer
        self._history = baseline.usual.history
        self._redelivery_s = dict(baseline.redelivery_s)
        self._latest: list[CapturedMessage] = []
        """The messages of the latest run that passed without a fault."""
        self._latest_until = 0.0
        self._disrupted: ObservedRun | None = None
        self._disrupted_id = ""
        self._starts = StartWatch(baseline.messages[-1])

    def run(self, probe: Probe[Turn]) -> MoveResult:
        """Carry out one move."""
        planned = probe.fault.planned
        match probe.fault.move:
            case Move.DISRUPT:
                return self._disrupt(planned)
            case Move.RUN:
                return self._run_without_fault()
            case Move.RESEND:
                return self._resend()
            case Move.LOOK:
                self._look(pauses=True)
            case Move.RESET if self._runs.session.description.reset:
                self._look(pauses=False)
                self._runs.reset()
            case Move.RESTART_CALLER | Move.RESTART_ALL as move:
                if (services := self._runs.session.services) is not None:
                    is_one = move is Move.RESTART_CALLER
                    names = [planned.key.caller] if is_one else services.proxies.callers()
                    names = [name for name in names if name != TEST]
                    services.revive(names)
                    self._starts.launch(filter(services.may_restart, names), time.monotonic())
        return MoveResult()

    def _look(self, *, pauses: bool) -> None:
        look = self._runs.look(pauses=pauses)
        self._observer.add_look(look)
        self._note(look)
        self._latest += (message for message in look.messages if message.at < self._latest_until)

    def _add(self, run: Observation, *, retry_of: RunRecord | None = None) -> ObservedRun:
        self._note(run)
        self._latest_until = 0.0
        return self._observer.add_run(run, retry_of=retry_of)

    def _note(self, seen: Observation) -> None:
        """Keep the time. A consumer may only name its broker's timeout when it connects again."""
        self._history.until = seen.at
        self._starts.add(seen.messages)
        self._starts.launch(seen.exits, seen.at)
        self._redelivery_s |= redelivery_times(seen.messages)
        for trial in self._history.trials[-1:]:
            longer_s = max(0.0, self._redelivery_s.get(trial.caller, 0.0) - trial.redelivery_s)
            trial.redelivery_s += longer_s
            trial.patience_s += longer_s

    def _run_without_fault(self) -> MoveResult:
        run = self._runs.run()
        record = self._add(run).record
        record.starting = [name for name in self._starts.starting if name not in run.exits]
        if not run.failure:
            self._latest = list(run.messages)
            self._latest_until = run.ended + self._baseline.late_s
        return MoveResult(run=record)

    # -- faults ------------------------------------------------------------------------------------

    def _disrupt(self, planned: PlannedFault) -> MoveResult:
        fault, target, targets = self._aim(planned)
        self._look(pauses=False)
        run = self._runs.run(fault=fault)
        if fault.victim and run.applied is not None:
            self._starts.launch([fault.victim], run.applied.ended)
        observed = self._add(run)
        hit, applied = observed.hit, run.applied
        if applied is None:
            return MoveResult(miss=fault.miss or "the message did not come")
        if hit is None or not hit.is_like(target) or self._observer.is_from_earlier_run(hit):
            return MoveResult(miss="the fault hit another message")

        self._disrupted, self._disrupted_id = observed, run.order_id
        was_retried = len(sites_with(planned.key, observed.sites)) > len(targets)
        caller = fault.victim or planned.key.caller
        redelivery_s = self._redelivery_s.get(caller, 0.0)
        trial = TrialRecord(
            id=planned.id,
            fault=planned.fault,
            caller=caller,
            began=applied.began,
            ended=applied.ended,
            patience_s=self._patience_for(planned) + redelivery_s,
            run=observed.record,
            is_delivery=planned.key.is_delivery,
            called_at=hit.at,
            was_retried=was_retried,
            is_in_doubt=planned.fault.spec.is_executed and hit.is_write and not was_retried,
            redelivery_s=redelivery_s,
            has_short_retry=_has_short_retry(hit, targets, observed.sites),
            calls=calls_around(hit, observed.sites),
        )
        return MoveResult(trial=trial, receipt=applied.receipt)

    def _patience_for(self, planned: PlannedFault) -> float:
        return max(self._options.patience_s, planned.fault.spec.wait_s)

    def _aim(self, planned: PlannedFault) -> tuple[ArmedFault, CallSite, Sequence[CallSite]]:
        """Aim by the latest run that had the call: a service may have prepared or cached since."""
        place = CallPlace(planned.place, planned.is_last, planned.position)
        for run in (self._latest, *reversed(self._baseline.messages)):
            equal = sites_with(planned.key, all_sites_in(run, self._observer.background))
            call = site_at(place, planned.fault, equal)
            if call is not None and _is_planned(call, planned):
                break
        assert call is not None  # the plan was made from one of these runs
        call = replace(call, kills_caller=planned.kills_caller)
        links = [link for link in self._runs.network.links() if call.victim in link_ends(link)]
        toxic = toxic_for(planned.fault, call, run, links)
        victim = call.victim if planned.fault is CallFault.KILLED else ""
        armed = ArmedFault(planned.key.link, planned.fault, toxic, victim)
        return armed, call, sites_open_to(planned.fault, equal)

    # -- the retry of a failed step ----------------------------------------------------------------

    def _resend(self) -> MoveResult:
        """Send the last step of the disrupted run again."""
        assert self._disrupted is not None
        layout = self._observer.layout
        if not self._options.resends:
            return MoveResult(miss="of --no-resend")
        if layout.names:
            requests = group_attempts(self._disrupted.attempts, layout)[-1][-1].site.requests
            if can_resend(requests):
                return self._retry(self._runs.resend(requests, self._options.patience_s))
        if len(self._baseline.usual.steps) > 1:
            return MoveResult(miss="straybit can only repeat a complete HTTP/1 request")
        if not self._baseline.is_repeatable:
            return MoveResult(miss="the test generates its data (let it use $STRAYBIT_ID instead)")
        return self._retry(self._runs.run(order_id=self._disrupted_id))

    def _retry(self, run: Observation) -> MoveResult:
        assert self._disrupted is not None
        record = self._add(run, retry_of=self._disrupted.record).record
        if not record.steps:
            return MoveResult(miss="its service cannot be reached from this machine")
        return MoveResult(run=record)


def _is_planned(call: CallSite, planned: PlannedFault) -> bool:
    """Return False for a call of another function, which a timer has put in its place."""
    return not call.operation.looks_like_read or call.statement == planned.statement


def _has_short_retry(hit: CallSite, usual: Sequence[CallSite], sites: Sequence[CallSite]) -> bool:
    def sizes(calls: Sequence[CallSite]) -> list[int]:
        return [sum(map(body_size, call.requests)) for call in calls]

    answered = [site for site in sites_with(hit.key, sites) if site.replies]
    return any(size < SHORT_SHARE * min(sizes(usual)) for size in sizes(answered))
