"""A test that could not look at something has no verdict, until the user accepts that by name."""

import pytest
from ruamel.yaml import YAML

from straybit.chaos.errors import InvalidTrial
from straybit.chaos.gaps import (
    DefectError,
    Gap,
    find_unread,
    format_acceptance,
    require_no_gaps,
)
from straybit.chaos.history.own_data import DatasetChange, FileCheck, OwnDataCheck
from straybit.chaos.history.survey import Dataset
from straybit.report.console.failure import describe_finding
from straybit.targets.compose.description.description import Description, description_in
from straybit.targets.compose.evidence.start_advice import explain_failed_start

from .histories import outage_history, probe

PROXY = Gap("service:proxy", "proxy is left out.")
DATA = Gap("data", "The copy is empty.")


def test_a_name_accepts_only_its_own_gap():
    """The line in the message keeps what was accepted before."""
    with pytest.raises(InvalidTrial) as invalid:
        require_no_gaps([PROXY, DATA], ["service:proxy"])
    assert "proxy is left out" not in str(invalid.value)
    assert "The copy is empty." in invalid.value.reason
    assert "`accept_gaps: [service:proxy, data]`" in invalid.value.reason
    require_no_gaps([PROXY, DATA], ["service:proxy", "data"])


def test_an_empty_copy_is_not_the_same_gap_as_one_table():
    """Names are compared whole."""
    with pytest.raises(InvalidTrial):
        require_no_gaps([Gap.of_data("db", "orders", "orders is unread.")], ["data", "data:db"])


@pytest.mark.parametrize("name", ["data:web:/srv/a b", "data:db:a,b]", "data:db:$x", "data:é#: "])
def test_the_line_can_be_pasted(name):
    """A description reads the same name from it."""
    keys = YAML(typ="safe").load(format_acceptance([name]))
    described = description_in({"services": {}, "x-straybit": keys}, Description())
    assert described.accept_gaps == (name,)


@pytest.mark.parametrize(
    ("problems", "names"), [((), ["data:db:orders", "data:web"]), (("web is down",), [])]
)
def test_data_that_cannot_be_read_is_a_gap(problems, names):
    """If the system did not recover, the trial's own result says that."""
    history = outage_history(probes=[probe(0, 1, *problems)])
    changes = (
        DatasetChange(dataset=Dataset("table", "jobs")),
        DatasetChange(dataset=Dataset("table", "orders"), why_unread="permission denied"),
    )
    files = FileCheck(why_unread="they cannot be listed")
    history.own_data = (
        OwnDataCheck(store="db", item="row", changes=changes),
        OwnDataCheck(store="web", item="file", service="web", files=files),
    )
    assert [gap.name for gap in find_unread(history)] == names


@pytest.mark.parametrize(("is_counted", "names"), [(False, ["data:db:orders"]), (True, [])])
def test_a_loss_that_only_the_test_could_explain_is_a_gap(is_counted, names):
    """Its command is no evidence, but the server's count of a deletion is."""
    history = outage_history(probes=[probe(0, 1)])
    loss = {"size": 5, "sampled": 5, "same_values": 4, "missing": 1}
    change = DatasetChange(dataset=Dataset("table", "orders"), is_counted=is_counted, **loss)
    writer = "a command of the test"
    history.own_data = (
        OwnDataCheck(store="db", item="row", changes=(change,), test_writer=writer),
    )
    assert [gap.name for gap in find_unread(history)] == names


def test_a_failed_start_is_a_finding_with_its_log():
    """The short answer gets its cause, its remedy and its rank."""
    error = DefectError([explain_failed_start("web", "web has exited.\n  duplicate key")])
    finding = describe_finding(error)
    assert finding.sentence.startswith("web does not start on its own data")
    assert finding.risks == ("no start",)
    assert "don't restart web yet" in finding.explanations[0].remedy
    assert "duplicate key" in str(error)
