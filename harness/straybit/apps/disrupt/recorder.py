"""Write a run of `straybit disrupt` to its journal as it goes.

A verdict may change while late work comes, so a later record replaces an earlier one.
At the end, each disruption with a clear verdict becomes a trial,
and each new finding a failed expectation.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

import msgspec

from straybit.apps.application.folder import begin_journal
from straybit.apps.disrupt.choice import Choice
from straybit.apps.disrupt.files import DETAIL_OF
from straybit.apps.disrupt.former_tables import tables_unseen_by
from straybit.apps.disrupt.gate import DisruptGate
from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.judge import FaultResult
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.planner import join_names
from straybit.apps.disrupt.results import (
    ENDED_EARLY,
    OUT_OF_TIME,
    PLAN_VERSION,
    DisruptedCall,
    Disruption,
    DisruptReport,
    OrderVerdict,
    describe_plan,
)
from straybit.apps.disrupt.rules.rulings import Ruling, find_noise, judge_history
from straybit.apps.disrupt.text import describe_call
from straybit.apps.disrupt.timeline import timeline_of
from straybit.engine.capture.unread import Unread
from straybit.journal.file import Journal
from straybit.journal.records import Detail, Error, Expectation, RunEnded, Trial, TrialPhases
from straybit.outcome import Outcome
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.receipt import Receipt

_OUTCOMES = {
    OrderVerdict.SURVIVED: Outcome.MASKED,
    OrderVerdict.FAILED: Outcome.DETECTED,
    OrderVerdict.INTERRUPTED: Outcome.DETECTED,
    OrderVerdict.CRASHED: Outcome.CRASH,
    OrderVerdict.SLOW: Outcome.DEGRADED,
    OrderVerdict.STUCK: Outcome.HANG,
}
"""The outcomes in result.json. All other findings are SILENT."""


class DisruptRecorder:
    """Writes the journal. The findings of a `baseline` do not fail the run."""

    def __init__(
        self, journal: Journal, options: DisruptOptions, baseline: DisruptReport | None
    ) -> None:
        self._journal = journal
        self._options = options
        self.baseline = baseline
        self.exclusion_for: Callable[[str, str], str] = lambda _store, _table: ""
        """Returns the option that leaves out a table."""
        self.printed_stores: set[str] = set()
        """The stores that have a `state` command."""
        self.write_reports: Callable[[], object] = lambda: None
        """Makes the run's files from the journal so far."""
        self._choice = Choice()
        self._untried: dict[PlannedFault, str] = {}
        self._receipts: dict[PlannedFault, tuple[Receipt, ...]] = {}
        self._limits: list[str] = []
        begin_journal(
            journal,
            DETAIL_OF,
            options,
            command_line=options.command_line(),
            defended="the application's own retries",
        )

    def begin(
        self,
        choice: Choice,
        limits: Sequence[str],
        unread: Sequence[Unread],
        unread_stores: Iterable[str],
    ) -> None:
        """Record the plan. Until it has a result, each fault counts as not tried."""
        self._choice = choice
        self._limits = list(limits)
        self._write_detail(
            budget_s=self._options.budget_s,
            limits=self._limits,
            unread=list(unread),
            unread_stores=list(unread_stores),
            plan_version=PLAN_VERSION,
            shard=self._options.shard,
        )
        self._write_untried(dict.fromkeys(choice.chosen, ENDED_EARLY) | choice.left_out)

    def add(self, result: FaultResult, history: DisruptHistory) -> Disruption | None:
        """Record what is known about a fault so far, and return that if it was applied."""
        if result.ruling is None:
            self._write_untried({result.planned: result.miss})
            return None
        self._untried.pop(result.planned, None)
        self._receipts[result.planned] = result.receipts
        disruption = self._describe(result.planned, result.ruling, history)
        self._write_detail(disruption=disruption)
        return disruption

    def finish(self) -> None:
        """Record that the run has reached its end, or its time limit."""
        waiting = [planned for planned, reason in self._untried.items() if reason == ENDED_EARLY]
        self._write_untried(dict.fromkeys(waiting, OUT_OF_TIME))
        self._write_detail(finished=not waiting)

    def conclude(
        self, history: DisruptHistory, *, is_complete: bool
    ) -> dict[PlannedFault, Disruption]:
        """Record what decides the exit code, and return the final verdicts."""
        rulings = judge_history(history)
        gate = DisruptGate(self.baseline, self._choice)
        results = {one: self._describe(one, rulings[one.id], history) for one in self._receipts}
        regressions = {one for one, now in results.items() if gate.is_regression(one, now)}
        warnings = {one for one, now in results.items() if gate.is_only_warning(one, now)}
        warnings.update(self._only_in_unseen_tables(regressions, gate, history))
        for planned, disruption in results.items():
            self._write_detail(disruption=disruption)
            if disruption.verdict.is_clear:
                is_regression = planned in regressions and planned not in warnings
                self._write_trial(disruption, self._receipts[planned], is_regression=is_regression)

        limits = [*self._limits, *_describe_uncompared(history)]
        if news := [now for one, now in results.items() if one in warnings]:
            names = join_names(list(map(describe_call, news)))
            version = "0.4" if self.baseline and self.baseline.is_of_0_4 else "0.5"
            advice = f"regenerate the baseline of {version}"
            limits.append(f"Only a warning until you {advice}: {names}.")
        if gate.gone:
            gone = join_names(list(map(describe_call, gate.gone)))
            limits.append(f"In the baseline, but the test no longer causes them: {gone}.")
        self._write_detail(limits=limits)
        if is_complete:
            self._require_answers(gate, results)
        return results

    def _require_answers(
        self, gate: DisruptGate, results: Mapping[PlannedFault, Disruption]
    ) -> None:
        if unanswered := list(gate.unanswered(results, self._untried)):
            what = f"No answer for what did no harm in the baseline: {join_names(unanswered)}."
            self._journal.write(Error(what=what))
        elif not self._choice.chosen:
            self._journal.write(Expectation(text="this shard has no disruption to try", met=True))
        elif not any(disruption.verdict.is_clear for disruption in results.values()):
            self._journal.write(Error(what="No disruption has a clear verdict. See the reasons."))

    def end(self) -> None:
        """Write the final record."""
        self._journal.write(RunEnded())

    def _only_in_unseen_tables(
        self, regressions: Iterable[PlannedFault], gate: DisruptGate, history: DisruptHistory
    ) -> Iterator[PlannedFault]:
        """Yield the regressions that disappear without the tables that the baseline has not seen.

        The trials are judged again, because a finding in such a table may hide another one.
        """
        unseen = tables_unseen_by(self.baseline, history, self.printed_stores)
        if not unseen:
            return
        rulings = judge_history(history, ignored=unseen)
        for planned in regressions:
            comparable = self._describe(planned, rulings[planned.id], history)
            if not gate.is_regression(planned, comparable):
                yield planned

    def _describe(
        self, planned: PlannedFault, ruling: Ruling, history: DisruptHistory
    ) -> Disruption:
        trial = next(trial for trial in history.trials if trial.id == planned.id)
        service = "the client" if trial.caller == TEST else trial.caller
        exclusions = (
            self.exclusion_for(one.store, one.table) for one in ruling.tables if one.table
        )
        return Disruption(
            **msgspec.structs.asdict(self._call(planned, ruling.reason)),
            verdict=ruling.verdict,
            is_finding=ruling.verdict.is_finding,
            step=ruling.step,
            rule=ruling.rule.name,
            evidence=ruling.evidence,
            advice=ruling.rule.advice.format(service=service),
            exclude=" ".join(exclusions),
            retry=ruling.retry,
            is_reproduced=ruling.is_reproduced,
            stands_for=self._choice.describe_class(planned),
            recovered_s=ruling.recovered_s,
            timeline=timeline_of(trial),
        )

    def _call(self, planned: PlannedFault, reason: str) -> DisruptedCall:
        stand_in = self._choice.stand_ins.get(planned)
        return msgspec.structs.replace(
            describe_plan(planned, reason),
            repeat=self._options.command_for(planned.id),
            stand_in="" if stand_in is None else stand_in.planned.id,
        )

    def _write_untried(self, reasons: Mapping[PlannedFault, str]) -> None:
        self._untried |= reasons
        self._write_detail(untried=[self._call(one, reason) for one, reason in reasons.items()])

    def _write_detail(self, **data: object) -> None:
        self._journal.write(Detail(of=DETAIL_OF, data=msgspec.to_builtins(data)))

    def _write_trial(
        self, disruption: Disruption, receipts: Sequence[Receipt], *, is_regression: bool
    ) -> None:
        title = describe_call(disruption)
        why = f"{disruption.verdict}: {disruption.reason}"
        start = self._journal.start
        trial = Trial(
            id=disruption.id,
            outcome=_OUTCOMES.get(disruption.verdict, Outcome.SILENT),
            title=title,
            why=why,
            flips=(disruption.id,),
            receipts=tuple(receipt.relative_to(start) for receipt in receipts),
            phases=TrialPhases(recovered_s=disruption.recovered_s),
            budgets={"recovered": self._options.budget_s},
            replay=disruption.repeat,
        )
        self._journal.write(trial)
        if disruption.is_finding or is_regression:
            is_known = not is_regression
            text = f"{title} does no {'new ' if is_known else ''}harm"
            detail = f"{title}: {why}"
            self._journal.write(
                Expectation(text=text, met=is_known, detail=detail, about=(trial.id,))
            )


def _describe_uncompared(history: DisruptHistory) -> Iterator[str]:
    later = find_noise(history)
    shared = later.usual.idle.columns & later.usual.own_tables
    if noise := sorted(map(str, (later.usual.noise - shared) | later.unsteady)):
        yield f"Not compared, because runs without a fault differ in them: {join_names(noise)}."
    if tables := sorted(map(str, shared)):
        yield f"Only the rows with the test's own data were compared in: {join_names(tables)}."
    if queues := sorted(map(str, history.bookkeeping)):
        yield f"Not compared, because they belong to a job queue: {join_names(queues)}."
    for advice in history.unread.values():
        yield f"Not compared: {advice}."
