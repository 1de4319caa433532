"""Name the causes of harm in one known store, as far as its settings show them. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from straybit.backends.containers.containers import service_of
from straybit.causes import stores
from straybit.causes.records import Advice, Cause
from straybit.causes.wording import in_store, quote_risks
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.leaders import Handover
from straybit.chaos.history.survey import StoreSurvey
from straybit.stores.facts import KnownStore, Weakness
from straybit.stores.roles import has_process
from straybit.stores.weaknesses import Assessment, Presence, assess

_OF_TWO_LEADERS = (Risk.LOST_WRITES, Risk.NO_RECOVERY)
_OF_A_LOSS = (Risk.LOST_WRITES, Risk.LOST_OLD_DATA)
_OF_AN_EXIT = (Risk.CRASH, Risk.NO_RECOVERY)


@dataclass(frozen=True, kw_only=True)
class StoreCase:
    """Finds the likely causes of harm in one store, from its settings and the faults that hit it.

    `name` tells the store from the others of a description. `handovers` are its changes of leader,
    or None if they are not known.
    """

    store: KnownStore
    faults: Collection[str]
    services: Sequence[str] = ()
    command_lines: Sequence[str] = ()
    survey: StoreSurvey | None = None
    handovers: Sequence[Handover] | None = None
    dead: Sequence[str] = ()
    """The nodes that have exited for good. The failure quotes the log of the first."""
    rejecting: Sequence[str] = ()
    """The dead nodes that a restart policy keeps starting on damaged files."""
    has_refused_rot: bool = False
    """Whether a node has noticed bit rot, and has returned none of the damaged data."""
    name: str = ""

    def explain(self, risks: Sequence[Risk]) -> list[Advice]:
        """Return the causes of harm in a store: the confirmed ones, or else the possible ones."""
        if self.has_refused_rot and self._is_alone and set(risks) <= set(_OF_AN_EXIT):
            return [stores.only_copy_damaged(self.services, self.store.name)]
        assessments = [assess(one, self.survey) for one in self.store.weaknesses if self._fits(one)]
        causes, left = self._find_causes(risks, assessments)
        remarks = list(self._explain_unknown(left, assessments)) if left else []
        if self.store.may_be_cache and self.survey and set(risks).intersection(_OF_A_LOSS):
            name = self.survey.name
            if_cache = f"If {name} is only a cache, add `cache: true` to stores.{name} instead."
            if causes:
                causes[-1] = replace(causes[-1], alternatives=(if_cache,))
            else:
                remarks.append(if_cache)
        return [*causes, *remarks]

    def _find_causes(
        self, risks: Sequence[Risk], assessments: Sequence[Assessment]
    ) -> tuple[list[Cause], list[Risk]]:
        """Return likely causes of a trial's harm in a store, and the kinds of harm without one."""
        causes = []
        left = list(risks)
        rivals = [one for one in self.handovers or () if one.overlap_s is not None]
        if rivals and set(_OF_TWO_LEADERS).intersection(left):
            causes.append(self._explain_rivals(rivals[0], assessments))
            left = [risk for risk in left if risk not in _OF_TWO_LEADERS]
        for presence in (Presence.SHOWN, Presence.POSSIBLE):
            for one in _select(assessments, presence, left):
                causes.append(self._explain_weakness(one))
                explained = (one.weakness.risk, *one.weakness.also)
                left = [risk for risk in left if risk not in explained]
        if self.dead and (of_exit := [risk for risk in left if risk in _OF_AN_EXIT]):
            node = self.dead[0]
            rejects = node in self.rejecting
            causes.append(
                stores.node_exited(service_of(node), node, of_exit, rejects_files=rejects)
            )
            left = [risk for risk in left if risk not in of_exit]
        return causes, left

    @property
    def _is_alone(self) -> bool:
        return self.survey is not None and len(self.survey.nodes) == 1

    def _fits(self, weakness: Weakness) -> bool:
        if weakness.needs_failover and self.handovers is not None and not self.handovers:
            return False
        is_hit = not set(weakness.faults).isdisjoint(self.faults)
        return is_hit and has_process(weakness.process, self.command_lines)

    def _explain_rivals(self, rivals: Handover, assessments: Sequence[Assessment]) -> Cause:
        of_failover = (one for one in assessments if one.weakness.needs_failover)
        shown = _select(of_failover, Presence.SHOWN, _OF_TWO_LEADERS)
        return stores.two_leaders(
            self.services,
            old=rivals.old,
            new=rivals.new,
            overlap_s=rivals.overlap_s or 0,
            flaw=self._as_flaw(shown[0], shown[0].weakness.cause) if shown else None,
        )

    def _explain_weakness(self, assessment: Assessment) -> Cause:
        weakness = assessment.weakness
        sentences = [weakness.cause, "" if self._is_alone else weakness.in_cluster]
        flaw = self._as_flaw(assessment, " ".join(filter(None, sentences)))
        if assessment.presence is Presence.SHOWN:
            return stores.shown_weakness(self.services, flaw)
        return stores.possible_weakness(self.services, flaw)

    def _as_flaw(self, assessment: Assessment, text: str) -> stores.KnownFlaw:
        weakness = assessment.weakness
        return stores.KnownFlaw(
            subject=weakness.subject,
            text=text,
            settings=assessment.evidence,
            manual=weakness.manual,
            remedy=weakness.remedy_for(self.services),
        )

    def _explain_unknown(
        self, risks: list[Risk], assessments: Sequence[Assessment]
    ) -> Iterator[str]:
        yield f"Cause of {quote_risks(risks)}{in_store(self.name)}: unknown. {stores.UNDOCUMENTED}"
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


def _select(
    assessments: Iterable[Assessment], presence: Presence, risks: Collection[Risk]
) -> list[Assessment]:
    """Select the known weaknesses of a store that explain any of the given kinds of harm.

    `presence` chooses between the confirmed weaknesses and those that are only possible. A kind of
    harm that an earlier weakness also explains needs no cause of its own.
    """
    selected: list[Assessment] = []
    for one in assessments:
        is_explained = any(one.weakness.risk in earlier.weakness.also for earlier in selected)
        if one.presence is presence and one.weakness.risk in risks and not is_explained:
            selected.append(one)
    return selected
