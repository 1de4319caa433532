"""The golden run: play the plan without its fault, twice, before anything else, and compare the messages."""

from __future__ import annotations

from contextlib import closing

import msgspec

from straybit.backends import BackendError
from straybit.campaign.executors import Lanes
from straybit.campaign.space import Plan
from straybit.campaign.spec import TrialSpec
from straybit.journal.records import Trial
from straybit.outcome import Outcome


def play_golden_runs(plan: Plan, lanes: Lanes, backend: str) -> None:
    """Play the plan's first trial, which is a control, twice.

    Raises BackendError if the run is not steady: its outcome is not MASKED, it loses a request,
    its message is not the recorded one, or, in the simulator, the two runs differ.
    """
    specs = [TrialSpec(id=f"golden-{number}", flips=plan.flips[:1], setup=plan.setup) for number in (1, 2)]
    with closing(lanes.run(backend, specs)) as played:
        runs = [attempts[-1] for attempts in played]
    for run in runs:
        _check(run, "" if plan.setup.target else plan.message.crc)  # a target's messages may vary
    if backend == "sim" and runs[0] != msgspec.structs.replace(runs[1], id=runs[0].id):
        raise BackendError("two golden runs of one seed differ in the simulator: this is a bug in straybit")


def _check(run: Trial, crc: str) -> None:
    if run.outcome is not Outcome.MASKED:
        raise BackendError(f"the golden run is not steady: without a fault it ended {run.outcome}, {run.why}")
    if run.requests_lost:
        raise BackendError(f"the golden run is not steady: without a fault it lost {run.requests_lost} request legs")
    carried = run.receipts[0].crc
    if crc and carried and carried != crc:
        raise BackendError(f"the golden run carried another message ({carried}) than was recorded ({crc})")
