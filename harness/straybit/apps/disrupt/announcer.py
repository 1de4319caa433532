"""Print and record each verdict when it is reached, and again whenever it changes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.judge import FaultResult
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.recorder import DisruptRecorder
from straybit.apps.disrupt.results import Disruption, OrderVerdict, describe_plan
from straybit.apps.disrupt.text import describe_call, format_cause, group_by_cause


class VerdictAnnouncer:
    """Reports on the `chosen` faults while the run goes on."""

    def __init__(
        self,
        chosen: Sequence[PlannedFault],
        history: DisruptHistory,
        recorder: DisruptRecorder,
        say: Callable[[str], None],
    ) -> None:
        self._chosen = chosen
        self._history = history
        self._recorder = recorder
        self._say = say
        self._announced: dict[PlannedFault, str] = {}
        self._causes: set[tuple[str, str]] = set()
        self._findings: set[PlannedFault] = set()

    def update(self, result: FaultResult) -> None:
        """Report a result, unless it is unchanged. A finding also rewrites the reports."""
        planned = result.planned
        if not self._announce(planned, _verdict_so_far(result)):
            return
        disruption = self._recorder.add(result, self._history)
        if disruption is not None and disruption.is_finding:
            self._findings.add(planned)
            self._explain(disruption)
        if planned in self._findings:
            self._recorder.write_reports()

    def conclude(self, final: Mapping[PlannedFault, Disruption]) -> None:
        """Announce the final verdicts that differ from the last ones printed."""
        for planned, disruption in final.items():
            self._announce(planned, _describe(disruption.verdict))

    def _announce(self, planned: PlannedFault, verdict: str) -> bool:
        earlier = self._announced.get(planned)
        if verdict == earlier:
            return False
        self._announced[planned] = verdict
        number = self._chosen.index(planned) + 1
        call = describe_call(describe_plan(planned))
        news = verdict if earlier is None else f"now {verdict} (was: {earlier})"
        self._say(f"{number} of {len(self._chosen)}, {call}: {news}")
        return True

    def _explain(self, finding: Disruption) -> None:
        (cause,) = group_by_cause([finding])
        if (cause.title, cause.advice) not in self._causes:
            self._causes.add((cause.title, cause.advice))
            for line in format_cause(cause):
                self._say(f"  {line}")


def _verdict_so_far(result: FaultResult) -> str:
    ruling = result.ruling
    if ruling is None:
        return "not applied"
    if result.is_pending and not ruling.verdict.is_finding:
        return "watching for late work"
    verdict = _describe(ruling.verdict)
    return f"{verdict} so far" if result.is_pending or ruling.may_be_noise else verdict


def _describe(verdict: OrderVerdict) -> str:
    return f"{verdict} without harm" if verdict is OrderVerdict.FAILED else verdict
