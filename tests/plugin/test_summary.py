"""What the terminal says at the end of a run."""

import re

import pytest

from straybit.report.write import load_result

SUITE = """
import pytest, tenacity
from straybit import InvalidTrial, Kill, RollingRestart
from straybit.targets.announce import announce
from straybit_nodes.topology import Topology

class Store(dict):
    def connect(self, cluster):
        self.clock = cluster.clock
        return {"gossip-1": self}

    def write(self, key, value):
        self.clock.pause(0.01)
        self[key] = value

    def read(self, keys):
        return {key: self.get(key) for key in keys}

@pytest.fixture
def store():
    return Store()

@pytest.fixture
def straybit_clients(store):
    return store.connect

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

def kill(cluster, meanwhile=tuple):
    with cluster.trial(Kill("gossip-2")) as trial:
        trial.watch(1)
        meanwhile()
    return trial

def test_twice(cluster):
    kill(cluster).expect_recovered()
    kill(cluster).expect_recovered()

def test_loss(cluster, store):
    announce("Restoring the volumes.")
    kill(cluster, store.popitem).expect_recovered()

def test_calm(cluster):
    cluster.trial().play(watch_s=1)

def test_hidden(cluster, store):
    kill(cluster, lambda: [store.popitem(), store.popitem()])
    assert False

def test_unproven(cluster):
    kill(cluster)
    def look():
        raise InvalidTrial("the moon was full")
    tenacity.Retrying(retry=tenacity.retry_never)(look)

@pytest.mark.parametrize("straybit_clients", [None])
def test_blind(cluster):
    kill(cluster)

@pytest.mark.parametrize("straybit_clients", [None])
def test_roll(cluster):
    cluster.trial(RollingRestart("eu")).play()
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    return tmp_path_factory.mktemp("summary")


@pytest.fixture(scope="module")
def output(warm_pytest, project):
    (project / "test_a.py").write_text(SUITE)
    options = ("-v", "--straybit-backend=sim", "--straybit-report=out")
    return warm_pytest.run(project, *options).stdout.str()


def test_a_pass_has_one_sentence(output):
    """Trials of the same fault share it."""
    sentence = r"The cluster recovered from the kill of gossip-2 in .* 2 times; the budget is 5 s\."
    assert re.search(rf"::test_twice\n  {sentence}\n    \d+ acknowledged", output)


def test_a_roll_is_told_from_a_restart_of_all_nodes(output):
    """The cluster was never down as a whole."""
    assert "recovered from the restart of 3 nodes (one at a time) in " in output


def test_a_trial_without_a_fault_reports_its_data(output, project):
    """Its writes were read back like any others."""
    assert re.search(r"::test_calm\n  .* without a fault\.\n    \d+ acknowledged .* intact", output)
    journal = load_result(project / "out")
    (calm,) = (test for test in journal.tests if test.id.endswith("test_calm"))
    assert calm.data[0].intact > 0


def test_a_failure_begins_with_the_fault_and_the_harm(output):
    """Its numbers follow, once. So do announcements."""
    assert re.search("test_loss _+\nAfter the kill of gossip-2, writes that .* missing", output)
    body, _, _ = output.partition("short test summary info")  # in CI, that has whole messages
    assert len(re.findall(r"\b1 of \d+ acknowledged writes is missing", body)) == 1
    assert output.count("Restoring the volumes.") == 1


def test_another_failure_hides_no_loss(output):
    """The summary tells what pytest's traceback does not."""
    assert re.search(r"::test_hidden\n  After the kill .*\n    2 of \d+ acknowledged", output)


def test_an_error_in_a_wait_shows_only_the_tests_lines(output):
    """The frames of the libraries would push them out."""
    assert set(re.findall(r"^(\S+\.py):\d+: ", output, re.MULTILINE)) == {"test_a.py"}


def test_no_outcome_is_named(output):
    """A test without a verdict says only that."""
    assert not re.search("MASKED|SILENT|INVALID", output)
    assert "\nNo verdict: the moon was full\n" in output
    assert "::test_unproven\n" not in output


@pytest.mark.parametrize(
    "row",
    [
        r"passed +twice +Kill +intact +[\d.]+ m?s +[\d.]+ m?s",
        r"passed +calm +- +intact +- .*",
        r"failed +loss +Kill +1 lost +data not restored +[\d.]+ m?s",
        r"error +unproven +Kill +no verdict +- .*",
        r"passed +blind\[None] +Kill +not checked +[\d.]+ m?s +-",
    ],
)
def test_the_table_claims_only_what_was_seen(output, row):
    """Data is intact only if it was read, and the test has a verdict."""
    assert re.search(f"^{row}$", output, re.MULTILINE), output


@pytest.mark.usefixtures("output")
def test_the_reports_name_the_longest_outage(project):
    """The page has it for each trial with a workload."""
    page = (project / "out/report.html").read_text()
    assert page.count("The longest time without a successful write was") == 6
    summary = (project / "out/summary.md").read_text()
    assert re.search(r"test_twice.*\| [\d.]+ m?s \| [\d.]+ m?s \|", summary)
