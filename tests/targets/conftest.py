"""Targets and wires of these tests are imported by name, as a user's are, and their trials need not wait long."""

import sys
from pathlib import Path

import pytest

from straybit.target import System
from straybit.trial.budgets import BUDGETS

sys.path.insert(0, str(Path(__file__).parent))


@pytest.fixture
def short_waits(monkeypatch):
    """For servers that do nothing between requests, so that waiting longer would show nothing more."""
    monkeypatch.setattr("straybit.target.QUIET_S", 0.1)
    monkeypatch.setattr("straybit.target.LOOKS", 1)
    monkeypatch.setattr(System, "steady_s", 0.0)
    for budget in ("detected", "recovered"):
        monkeypatch.setitem(BUDGETS, budget, 0.5)
