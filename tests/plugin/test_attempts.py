"""On a slow machine, the model slows down, and only tests without a verdict run again."""

import json
import shutil
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIM = "--straybit-backend=sim"
AUTO = "--straybit-slow-motion=auto"

CONFTEST = """
import json, pathlib
import pytest
from straybit.backends.stalls import HostWatch
from straybit.targets.reference import Topology
from straybit.targets.reference.virtual.clock import SimClock

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

@pytest.fixture(scope="session")
def factors():
    seen = []
    yield seen
    pathlib.Path("factors.json").write_text(json.dumps(seen))

@pytest.fixture(autouse=True)
def count(cluster, factors, tmp_path):
    factors.append(cluster.slow_motion)

def watch_host(clock, stall_s, proxy):
    watch = HostWatch(stall_s, sleep=lambda _: True)
    vars(watch).update(MACHINE)
    return watch

SimClock.watch_host = watch_host
MACHINE = %r
"""
HEAD = """
import pytest
from straybit import BitFlip
from straybit.targets.reference import Topology
from straybit_faults.client import ProxySilentError

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
"""
DETECTION = """
def test_it(cluster):
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")
"""
NO_RECOVERY = """
def test_it(cluster):
    cluster.kill("gossip-3")
    with cluster.expect_recovery():
        pass
"""


@pytest.fixture
def run(pytester, run_pytest):
    """Run tests on a simulated machine. Return the result, and the factor of each attempt."""

    def run(source, *options, fresh=False, **machine):
        pytester.makeconftest(CONFTEST % machine)
        pytester.makepyfile(HEAD + source)
        result = run_pytest(SIM, AUTO, *options, fresh=fresh)
        return result, json.loads((pytester.path / "factors.json").read_text())

    return run


def test_the_model_slows_down_until_a_stall_is_harmless(run):
    """pytest counts one passed test, and the next test starts at the speed that worked."""
    result, factors = run(DETECTION + "def test_next(cluster): pass", late_s=3.0)
    result.assert_outcomes(passed=2)
    assert factors == [1, 2, 4, 4]
    result.stdout.fnmatch_lines(["*no verdict: the machine stalled*3 of 4, in slow motion by 4."])


@pytest.mark.parametrize(("option", "expected"), [("auto", [1, 2, 4, 8]), ("2", [2, 2, 2, 2])])
def test_beyond_the_limits_there_is_no_verdict(run, option, expected):
    """A machine that always stalls gives an error, and neither a pass nor a failure."""
    result, factors = run(DETECTION, f"--straybit-slow-motion={option}", late_s=99.0)
    result.assert_outcomes(errors=1)
    assert factors == expected


def test_a_missed_budget_is_never_tried_again_at_the_same_speed(run):
    """The second attempt could pass by luck."""
    result, factors = run(NO_RECOVERY, "--straybit-slow-motion=2", taken=0.9)
    result.assert_outcomes(errors=1)
    assert factors == [2]
    result.stdout.fnmatch_lines(["*expected within 10 s in slow motion by 2*"])


def test_a_failed_expectation_is_not_tried_again(run):
    """However busy the machine is, a missing defence and a plain assertion fail at once."""
    source = DETECTION + "def test_plain(factors): assert len(factors) > 2"
    result, factors = run(source, "--straybit-defences=none", taken=0.9)
    result.assert_outcomes(failed=2)
    assert factors == [1, 1]


def test_a_starved_proxy_hides_no_failure(run):
    """A test that had already failed, or had an unexpected outcome, gets no second chance."""
    source = """
def test_cleanup(cluster):
    try:
        pytest.fail("wrong")
    finally:
        raise ProxySilentError("no answer")

def test_later(cluster):
    with cluster.trial(FLIP):
        pass
    raise ProxySilentError("no answer")
"""
    result, factors = run(source, "--straybit-defences=none")
    result.assert_outcomes(errors=2)
    assert factors == [1, 1]


@pytest.mark.parametrize(
    ("taken", "outcome", "expected"), [(0.9, "passed", [1, 2]), (0.0, "failed", [1])]
)
def test_a_starved_client_is_no_failed_test(run, taken, outcome, expected):
    """A request that times out is the machine's fault only if the machine is busy."""
    source = """
@pytest.mark.parametrize("straybit_target", [Topology()])
def test_it(cluster, factors):
    if len(factors) == 1:
        cluster.pause("lb-1")
    assert cluster.s3("lb-1").create_bucket("invoices").ok
"""
    result, factors = run(source, taken=taken)
    result.assert_outcomes(**{outcome: 1})
    assert factors == expected


@pytest.mark.parametrize(("taken", "outcome"), [(0.9, "errors"), (0.0, "failed")])
def test_a_restore_that_times_out_on_a_busy_machine_has_no_verdict(run, taken, outcome):
    """Its stages wait for gossip, which a busy machine delays."""
    source = "def test_it(cluster): cluster.restore(within_s=0)"
    run(source, "--straybit-slow-motion=1", taken=taken)[0].assert_outcomes(**{outcome: 1})


def test_a_failed_teardown_ends_the_attempts(run):
    """Both errors are reported, and the next test runs."""
    source = """
@pytest.fixture
def broken():
    yield
    raise OSError("cannot clean up")

class TestFirst:
    def test_it(self, broken):
        raise ProxySilentError("no answer")

def test_next(): pass
"""
    result, factors = run(source)
    result.assert_outcomes(errors=2, passed=1)
    assert factors == [1, 2]


def test_a_plugin_for_reruns_takes_over(run):
    """Its count of attempts applies, and the model still slows down for each."""
    result, factors = run(DETECTION, "--reruns=1", fresh=True, late_s=99.0)
    assert (result.ret, factors) == (1, [1, 2])


def test_faults_slow_down_with_the_model(run):
    """A latency beyond the clients' deadline stays beyond it."""
    source = """
@pytest.mark.parametrize("straybit_target", [Topology()])
def test_it(cluster):
    s3 = cluster.s3("lb-1")
    with cluster.toxic("latency", "client:lb-1", latency=500):
        assert s3.create_bucket("invoices").ok
    with cluster.toxic("latency", "client:lb-1", latency=1500):
        assert s3.create_bucket("invoices").is_lost
"""
    run(source, "--straybit-slow-motion=4")[0].assert_outcomes(passed=1)


def test_the_chaos_suite_means_the_same_in_the_slowest_motion(pytester, run_pytest):
    """Damage still spreads and heals, and a tiny budget is still missed."""
    for path in (ROOT / "examples" / "chaos").glob("test_*.py"):
        shutil.copy(path, pytester.path)
    slowest = (SIM, "--straybit-slow-motion=8")
    run_pytest(*slowest, "-k", "spreads or heals").assert_outcomes(passed=2)
    run_pytest(*slowest, "--straybit-budgets=10ms", "-k", "heals").assert_outcomes(failed=1)


def test_a_wrong_factor_is_refused(pytester, run_pytest):
    """The message says what is possible."""
    pytester.makepyfile("def test_it(cluster): pass")
    result = run_pytest(SIM, "--straybit-slow-motion=0.5")
    result.stdout.fnmatch_lines(["*'0.5' is neither auto nor a whole number from 1 to 32"])


def test_a_suspended_proxy_costs_an_attempt(pytester, run_pytest):
    """The real proxy gets no processor in the middle of a trial, and the test still passes."""
    source = """
import os, signal, threading

attempts = []

@pytest.mark.parametrize("straybit_target", [Topology.gossip_only(3)])
def test_it(cluster):
    attempts.append(1)
    with cluster.trial(FLIP) as trial:
        if len(attempts) == 1:
            os.kill(cluster.pid("proxy"), signal.SIGSTOP)
            threading.Timer(3, os.kill, (cluster.pid("proxy"), signal.SIGCONT)).start()
        trial.expect_detected(by="gossip-crc")
"""
    pytester.makepyfile(HEAD + source)
    result = run_pytest("--straybit-slow-motion=1")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*has no verdict*Attempt 2 of 4."])
