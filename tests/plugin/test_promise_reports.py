"""What pytest's summary and the reports say about trials with the mixed workload."""

import re

import pytest

from straybit.report.write import load_result

SUITE = """
import pytest
from straybit import BitFlip, Pause
from straybit_nodes.topology import Topology

class Store:
    is_blind = False

    def __init__(self):
        self.data = {}

    def connect(self, cluster):
        self.clock = cluster.clock
        return {"gossip-1": self}

    def write(self, key, value):
        self.clock.pause(0.01)
        self.data[key] = value

    def read(self, keys):
        self.clock.pause(0.01)
        return {key: self.data.get(key) for key in keys if not (self.is_blind and "hot" in key)}

@pytest.fixture
def store():
    return Store()

@pytest.fixture
def straybit_clients(store):
    return store.connect

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

@pytest.fixture
def trial(cluster):
    return cluster.trial(Pause("gossip-2"), workload="mixed")

def test_without_fault(cluster):
    cluster.trial(workload="mixed").play(watch_s=2)

def test_stale(trial, store):
    with trial:
        store.is_blind = True
        trial.watch(1)
        store.is_blind = False

def test_asserted(trial, store):
    test_stale(trial, store)
    trial.expect_linearizable()

def test_harm(trial, store):
    with trial:
        trial.watch(1)
        store.is_blind = True

def test_raises(trial):
    with trial:
        trial.watch(2)
        raise KeyError

def test_invalid(cluster):
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=1)
    cluster.trial(Pause("gossip-1"), flip, workload="mixed").play(watch_s=1)
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    return tmp_path_factory.mktemp("promises")


@pytest.fixture(scope="module")
def output(warm_pytest, project):
    (project / "test_a.py").write_text(SUITE)
    options = ("--straybit-backend=sim", "--straybit-budgets=recovered=3s", "--straybit-report=out")
    return warm_pytest.run(project, "-vv", "-rN", *options).stdout.str()


@pytest.fixture(scope="module")
def printed(output):
    """The lines of each test in pytest's summary."""
    return dict(re.findall(r"^test_a.py::(\w+)\n((?:  .*\n)+)", output, re.MULTILINE))


@pytest.fixture
def reports(printed, project):
    return project / "out"


def test_each_promise_has_a_line(printed):
    """That needs neither a fault nor an expectation."""
    reads, order, outcome = printed["test_without_fault"].splitlines()[-3:]
    assert reads.startswith("    fresh reads: held in ")
    assert outcome.endswith(" is MASKED")
    assert order.startswith("    linearizability: held in ")


@pytest.mark.parametrize(
    ("name", "reason"),
    [("test_raises", "ended before it was judged"), ("test_invalid", "has no verdict")],
)
def test_no_promise_holds_in_a_trial_without_a_verdict(printed, name, reason):
    """The store itself was right."""
    assert printed[name].count(f": not checked: the trial {reason}") == 2


@pytest.mark.parametrize("name", ["test_stale", "test_asserted", "test_harm"])
def test_a_violation_is_printed_and_stored_once(printed, reports, name):
    """It breaks two promises, and may be the failure, too."""
    (test,) = (test for test in load_result(reports).tests if test.id.endswith(name))
    violations = test.data[0].hot_keys.violations
    assert violations[-1].promises == ("fresh reads", "linearizability")
    for violation in violations:
        assert printed[name].count(violation.sentence) == 1
        assert all(operation.when in violation.sentence for operation in violation.operations)


def test_a_broken_promise_is_not_called_harmless(printed, reports):
    """The test has passed, but a client got a wrong answer."""
    assert "fresh reads (the test does not require it): broken" in printed["test_stale"]
    assert "harmless" not in printed["test_stale"]
    assert (reports / "report.html").read_text().count("No lasting damage") == 2


def test_a_pass_explains_the_names_in_its_sentence(output):
    """One note serves all tests."""
    assert output.count("v7 is the seventh value") == 1


def test_a_store_without_listings_hears_nothing_of_them(output, reports):
    """Only the files for programs have that promise."""
    assert "listings" not in output + (reports / "report.html").read_text()
    assert "fresh listings" in (reports / "result.json").read_text()


@pytest.mark.parametrize("name", ["summary.md", "junit.xml", "report.html"])
def test_each_report_has_the_verdicts(reports, name):
    """They use the words of pytest's summary."""
    text = " ".join(re.sub("<.*?>", "", (reports / name).read_text()).split())
    for verdict in ("held", "broken", "not checked"):
        assert f"linearizability: {verdict}" in text


def test_the_headline_begins_with_harm_to_hot_keys(reports):
    """No other write was lost."""
    page = (reports / "report.html").read_text()
    assert re.search(r"Data:</b> \d+ of \d+ hot keys harmed; .* other keys intact, 0 lost", page)
    assert "fresh reads broken in 3 tests, held in 1 test, not checked in 2 tests" in page
