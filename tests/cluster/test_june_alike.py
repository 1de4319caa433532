"""June 2008 has the same writes, damage and outcomes in the simulator and on real services."""

import pytest

from straybit.chaos.trial.budgets import budgets_with
from straybit.search.scenarios import find_scenario
from straybit.search.scenarios.perform import perform
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.defences import parse_defences

pytestmark = [pytest.mark.alone, pytest.mark.proof]

SEED = 4


def ends(backend, defences, folder):
    """Return the outcome, the detectors and the changed byte of every trial of one June."""
    settings = Settings(
        defences=parse_defences(defences),
        backend=backend.name,
        seed=SEED,
        budgets=budgets_with(),
    )
    result = perform(find_scenario("june-2008"), settings, backend, folder, command="straybit run")
    return {t.id: (t.kind, t.outcome, t.detected_by, t.why, changed(t)) for t in result.trials}


def changed(trial):
    """Return the bits that the trial's receipts name, and the new value of the byte."""
    return [(receipt.field_bits, receipt.after) for receipt in trial.receipts]


@pytest.mark.parametrize("defences", ["none", "2008"])
def test_june_ends_alike_in_the_simulator(backend, tmp_path, defences):
    """Each trial has the same changed byte, reply to the client, outcome and detectors."""
    with SimBackend() as sim:
        simulated = ends(sim, defences, tmp_path / "sim")
    assert len(simulated) > 30
    assert ends(backend, defences, tmp_path / "real") == simulated
