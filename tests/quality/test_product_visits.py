"""The visits that were recorded on real products can still be used, and have no password."""

import importlib
from pathlib import Path

import pytest

from straybit.targets.compose.description.visit_file import load_visit, variables_of

FOLDER = Path(__file__).parents[2] / "benchmarks/products"
VISITS = sorted(FOLDER.glob("*/visit-*.yaml"))


@pytest.fixture
def recorder(monkeypatch):
    monkeypatch.syspath_prepend(FOLDER)
    return importlib.import_module("record_visits")


def test_each_visit_can_be_recorded_again(recorder):
    """Its product has the steps for a browser, or the commands, under the same name."""
    kinds = {(name, kind) for name in recorder.PRODUCTS for kind in recorder.list_kinds(name)}
    recorded = {(file.parent.name, file.stem.removeprefix("visit-")) for file in VISITS}
    assert recorded
    assert recorded <= kinds


@pytest.mark.parametrize("file", VISITS, ids=lambda file: f"{file.parent.name}/{file.name}")
def test_a_visit_loads_and_has_no_password(recorder, file):
    """It needs at most the one variable that the measurement sets."""
    assert variables_of(load_visit(file).visit) <= {"VISIT_PASSWORD"}
    assert importlib.import_module("product").PASSWORD not in file.read_text()
