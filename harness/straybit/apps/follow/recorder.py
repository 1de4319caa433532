"""Write a run of `straybit follow` to its journal as it goes.

Each hop with a verdict becomes a trial. Other hops are listed as not tested.
Recording them as INVALID trials would leave the whole run without a verdict.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from straybit.apps.application.folder import begin_journal
from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.place import PlaceEvidence
from straybit.apps.follow.files import DETAIL_OF
from straybit.apps.follow.history.file import HISTORY_FILE, HistoryWriter
from straybit.apps.follow.hops import OPEN, Hop, HopVerdict, Route
from straybit.apps.follow.model import HopResult
from straybit.apps.follow.options import FollowOptions
from straybit.apps.follow.report.comparison import HopProtection, compare_routes, new_holes
from straybit.apps.follow.report.text import describe_hop, describe_verdict, headline
from straybit.apps.follow.tracer import HopListener
from straybit.journal.file import Journal
from straybit.journal.records import Detail, Detection, Error, Expectation, RunEnded, Trial
from straybit.outcome import Evidence, judge


class BaselineRecorder(HopListener):
    """A listener that writes to the journal and the history, and passes progress to `on_progress`.

    After `end`, `warnings` has what a user should know about the comparison with a baseline.
    """

    def __init__(self, journal: Journal, options: FollowOptions, history: HistoryWriter) -> None:
        self._history = history
        self._journal = journal
        self._options = options
        self._route: Route | None = None
        self.on_progress: Callable[[str], None] = lambda _: None
        self.warnings: list[str] = []
        begin_journal(
            journal,
            DETAIL_OF,
            options,
            command_line=options.command_line(),
            defended="the application's own checks",
        )

    def began(self, value: str, baseline: Baseline) -> None:
        """See Listener."""
        self._history.begin(value, baseline)

    def observed(self, evidence: PlaceEvidence) -> None:
        """See Listener."""
        self._history.add(evidence)

    def progressed(self, line: str) -> None:
        """See Listener."""
        self.on_progress(line)

    def judged(self, hop_id: str, result: HopResult) -> None:
        """See Listener."""
        hop = result.hop
        if hop.verdict is HopVerdict.UNSEEN:
            return
        detections: tuple[Detection, ...] = ()
        if hop.verdict is HopVerdict.NOTICED:
            service, _, complaint = hop.noticed_by.partition(": ")
            detections = (Detection(by=service, service=service, detail=complaint),)
        detected_by = tuple(detection.by for detection in detections)
        # A test failure does not count as a detection: only the test knows the correct value.
        evidence = Evidence(delivered=True, adopted=hop.verdict in OPEN, detected_by=detected_by)
        trial = Trial(
            id=hop_id,
            outcome=judge(evidence),
            title=f"{hop.value} {describe_hop(hop)}",
            why=describe_verdict(hop),
            flips=(hop_id,),
            receipts=tuple(receipt.relative_to(self._journal.start) for receipt in result.receipts),
            detected_by=detected_by,
            detections=detections,
            replay=self._options.command_for_hop(hop.value, hop_id),
        )
        self._journal.write(trial)

    def route_changed(self, route: Route) -> None:
        """See Listener."""
        hops = tuple(map(self._with_command, route.hops))
        route = msgspec.structs.replace(route, hops=hops)
        if route != self._route:
            self._route = route
            self._journal.write(Detail(of=DETAIL_OF, data={"route": msgspec.to_builtins(route)}))

    def end(self, baseline: Route | None) -> None:
        """Write the expectations and errors that decide the exit code, then the final record."""
        if self._route is not None:
            compared = [] if baseline is None else compare_routes(baseline, self._route)
            if baseline is not None and not compared:
                self.warnings.append("The baseline has no protected hop, so it protects nothing.")
            self._conclude(self._route, is_compared=bool(compared))
            for hop, protection in compared:
                self._record_protection(hop, protection)
            for hop in new_holes(baseline, self._route) if baseline and compared else ():
                self.warnings.append(f"There is a new open hop {describe_hop(hop)}.")
        if self._history.is_full:
            self.warnings.append(f"There was too much traffic to store it all in {HISTORY_FILE}.")
        self._journal.write(RunEnded())

    def _conclude(self, route: Route, *, is_compared: bool) -> None:
        if not route.has_verdict:
            was_flipped = any(hop.flips for hop in route.hops)
            if not (is_compared and was_flipped):
                self._journal.write(Error(what=headline(route)))
            return
        # List the holes in `about`, so that they do not fail the run. A baseline reports new ones.
        holes = tuple(hop.id for hop in route.hops if hop.verdict in OPEN)
        answered = Expectation(
            text="at least one hop has a verdict", met=True, detail=headline(route), about=holes
        )
        self._journal.write(answered)

    def _record_protection(self, hop: Hop, protection: HopProtection) -> None:
        assert self._route is not None
        where = describe_hop(hop)
        text = f"damage is still detected {where}"
        was_flipped = any(other.flips for other in self._route.hops)
        if protection is HopProtection.UNTRIED or not was_flipped:
            self._journal.write(Error(what=f"The protected hop {where} was not tried again."))
        elif protection is HopProtection.LOST:
            detail = f"damage is no longer detected {where}"
            self._journal.write(Expectation(text=text, met=False, detail=detail))
        elif protection is HopProtection.UNPROVEN:
            detail = f"Every flip is still refused {where}, but no checksum was found there."
            self.warnings.append(detail)
            self._journal.write(Expectation(text=text, met=True, detail=detail))
        else:
            self._journal.write(Expectation(text=text, met=True))

    def _with_command(self, hop: Hop) -> Hop:
        if not hop.id:  # it is encrypted, or has no proxy
            return hop
        return msgspec.structs.replace(hop, repeat=self._options.command_for_hop(hop.value, hop.id))
