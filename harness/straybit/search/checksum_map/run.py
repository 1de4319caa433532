"""One whole check of a compose file, from the start of the cluster to the journal's last row."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import msgspec

from straybit.engine.experiment.allowance import TimeAllowance
from straybit.engine.experiment.loop import ExperimentLimits, run_experiment
from straybit.engine.experiment.model import Attempts, Probe
from straybit.engine.experiment.progress import RunProgress
from straybit.journal.file import Journal
from straybit.journal.records import Detail, Error, Expectation
from straybit.search.checksum_map.driver import RoundDriver
from straybit.search.checksum_map.gate import (
    conclude,
    describe_unseen,
    read_baseline,
    update_baseline,
)
from straybit.search.checksum_map.judge import judge_round
from straybit.search.checksum_map.model import Round, RoundObservation, RoundResult
from straybit.search.checksum_map.notebook import MAX_PLACES, Notebook
from straybit.search.checksum_map.outline import outline_of
from straybit.search.checksum_map.places import name_of
from straybit.search.checksum_map.planner import RoundPlanner
from straybit.search.checksum_map.report import DETAIL_OF, ProtectionMap, as_table
from straybit.search.checksum_map.supply import HOW_TO_RENEW, ClusterSupply, SpoiledClusterError
from straybit.search.checksum_map.verdicts import PlaceRow, PlaceVerdict, make_row


@dataclass(frozen=True, kw_only=True)
class MapSettings:
    """The options of `straybit check FILE`. `only` is that of `--repeat`."""

    file: str
    only: str | None = None
    time_s: float | None = None
    seed: int = 0
    is_control: bool = False
    baseline_file: Path | None = None


class MapRun:
    """Raises ValueError, OSError, TargetError and BackendError for input that cannot work."""

    _notebook: Notebook
    _planner: RoundPlanner

    def __init__(self, settings: MapSettings, progress: RunProgress) -> None:
        self._settings = settings
        self._progress = progress
        self._allowance = TimeAllowance(settings.time_s)
        self._baseline = read_baseline(settings.baseline_file) if settings.baseline_file else {}
        self._supply = ClusterSupply(settings.file)
        self._why_stopped = "the run ended early"
        self._doubts: list[str] = []

    def run(self, journal: Journal) -> None:
        """Map the cluster. The journal gets all rows so far, however the run ends."""
        journal.write(Detail(of=DETAIL_OF, data={}))
        with closing(self._supply):
            with self._allowance.preparing():
                self._start()
            try:
                self._run_rounds()
            finally:
                self._conclude(journal)
                self._progress.show("Cleaning up")

    def _start(self) -> None:
        supply = self._supply
        settings = self._settings
        self._progress.show("Waiting for the cluster")
        supply.start()
        outline = outline_of(supply.system, supply.roles, can_renew=supply.can_renew)
        if earlier_damage := supply.system.tainted_baseline:
            self._doubts.append(earlier_damage)
        self._notebook = Notebook(outline, is_pristine=not earlier_damage)
        self._planner = RoundPlanner(
            self._notebook,
            only=settings.only or "*",
            seed=settings.seed,
            is_control=settings.is_control,
        )
        actions = "closes their connections"
        if outline.restarts:
            actions += f", and kills {', '.join(event.node for event in outline.restarts)}"
        roles = ", ".join(outline.nodes)
        self._progress.say(f"This damages the messages and files of {roles}, {actions}.")
        self._progress.say(supply.describe_damage())

    def _run_rounds(self) -> None:
        try:
            run_experiment(
                RoundDriver(self._supply),
                self._plan,
                self._judge,
                limits=ExperimentLimits(time_s=self._allowance.left_s()),
            )
        except SpoiledClusterError as error:
            self._why_stopped = str(error)
            if not self._supply.is_own:
                self._doubts.append(f"{error}. {HOW_TO_RENEW}")
        else:
            self._why_stopped = self._why_stopped and "the time was over"

    def _plan(self, _: Sequence[None]) -> Iterator[Probe[Round]]:
        for round in self._planner.rounds(is_time_limited=self._settings.time_s is not None):
            self._progress.show(self._describe(round))
            yield Probe(self._settings.file, round)
        self._why_stopped = ""

    def _judge(self, probe: Probe[Round]) -> Attempts[Round, RoundObservation, None]:
        """Put the result into the notebook, so that the loop does not keep all messages."""
        observation = yield probe
        usual = self._notebook.usual_during(probe.fault.event)
        self._record(judge_round(probe.fault, observation, usual))

    def _record(self, result: RoundResult) -> None:
        self._notebook.add(result)
        proofs = {one.shot.place: one.proof for one in reversed(result.attempts) if one.proof}
        for place, proof in proofs.items():
            self._progress.say(f"unprotected: {name_of(place)}: {proof}")

    def _describe(self, round: Round) -> str:
        event = f" ({round.event.event} {round.event.node}".rstrip() + ")" if round.event else ""
        names = list(dict.fromkeys(name_of(shot.place) for shot in round.shots))
        if not names:
            return f"Looking for messages and files{event}"
        places = self._planner.selected()
        finished = sum(notes.is_finished for notes in places)
        others = f" and {len(names) - 1} more" if names[1:] else ""
        return f"{finished} of {len(places)} places done; trying {names[0]}{others}{event}"

    # -- the end -----------------------------------------------------------------------------------

    def _conclude(self, journal: Journal) -> None:
        rows = [
            make_row(notes, self._notebook, file=self._settings.file, why_stopped=self._why_stopped)
            for notes in self._planner.selected()
        ]
        rows.sort(key=lambda row: row.name)
        nodes = {role: tuple(names) for role, names in self._notebook.outline.nodes.items()}
        left_out = (*self._left_out(), *describe_unseen(rows, self._baseline or {}))
        protection_map = ProtectionMap(nodes=nodes, rows=tuple(rows), left_out=left_out)
        journal.write(Detail(of=DETAIL_OF, data=msgspec.to_builtins(protection_map)))
        journal.write(as_table(rows))
        for record in self._judge_gate(rows):
            journal.write(record)

    def _left_out(self) -> Iterator[str]:
        yield from self._notebook.outline.left_out
        for event, harm in self._notebook.harmful_events.items():
            yield f"{event!r} was not used, because it does harm without any flip: {harm}."
        if self._settings.is_control:
            yield "This was a control run: no bit was changed."

    def _judge_gate(self, rows: Sequence[PlaceRow]) -> list[Expectation | Error]:
        settings = self._settings
        doubts = list(self._doubts)
        if self._why_stopped:
            doubts.append(f"{self._why_stopped}, so there may be more places")
        for harm in self._notebook.unexplained_harm()[:1]:
            doubts.append(f"some flip did harm, and it is not known which: {harm}")
        if self._notebook.has_overflowed:
            doubts.append(f"there are more than {MAX_PLACES} places, and the others were left out")
        if settings.only and not rows:
            names = "; ".join(sorted(map(name_of, self._notebook.places))) or "none"
            doubts.append(f"no place matches {settings.only!r}. These were seen: {names}")

        baseline = self._baseline
        if baseline is None:  # the first run accepts what it finds
            tried = [row for row in rows if row.verdict is not PlaceVerdict.NOT_TRIED]
            baseline = {row.name: row.verdict for row in tried}
        records = [*(Error(what=doubt) for doubt in doubts), *conclude(rows, baseline)]
        has_passed = all(isinstance(record, Expectation) and record.met for record in records)
        path = settings.baseline_file
        if has_passed and path and update_baseline(path, self._baseline or {}, rows):
            self._progress.say(f"Wrote the baseline {path}. Commit it.")
        return records
