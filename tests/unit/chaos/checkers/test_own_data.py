"""What the user's own data adds to the verdict on a trial."""

import pytest

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause
from straybit.chaos.checkers.culprits import stores_behind
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.data.own import OwnDataFindings
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.errors import TrialFailed
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.own_data import (
    ApplicationActivity,
    DatasetChange,
    FileCheck,
    OwnDataCheck,
    Place,
    Wipe,
)
from straybit.chaos.history.records import MachineLoad
from straybit.chaos.history.survey import Dataset, StoreSurvey
from straybit.chaos.trial.outcome_expectations import check_recovered
from straybit.lost_time import LostTime
from straybit.outcome import Outcome
from straybit.targets.compose.evidence.own_data_advice import OwnDataAdvice

from ..histories import REVERTED, outage_history, outage_period, probe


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


def test_a_failure_names_an_unreadable_table_beside_lost_rows():
    """Otherwise, it would not say why the store has not recovered."""
    loss = DatasetChange(dataset=Dataset("table", "notes"), corrupt=1, sampled=1)
    unreadable = DatasetChange(dataset=Dataset("table", "search"), errors={"a": "it has crashed"})
    findings = TrialFindings(findings_with(loss, unreadable).history)
    with pytest.raises(TrialFailed, match="table search cannot be read on a: it has crashed"):
        check_recovered(findings, 10.0, system=None)


@pytest.mark.parametrize(("kind", "is_cause"), [("Reboot", True), ("Restart", False)])
def test_only_a_crash_explains_a_fragile_table(kind, is_cause):
    """A clean stop must not damage it."""
    table = Dataset("table", "search", fragility="has no log")
    history = findings_with(DatasetChange(dataset=table, errors={"a": "it has crashed"})).history
    history.faults = [outage_period(kind=kind)]
    history.probes = [probe(0.0, 0.5)]
    survey = StoreSurvey(name="db", nodes={})
    advice = OwnDataAdvice(TrialFindings(history), survey, [Risk.NO_RECOVERY])
    assert advice.explains(Risk.NO_RECOVERY) == is_cause


STARTED = ApplicationActivity(started=("web",))
BLIND = ApplicationActivity(started=("web",), why_unread="it cannot read TLS")
DROP = Wipe("web", "DROP TABLE notes")


@pytest.mark.parametrize(
    ("facts", "application", "verdict"),
    [
        ({"wipe": DROP, "is_explained": True}, STARTED, "harm"),
        ({"wipe": DROP, "is_explained": True, "size_after": 5}, STARTED, "doubt"),
        ({"only_grew": True, "size_after": 5}, BLIND, "harm"),
        ({"discarded_with": Place.LAYER, "same_values": 5, "missing": 0}, BLIND, "harm"),
        ({"wipe": DROP, "is_explained": True, "same_values": 1, "size_after": 1}, STARTED, "harm"),
        ({"is_explained": True}, STARTED, None),
        ({}, STARTED, "harm"),
        ({"other_writer": "a consumer"}, BLIND, None),
        ({}, BLIND, "harm"),
        ({"is_counted": True}, BLIND, "harm"),
        ({"is_counted": True}, ApplicationActivity(why_unread="TLS"), None),
        ({"is_counted": True, "same_values": 1}, BLIND, None),
        ({"is_counted": False, "same_values": 1}, BLIND, "harm"),
        ({"was_replaced": True, "is_explained": True}, BLIND, "harm"),
        ({"was_replaced": True, "is_explained": True, "is_routine": True}, BLIND, None),
        ({"was_replaced": True, "is_explained": True}, ApplicationActivity(), None),
    ],
)
def test_rows_that_are_missing_beside_an_application(facts, application, verdict):
    """All five are gone, unless the facts say otherwise."""
    loss = {"size": 5, "sampled": 5, "missing": 5, "shrunk_by": 5, "size_after": 0}
    change = DatasetChange(dataset=Dataset("table", "notes"), **loss | facts)
    check = OwnDataCheck(
        store="db", item="row", changes=(change,), has_restarted=True, application=application
    )
    harms = judge_own_data(check, outage_history())
    assert next(("doubt" if harm.excuse else "harm" for harm in harms), None) == verdict


@pytest.mark.parametrize(("is_sample", "is_incomplete"), [(True, False), (False, True)])
def test_what_was_not_compared_whole_is_named(is_sample, is_incomplete):
    """A result with such a sentence is only partly checked."""
    history = outage_history(probes=[probe(0, 1)], workloads=[StoreLayout(name="db")])
    change = DatasetChange(dataset=Dataset("table", "notes"), is_sample=is_sample)
    check = OwnDataCheck(store="db", item="row", changes=(change,), is_incomplete=is_incomplete)
    history.own_data = (check,)
    (sentence,) = record_data(history, zero=0).own_unread
    assert sentence.startswith("straybit compared only ")


@pytest.mark.parametrize(
    ("files", "is_empty"),
    [
        (FileCheck(at_rest=9), True),
        (FileCheck(at_rest=9, in_mounts=1), False),
        (FileCheck(why_unread="web is not running"), False),
    ],
)
def test_an_application_without_rows_and_mounted_files_has_no_data(files, is_empty):
    """A layer always has some files."""
    history = outage_history()
    history.own_data = (OwnDataCheck(store="web", item="file", service="web", files=files),)
    assert record_data(history, zero=0).has_no_data == is_empty


@pytest.mark.parametrize(("writer", "is_empty"), [("visitor", False), ("db", True)])
def test_an_application_whose_only_file_is_edited_has_data(writer, is_empty):
    """Without writes through the application, such a file may be a log."""
    history = outage_history()
    files = FileCheck(changing_in_mounts=1)
    history.own_data = (OwnDataCheck(store="web", item="file", service="web", files=files),)
    history.workloads = (StoreLayout(name="notes", writers=(writer,)),)
    assert record_data(history, zero=0).has_no_data == is_empty


@pytest.mark.parametrize("problems", [(), ("web is down",)])
def test_unread_files_are_a_gap_unless_their_service_is_down(problems):
    """Otherwise, a note is enough."""
    history = outage_history(probes=[probe(0, 1, *problems)])
    files = FileCheck(why_unread="they cannot be listed")
    history.own_data = (OwnDataCheck(store="web", item="file", service="web", files=files),)
    check = record_data(history, zero=0)
    sentence = "straybit could not check the files of web (they cannot be listed)"
    note = f"in a trial that did not fully recover, {sentence}"
    assert (note in check.own_doubts) == bool(problems)
    assert (sentence in check.own_unread) != bool(problems)


@pytest.mark.parametrize("has_left_data", [False, True])
def test_the_first_migration_of_an_empty_store_is_not_blamed(has_left_data):
    """It may drop each table before it creates that."""
    kind = CauseKind.DATA_LEFT_BEHIND if has_left_data else CauseKind.SIGNAL_NOT_HANDLED
    diagnosis = Cause(kind=kind, services=("a",), evidence="")
    history = outage_history(
        faults=[outage_period(diagnosis=diagnosis)],
        workloads=[StoreLayout(name="db", readers=("a",))],
    )
    loss = {"size": 5, "sampled": 5, "missing": 5, "size_after": 0}
    change = DatasetChange(dataset=Dataset("table", "notes"), wipe=DROP, **loss)
    check = OwnDataCheck(store="db", item="row", changes=(change,), application=STARTED)
    (harm,) = judge_own_data(check, history)
    assert not harm.excuse
    assert harm.wipe == (None if has_left_data else DROP)
