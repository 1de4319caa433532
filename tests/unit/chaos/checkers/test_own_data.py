"""What the user's own data adds to the verdict on a trial."""

import pytest

from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.own_data import DatasetChange, OwnDataCheck
from straybit.chaos.history.records import MachineLoad
from straybit.chaos.history.survey import Dataset
from straybit.lost_time import LostTime
from straybit.outcome import Outcome

from ..histories import REVERTED, outage_history


@pytest.mark.parametrize(("budgets", "outcome"), [(1.5, Outcome.INVALID), (2.5, Outcome.DEGRADED)])
def test_load_excuses_unreadable_data_only_for_the_time_that_it_took(budgets, outcome):
    """Here, other programs take half of the time, and the probes pass at once."""
    load = MachineLoad(excuse="the machine was busy", losses=(LostTime(0.0, 100.0, 0.5),))
    history = outage_history(load=load, workloads=(StoreLayout(name="db"),))
    change = DatasetChange(dataset=Dataset("topic", "orders"), errors={"a": "it has no leader"})
    read_at = REVERTED + budgets * history.budgets["recovered"]
    history.own_data = (OwnDataCheck(store="db", item="row", changes=(change,), read_at=read_at),)

    assert judge_history(history).outcome is outcome
