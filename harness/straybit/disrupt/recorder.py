"""Write a run of `straybit disrupt` to its journal as it goes.

Each disruption with a clear verdict becomes a trial, and each finding a failed expectation.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from straybit.application.folder import begin_journal
from straybit.capture.unread import Unread
from straybit.disrupt.files import DETAIL_OF
from straybit.disrupt.judge import FaultResult
from straybit.disrupt.model import PlannedFault
from straybit.disrupt.options import DisruptOptions
from straybit.disrupt.results import (
    DisruptedCall,
    Disruption,
    DisruptReport,
    OrderVerdict,
    describe_plan,
)
from straybit.disrupt.text import describe_call
from straybit.journal.file import Journal
from straybit.journal.records import Detail, Error, Expectation, RunEnded, Trial, TrialPhases
from straybit.outcome import Outcome

ENDED_EARLY = "the run ended early"
OUT_OF_TIME = "the time limit was reached"
NOT_CHOSEN = "--only or --repeat left it out"

_OUTCOMES = {
    OrderVerdict.SURVIVED: Outcome.MASKED,
    OrderVerdict.FAILED: Outcome.DETECTED,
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
        known = [] if baseline is None else baseline.findings
        self._known = {(finding.id, finding.verdict) for finding in known}
        self._waiting: list[PlannedFault] = []
        self._has_verdict = False
        begin_journal(
            journal,
            DETAIL_OF,
            options,
            command_line=options.command_line(),
            defended="the application's own retries",
        )

    def begin(
        self,
        plan: Sequence[PlannedFault],
        chosen: Sequence[PlannedFault],
        limits: Sequence[str],
        unread: Sequence[Unread],
    ) -> None:
        """Record the plan. Until it has a result, each fault counts as not tried."""
        self._waiting = list(chosen)
        untried = [self._untried(one, ENDED_EARLY if one in chosen else NOT_CHOSEN) for one in plan]
        self._write_detail(
            budget_s=self._options.budget_s,
            untried=untried,
            limits=list(limits),
            unread=list(unread),
        )

    def leave_out(self, reasons: Mapping[PlannedFault, str]) -> None:
        """Record why these faults of the plan cannot be tried."""
        if reasons:
            untried = [self._untried(planned, reason) for planned, reason in reasons.items()]
            self._write_detail(untried=untried)

    def add(self, result: FaultResult) -> None:
        """Record the result of a fault."""
        self._waiting.remove(result.planned)
        call = self._untried(result.planned, result.reason)
        if result.verdict is None:
            self._write_detail(untried=[call])
            return
        disruption = Disruption(
            **msgspec.structs.asdict(call),
            verdict=result.verdict,
            recovered_s=result.recovered_s,
            timeline=result.timeline,
        )
        self._write_detail(disruption=disruption)
        if result.verdict is not OrderVerdict.UNCLEAR:
            self._has_verdict = True
            self._write_trial(disruption, result)

    def finish(self) -> None:
        """Record that the run has reached its end, or its time limit."""
        untried = [self._untried(planned, OUT_OF_TIME) for planned in self._waiting]
        self._write_detail(untried=untried, finished=not untried)
        if not self._has_verdict:
            self._journal.write(Error(what="No disruption has a clear verdict. See the reasons."))

    def end(self) -> None:
        """Write the final record."""
        self._journal.write(RunEnded())

    def _untried(self, planned: PlannedFault, reason: str) -> DisruptedCall:
        repeat = self._options.command_for(planned.id)
        return msgspec.structs.replace(describe_plan(planned, reason), repeat=repeat)

    def _write_detail(self, **data: object) -> None:
        self._journal.write(Detail(of=DETAIL_OF, data=msgspec.to_builtins(data)))

    def _write_trial(self, disruption: Disruption, result: FaultResult) -> None:
        title = describe_call(disruption)
        why = f"{disruption.verdict}: {disruption.reason}"
        start = self._journal.start
        trial = Trial(
            id=disruption.id,
            outcome=_OUTCOMES.get(disruption.verdict, Outcome.SILENT),
            title=title,
            why=why,
            flips=(disruption.id,),
            receipts=tuple(receipt.relative_to(start) for receipt in result.receipts),
            phases=TrialPhases(recovered_s=disruption.recovered_s),
            budgets={"recovered": self._options.budget_s},
            replay=disruption.repeat,
        )
        self._journal.write(trial)
        if disruption.verdict.is_finding:
            is_known = any((id_, disruption.verdict) in self._known for id_ in result.planned.ids)
            text = f"{title} does no {'new ' if is_known else ''}harm"
            detail = f"{title}: {why}"
            self._journal.write(
                Expectation(text=text, met=is_known, detail=detail, about=(trial.id,))
            )
