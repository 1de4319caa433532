"""Name the causes of some harm in one known store, as far as its survey shows them. No I/O."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.leaders import Handover
from straybit.chaos.durations import format_duration
from straybit.chaos.history.advice import AsideLine, CauseLine, RemedyLine, possible_cause
from straybit.chaos.history.survey import StoreSurvey
from straybit.stores.facts import KnownStore, Weakness
from straybit.stores.roles import has_process
from straybit.stores.weaknesses import Assessment, Presence, assess

_UNDOCUMENTED = "Documented behaviour: no, as far as straybit knows."
_OF_TWO_LEADERS = (Risk.LOST_WRITES, Risk.NO_RECOVERY)
_OF_A_LOSS = (Risk.LOST_WRITES, Risk.LOST_OLD_DATA)
_OF_AN_EXIT = (Risk.CRASH, Risk.NO_RECOVERY)


@dataclass(frozen=True, kw_only=True)
class StoreCase:
    """What is known about a store that some `faults` have hit.

    `where` tells it from the others of a description. `handovers` is None if they are not known.
    """

    store: KnownStore
    faults: Collection[str]
    command_lines: Sequence[str] = ()
    survey: StoreSurvey | None = None
    handovers: Sequence[Handover] | None = None
    dead: Sequence[str] = ()
    """The nodes that have exited for good. The failure quotes the log of the first."""
    rejecting: Sequence[str] = ()
    """The dead nodes that a restart policy keeps starting on damaged files."""
    has_refused_rot: bool = False
    """Whether a node has noticed bit rot, and has returned none of it."""
    where: str = ""

    def explain(self, risks: Sequence[Risk]) -> Iterator[str]:
        """Yield the causes that are shown, and only for the other risks those that are possible."""
        assessments = [assess(one, self.survey) for one in self.store.weaknesses if self._fits(one)]
        left = list(risks)
        if self.has_refused_rot and self._is_alone and set(left) <= set(_OF_AN_EXIT):
            yield from self._explain_refusal()
            return
        rivals = [one for one in self.handovers or () if one.overlap_s is not None]
        if rivals and set(_OF_TWO_LEADERS).intersection(left):
            yield from self._explain_rivals(rivals[0], assessments)
            left = [risk for risk in left if risk not in _OF_TWO_LEADERS]
        for presence in (Presence.SHOWN, Presence.POSSIBLE):
            for one in _select(assessments, presence, left):
                yield from self._describe(one)
                left = [
                    risk for risk in left if risk not in (one.weakness.risk, *one.weakness.also)
                ]
        if self.dead and (of_exit := [risk for risk in left if risk in _OF_AN_EXIT]):
            fate = "has exited, and nothing restarts it"
            if self.dead[0] in self.rejecting:
                fate = "finds damage in its files at each start, and exits"
            yield CauseLine(
                f"{self.dead[0]} {fate}. See the end of its log.",
                self.where,
                label=f"Cause of {_quote_risks(of_exit)}",
            )
            left = [risk for risk in left if risk not in of_exit]
        if left:
            yield from self._explain_unknown(left, assessments)
        if self.store.may_be_cache and self.survey and set(risks).intersection(_OF_A_LOSS):
            name = self.survey.name
            yield AsideLine(
                f"If {name} is only a cache, add `cache: true` to stores.{name} instead."
            )

    @property
    def _is_alone(self) -> bool:
        return self.survey is not None and len(self.survey.nodes) == 1

    def _explain_refusal(self) -> Iterator[str]:
        yield CauseLine(
            f"{self.store.name} has rightly refused the damaged data, and no other node has it.",
            self.where,
        )
        yield RemedyLine("only a backup helps. Take one regularly, and test it with `backups`.")

    def _fits(self, weakness: Weakness) -> bool:
        if weakness.needs_failover and self.handovers is not None and not self.handovers:
            return False
        is_hit = not set(weakness.faults).isdisjoint(self.faults)
        return is_hit and has_process(weakness.process, self.command_lines)

    def _explain_rivals(self, rivals: Handover, assessments: Sequence[Assessment]) -> Iterator[str]:
        yield CauseLine(
            f"{rivals.old} and {rivals.new} both acknowledged writes as the leader, "
            f"for {format_duration(rivals.overlap_s or 0)}.",
            self.where,
        )
        of_failover = (one for one in assessments if one.weakness.needs_failover)
        if shown := _select(of_failover, Presence.SHOWN, _OF_TWO_LEADERS):
            yield f"{shown[0].evidence}: {shown[0].weakness.cause}"
            yield from _advise(shown[0].weakness)
        else:
            yield RemedyLine("keep the old leader from taking writes once another one leads.")

    def _describe(self, assessment: Assessment) -> Iterator[str]:
        weakness, evidence = assessment.weakness, assessment.evidence
        cause = " ".join(
            filter(None, [weakness.cause, "" if self._is_alone else weakness.in_cluster])
        )
        if assessment.presence is Presence.SHOWN:
            yield CauseLine(f"{evidence}: {cause}", self.where)
        else:
            yield possible_cause(cause, self.where)
            if evidence:
                yield f"{evidence}, so check that first."
        yield from _advise(weakness)

    def _explain_unknown(
        self, risks: list[Risk], assessments: Sequence[Assessment]
    ) -> Iterator[str]:
        yield f"Cause of {_quote_risks(risks)}{self.where}: unknown. {_UNDOCUMENTED}"
        ruled_out = _select(assessments, Presence.RULED_OUT, risks)
        if safe := dict.fromkeys(one.evidence for one in ruled_out):
            yield f"These settings rule out the usual causes: {'; '.join(safe)}."
        has_checked_failover = any(one.weakness.needs_failover for one in ruled_out)
        if self.handovers and Risk.LOST_WRITES in risks and not has_checked_failover:
            handover = self.handovers[0]
            yield (
                f"The lead moved from {handover.old} to {handover.new}. "
                "If the replication is asynchronous, that loses the last writes."
            )
            return
        nodes = self.survey.nodes.values() if self.survey else ()
        versions = " and ".join(sorted({node.version for node in nodes} - {""}))
        software = f"{self.store.name} {versions}".strip()
        yield (
            f"It may be a bug in {software} or in your set-up. "
            "For a report, keep the logs and the command that repeats this test."
        )


def _quote_risks(risks: Iterable[Risk]) -> str:
    return " and ".join(map(json.dumps, risks))


def _select(
    assessments: Iterable[Assessment], presence: Presence, risks: Collection[Risk]
) -> list[Assessment]:
    """A risk that an earlier weakness brings along needs no cause of its own."""
    selected: list[Assessment] = []
    for one in assessments:
        is_explained = any(one.weakness.risk in earlier.weakness.also for earlier in selected)
        if one.presence is presence and one.weakness.risk in risks and not is_explained:
            selected.append(one)
    return selected


def _advise(weakness: Weakness) -> Iterator[str]:
    if weakness.manual:
        yield f"Documented behaviour: yes, see {weakness.manual}"
    else:
        yield _UNDOCUMENTED
    if weakness.remedy:
        yield RemedyLine(weakness.remedy)
    else:
        yield "No setting is known to prevent it."
