"""What the user's own data adds to the verdict on a trial."""

import pytest

from straybit.chaos.checkers.culprits import stores_behind
from straybit.chaos.checkers.data.own import OwnDataFindings
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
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


def findings_with(*changes):
    """The harm is in the second of two stores."""
    stores = [StoreLayout(name="cache", readers=("c",)), StoreLayout(name="db", readers=("a",))]
    history = outage_history(workloads=stores)
    history.own_data = (
        OwnDataCheck(store="cache", item="key", read_at=30.0),
        OwnDataCheck(store="db", item="row", changes=changes, has_restarted=True, read_at=20.0),
    )
    return OwnDataFindings(history)


def test_harm_in_many_tables_is_counted_and_is_never_contained():
    """Only the read of the harmed store shows for how long the recovery was incomplete."""
    tables = [Dataset("table", f"table_{number}") for number in range(7)]
    findings = findings_with(*(DatasetChange(dataset=one, corrupt=1, sampled=1) for one in tables))
    assert findings.harm[5:] == ["there is harm in 2 more"]
    assert findings.describe_escapes() == findings.harm
    assert findings.read_times() == [20.0]


def test_an_unreadable_table_is_blamed_on_its_store():
    """The other store has recovered."""
    change = DatasetChange(dataset=Dataset("table", "orders"), errors={"a": "invalid page"})
    findings = TrialFindings(findings_with(change).history)
    assert stores_behind(findings, [Risk.NO_RECOVERY]) == ["db"]
