"""The report of a pytest run agrees with pytest, however its tests and the run itself end."""

import json
import random
import re
import shlex
import signal
import xml.etree.ElementTree as ET
from collections import Counter
from textwrap import dedent

import pytest

from straybit.journal.records import Verdict
from straybit.report.write import REPORTS, load_result, write_reports

SIM = "--straybit-backend=sim"
CONFTEST = """
import pytest
from straybit_nodes.topology import Topology

def pytest_addoption(parser):
    parser.addoption("--site")

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

@pytest.fixture
def bad_setup():
    raise RuntimeError("in set-up")

@pytest.fixture
def bad_teardown():
    yield
    raise RuntimeError("in teardown")
"""
HEAD = """
import os, signal, pytest
from straybit import BitFlip, InvalidTrial, Kill
FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
"""
FLAKY = "@pytest.mark.flaky(reruns=1)\n"
ENDINGS = [
    ("passed", "def TEST(cluster): pass"),
    ("passed", "def TEST(): pass"),
    ("passed", "def TEST(request): request.getfixturevalue('cluster')"),
    ("passed", FLAKY + "def TEST(cluster, request): assert request.node.execution_count > 1"),
    ("failed", FLAKY + "def TEST(cluster): assert 0"),
    ("failed", "def TEST(cluster): raise ValueError('<b>\\x00\\uffff|')"),
    ("failed", "def TEST(): assert 0"),
    ("failed", "def TEST(cluster, bad_teardown): assert 0"),
    ("failed", "@pytest.mark.xfail(strict=True)\ndef TEST(cluster): pass"),
    ("error", "def TEST(bad_setup, cluster): pass"),
    ("error", "def TEST(cluster, bad_teardown): pass"),
    ("error", "def TEST(cluster, bad_teardown, bad_setup): pass"),
    ("error", FLAKY + "def TEST(cluster, bad_teardown): pass"),
    ("error", "def TEST(cluster, no_such_fixture): pass"),
    ("error", "def TEST(cluster): raise InvalidTrial('INVALID: not steady')"),
    ("error", "@pytest.mark.parametrize('straybit_backend', ['x'])\ndef TEST(cluster): pass"),
    ("skipped", "@pytest.mark.skip\ndef TEST(cluster): pass"),
    ("skipped", "def TEST(cluster): pytest.skip('not today')"),
    ("xfailed", "@pytest.mark.xfail\ndef TEST(cluster): assert 0"),
    ("xfailed", "@pytest.mark.xfail(run=False)\ndef TEST(cluster): pass"),
    ("xpassed", "@pytest.mark.xfail\ndef TEST(cluster): pass"),
]
"""The status of a test, and its source."""
if hasattr(pytest, "Subtests"):
    ENDINGS.append(("failed", "def TEST(cluster, subtests):\n with subtests.test(): assert 0"))
CRASH = ("failed", "def TEST(cluster): os._exit(1)")
MODULES = [
    ("error", "import no_such_module\ndef test_never(cluster): pass"),
    ("error", "def test_never(cluster:"),
    ("skipped", "import pytest\npytest.importorskip('no_such')\ndef test_never(cluster): pass"),
]


@pytest.fixture
def out(pytester):
    """The folder of the report."""
    return pytester.path / "straybit-out" / "pytest"


@pytest.fixture
def run(pytester, run_pytest):
    """Run tests on three simulated gossip nodes."""
    pytester.makeconftest(CONFTEST)

    def run(source, *options):
        pytester.makepyfile(test_it=HEAD + dedent(source))
        return run_pytest(SIM, "--tb=line", *options)

    return run


def counts_in(line):
    pairs = re.findall(r"(\d+) ([a-z]+?)s?\b", re.sub("<.*?>", "", line))
    return Counter({word: int(count) for count, word in pairs if word != "warning"})


@pytest.mark.parametrize(
    ("seed", "workers"),
    [(0, 0), (1, 0), (2, 0), (3, 0), pytest.param(0, 2, marks=pytest.mark.slow)],
)
def test_all_counts_agree(run, pytester, out, seed, workers):
    """Seed 0 has every ending in a random order; the others have a few."""
    rng = random.Random(seed)
    pool = [*ENDINGS, *MODULES, *([CRASH] if workers else [])]
    endings = rng.choices(pool, k=3) if seed else rng.sample(pool, len(pool))
    expected, functions = {}, []
    for number, (status, source) in enumerate([*endings, ENDINGS[0]]):
        name = f"test_{number}"
        expected[name] = status
        if "TEST" in source:
            functions.append(source.replace("TEST", name))
        else:
            pytester.makepyfile(**{name: source})
    options = ["-p", "pytest_rerunfailures", "--continue-on-collection-errors", f"-n{workers}"]
    done = run("\n".join(functions), *options)

    counts = counts_in(done.outlines[-1])
    result = json.loads((out / "result.json").read_text())
    statuses = [(re.search(r"test_\d+", test["id"])[0], test["status"]) for test in result["tests"]]
    assert sorted(statuses) == sorted(expected.items())
    assert (result["counts"], result["incomplete"]) == (counts, "")
    assert (result["verdict"] == "met") == (done.ret == 0)

    page = (out / "report.html").read_text()
    assert counts_in(re.search("<h1>(.*)</h1>", page)[1]) == counts
    assert sorted(re.findall(r'data-status="(.*?)"', page)) == sorted(expected.values())
    assert counts_in((out / "summary.md").read_text().splitlines()[0]) == counts

    junit = ET.parse(out / "junit.xml").getroot()
    for total, path, count in (
        ("tests", "testcase[@time]", len(expected)),
        ("failures", "failure", counts["failed"]),
        ("errors", "error[@type='no verdict']", counts["error"]),
        ("skipped", "skipped", counts["skipped"] + counts["xfailed"]),
    ):
        assert int(junit.get(total)) == len(junit.findall(f".//{path}")) == count
    assert {path.name for path in out.iterdir()} <= {*REPORTS, "journal.ndjson", "logs"}


STOPPED = """
    def test_first(cluster): pass
    def test_second(cluster): {}
    def test_third(cluster): pass
"""


@pytest.mark.parametrize(
    ("statement", "code", "why"),
    [
        ("signal.raise_signal(signal.SIGTERM)", -signal.SIGTERM, "SIGTERM"),
        ("raise KeyboardInterrupt", 2, "Ctrl-C"),
        ("pytest.exit('enough', returncode=0)", 0, "enough"),
    ],
)
def test_a_stopped_run_has_a_report_that_says_so(run, out, statement, code, why):
    """It names the test that was running, and the exit code is the one without straybit."""
    assert run(STOPPED.format(statement)).ret == code
    result = json.loads((out / "result.json").read_text())
    assert [test["status"] for test in result["tests"]] == ["passed", "interrupted", "not run"]
    assert result["verdict"] == "no-verdict"
    for name in ("report.html", "summary.md"):
        assert re.search(f"This run is incomplete: .*{why}", (out / name).read_text())
    assert ET.parse(out / "junit.xml").getroot().get("errors") == "1"


def test_a_killed_run_leaves_its_journal_and_no_old_report(run, out):
    """The report that is made from that journal has the tests that had ended."""
    out.mkdir(parents=True)
    (out / "report.html").write_text("PASSED")
    run(STOPPED.format("signal.raise_signal(signal.SIGKILL)"))
    assert [path.name for path in out.iterdir()] == ["journal.ndjson"]
    result = write_reports(out)
    assert [test.status for test in result.tests] == ["passed", "interrupted", "not run"]
    assert "INCOMPLETE: 1 passed" in (out / "report.html").read_text()


def test_a_forked_process_still_dies_of_sigterm(run):
    """The plugin's handler is not inherited."""
    source = """
        def test_fork(cluster):
            if not (pid := os.fork()):
                signal.pause()
            os.kill(pid, signal.SIGTERM)
            assert os.waitpid(pid, 0)[1] == signal.SIGTERM
    """
    run(source).assert_outcomes(passed=1)


@pytest.mark.slow
def test_a_worker_that_crashes_before_any_report_is_reported(run, out):
    """xdist's controller cannot see which fixtures the test has."""
    source = """
        @pytest.fixture
        def crash(): os._exit(1)
        def test_only(crash, cluster): pass
    """
    run(source, "-n1", "--max-worker-restart=0")
    (test,) = load_result(out).tests
    assert (test.status, test.results[0].when) == ("failed", "crash")


@pytest.mark.parametrize(
    "source",
    [
        "import no_such_module\ndef test_a(cluster): pass",
        "@pytest.mark.skip\ndef test_a(cluster): pass\ndef test_plain(): pass",
        "def test_a(cluster, request): request.session.testsfailed += 1",
    ],
    ids=["not collected", "all skipped", "failed by another plugin"],
)
def test_a_run_without_a_failed_test_may_still_not_pass(run, out, source):
    """Its report has no verdict, and pytest's exit code is not 0."""
    assert run(source).ret != 0
    assert json.loads((out / "result.json").read_text())["verdict"] == "no-verdict"


def test_a_run_that_only_collects_writes_nothing(run, out):
    """An editor does that all the time, and must not delete the last report."""
    assert run("def test_a(cluster): pass", "--collect-only").ret == 0
    assert not out.exists()


def test_a_trial_that_fails_in_its_block_tells_its_story(run, out):
    """A failed expectation leaves a judged trial, and any other error leaves its receipts."""
    source = """
        def test_missed(cluster):
            with cluster.trial(FLIP) as trial:
                trial.expect_detected(by="gossip-crc", within_s=0.25)

        def test_mistake(cluster):
            with cluster.trial(FLIP) as trial:
                trial.wait_delivered(5)
                1 / 0
    """
    run(source, "--straybit-defences=none", "--straybit-budgets=recovered=0.5s")
    result = load_result(out)
    assert result.verdict is Verdict.NOT_MET
    outcomes = [(trial.outcome, len(trial.receipts)) for trial in result.trials]
    assert outcomes == [("SPREAD", 1), ("INVALID", 1)]
    fault, detection, damage = result.tests[0].spans
    assert fault.what == "bit flip in state version, gossip-1 → gossip-2"
    assert (detection.what, detection.took_s, detection.budget_s) == ("gossip-crc", None, 0.25)
    assert damage.what == "found in 3 nodes"
    page = (out / "report.html").read_text()
    assert re.search(r'class="failing"> +trial.expect_detected', page)
    assert "<mark>40</mark>" in page


def test_faults_of_hosts_and_slow_motion_are_in_the_story(run, out):
    """Each recovery has the budget that the test asked for, and the log has the detection."""
    source = """
        def test_all(cluster):
            with cluster.trial(FLIP):
                pass
            with cluster.trial(Kill("gossip-3")) as trial:
                pass
            trial.expect_recovered(within_s=7)
            with cluster.partition("gossip-1") as partition, cluster.expect_recovery():
                partition.heal()
    """
    run(source, "--straybit-slow-motion=4").assert_outcomes(passed=1)
    (test,) = load_result(out).tests
    assert [(span.kind, span.what, span.budget_s) for span in test.spans if span.budget_s] == [
        ("detection", "gossip-crc (crc32c)", 8),
        ("recovery", "Kill(host='gossip-3')", 28),
        ("recovery", "partition of gossip-1", 20),
    ]
    assert [span.kind for span in test.spans[-3:]] == ["fault", "repair", "recovery"]
    assert any(line.text.startswith("refused defence=gossip-crc") for line in test.log)
    assert "20\xa0s = 5\xa0s \N{MULTIPLICATION SIGN} 4" in (out / "report.html").read_text()


@pytest.mark.parametrize("start", [".", "project/chaos"])
def test_a_repeat_command_works_where_pytest_was_started(warm_pytest, tmp_path, start):
    """It keeps the configuration file and the project's own options."""
    tests = tmp_path / "project" / "chaos"
    tests.mkdir(parents=True)
    ini = tests.parent / "chaos.ini"
    ini.write_text("[pytest]\npython_functions = chaos_*")
    (tests / "conftest.py").write_text(CONFTEST)
    source = """
        @pytest.mark.parametrize("text", ["it's a@b"])
        def chaos_it(cluster, text, pytestconfig):
            assert pytestconfig.getoption("site") != "eu"
    """
    (tests / "test_it.py").write_text(HEAD + dedent(source))
    warm_pytest.run(tmp_path / start, str(tests), "-c", str(ini), "--site", "eu", SIM)
    (test,) = load_result(tests.parent / "straybit-out" / "pytest").tests
    assert (tmp_path / start / test.source.path).is_file()
    warm_pytest.run(tmp_path / start, *shlex.split(test.repeat)[1:]).assert_outcomes(failed=1)
