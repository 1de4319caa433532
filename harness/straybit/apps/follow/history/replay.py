"""Judge a stored history with today's rules, without the application.

All stored runs are read in their order, because each one shows what the earlier ones left behind.
If a rule now needs a run that was never made, its hop has no verdict.
"""

from __future__ import annotations

from collections import defaultdict, deque
from pathlib import Path

import msgspec

from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.memory import RunMemory
from straybit.apps.follow.evidence.place import PlaceEvidence
from straybit.apps.follow.history.file import read_history
from straybit.apps.follow.history.records import PlaceAddress, StoredPlace
from straybit.apps.follow.hops import Route
from straybit.apps.follow.model import Action, HopResult, Step
from straybit.apps.follow.planner import HopPlanner
from straybit.apps.follow.route.places import Place
from straybit.apps.follow.rules.hop import HopTally

NOT_STORED = "the history has no runs for it"


def judge_history(path: Path | str) -> Route:
    """Return the route that a history.ndjson.gz shows. Raises ValueError and OSError."""
    head, stored_places = read_history(Path(path))
    value, baseline = head.value.restore(), head.restore()
    unjudged: dict[PlaceAddress, deque[StoredPlace]] = defaultdict(deque)
    for stored in stored_places:
        unjudged[stored.address].append(stored)

    planner = HopPlanner(value, baseline, lookalikes=head.lookalikes)
    memory = RunMemory(baseline, value)
    results: list[HopResult] = []
    for probe in planner(results):
        tally = HopTally(probe.fault, baseline)
        for place in tally.places:
            if copies := unjudged[PlaceAddress.of(place)]:
                evidence = PlaceEvidence(place, probe.fault.route, memory)
                _add_runs(evidence, copies.popleft(), baseline)
                tally.add(evidence)
            else:
                tally.add_untried(place, NOT_STORED)
        results.append(tally.result())

    # Masking may have hidden the value in a place that was tried.
    has_all_places = not any(unjudged.values())
    return planner.route(results, NOT_STORED, is_final=has_all_places)


def _add_runs(evidence: PlaceEvidence, stored: StoredPlace, baseline: Baseline) -> None:
    evidence.is_exhausted = stored.is_exhausted
    for record in stored.steps:
        place = evidence.place
        if record.action is Action.WITNESS:
            place = _moved_to(record.address, place, baseline)
        step = Step(place=place, route=evidence.route, action=record.action, became=record.became)
        evidence.add(step, record.run.restore())


def _moved_to(address: PlaceAddress, place: Place, baseline: Baseline) -> Place:
    for message in baseline.messages:
        if address.is_in(message):
            return msgspec.structs.replace(place, sent=message, path=address.path)
    raise TraceError(f"The history lacks the message with {address.path}. Record it again.")
