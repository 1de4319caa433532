"""On copies, workers share the tests. Those with containers are in tests/docker/copy."""

import json

import pytest

from straybit.pytest_plugin.side_by_side.controller import CLEANUP_TIMEOUT_S

pytestmark = pytest.mark.slow

CONFTEST = """
import json, os, pathlib, pytest
from straybit.backends.clock import LIVE
from straybit.pytest_plugin.side_by_side.worker import WORKER
from straybit.targets.compose.copying.footprint import Footprint
from straybit.targets.compose.copying.handover import Handover

def note(*words):
    with open("events", "a") as file:
        print(json.dumps([os.getpid(), *words]), file=file)

@pytest.fixture
def share(pytestconfig):  # stands in for the start of the first copy
    def share(free_memory=10**12):
        room = dict(free_memory=free_memory, free_disk=10**12, free_ranges=30, cores=2)
        footprint = Footprint(memory=1, disk=1, start_s=1, networks=1, **room)
        pytestconfig.stash[WORKER].keep_seed(Handover(key="", starter=b"", removal=[]), footprint)
    return share

@pytest.fixture
def await_file():
    return lambda name: LIVE.wait_until(pathlib.Path(name).exists, 30)

@pytest.fixture(scope="module", autouse=True)
def module(request):
    note("open", request.module.__name__)
    yield
    note("close", request.module.__name__)

@pytest.fixture(autouse=True)
def running(request):
    note("run", request.node.name)
"""
MANY = """
import pathlib, pytest

@pytest.mark.parametrize("number", range(3))
def test_{name}(number):
    pathlib.Path(f"{name}{{number}}").touch()
"""
BROKEN_WORKERS = """
if "CONTROLLER_HAS_STARTED" in os.environ:
    raise RuntimeError("broken in a worker")
os.environ["CONTROLLER_HAS_STARTED"] = "1"
"""
BUSY_MACHINE = """
from straybit.pytest_plugin.side_by_side import cores

cores.measure_cores = lambda: cores.Cores(total=2, busy=2)
"""
LATE_REPORTS = """
from straybit.pytest_plugin.side_by_side.controller import Controller

class LateReports:
    def __init__(self, rota):
        self.rota = rota

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_logreport(self, report):
        if report.failed:
            assert LIVE.wait_until(lambda: os.path.exists("b0") or not self.rota.has_unclaimed, 30)
        return (yield)

@pytest.hookimpl(tryfirst=True)
def pytest_collection(session):  # after the display, whose lock would hold up the controller
    plugins = session.config.pluginmanager
    for plugin in plugins.get_plugins():
        if isinstance(plugin, Controller):
            plugins.register(LateReports(plugin.rota))
"""


@pytest.fixture
def run(pytester, run_pytest):
    """Returns the result, and the events of each process."""

    def run(first, *options, description="x-straybit: {}", hooks=""):
        (pytester.path / "events").touch()
        pytester.makeconftest(CONFTEST + hooks)
        pytester.makefile(".yaml", compose=description)
        others = {f"test_{name}": MANY.format(name=name) for name in "bc"}
        pytester.makepyfile(test_a=first, **others)
        done = run_pytest("--straybit-target=compose.yaml", *options)
        events = {}
        for pid, *event in map(json.loads, (pytester.path / "events").read_text().splitlines()):
            events.setdefault(pid, []).append(" ".join(event))
        return done, sorted(events.values())

    return run


def test_a_long_test_holds_up_no_other(run):
    """Each test runs once, and each fixture of a module ends before the next one's begins."""
    done, events = run("def test_a(share, await_file): share(); assert await_file('c2')", "-n2")
    done.assert_outcomes(passed=7)
    assert events == [
        ["open test_a", "run test_a", "close test_a"],
        [
            *("open test_b", "run test_b[0]", "run test_b[1]", "run test_b[2]", "close test_b"),
            *("open test_c", "run test_c[0]", "run test_c[1]", "run test_c[2]", "close test_c"),
        ],
    ]


def test_one_worker_runs_all_tests_until_a_copy_has_started(run):
    """So a mistake in the description is met only once."""
    done, events = run("def test_a(): pass", "-n3")
    done.assert_outcomes(passed=7)
    assert len(events) == 1


def test_a_lack_of_memory_overrides_the_option(run):
    """The run says so."""
    done, events = run("def test_a(share): share(free_memory=0)", "-n3")
    done.assert_outcomes(passed=7)
    assert len(events) == 1
    assert "Running only one test at a time, since a copy may need" in done.stdout.str()


def test_a_busy_machine_gets_fewer_workers(run):
    """The run says why. The load is imitated, since this machine may be busy or idle."""
    done, events = run("def test_a(share): share()", hooks=BUSY_MACHINE)
    done.assert_outcomes(passed=7)
    assert len(events) == 1
    assert "only one test at a time, since other programs keep 2.0 of 2 cores" in done.stdout.str()


def test_a_dead_worker_fails_only_its_own_test(run):
    """Another one takes its place."""
    done, _ = run("import os\ndef test_a(): os.kill(os.getpid(), 9)", "-n2")
    done.assert_outcomes(passed=6, failed=1)


@pytest.mark.parametrize("missing", ["test_a.py::test_typo", "test_typo.py"])
def test_a_misspelt_test_is_named_once(run, missing):
    """No other test runs, as without workers."""
    done, events = run("def test_a(): pass", "-n2", "test_b.py", missing)
    assert done.ret == pytest.ExitCode.USAGE_ERROR
    (error,) = [line for line in done.errlines if line.startswith("ERROR")]
    assert "not found" in error
    assert error.endswith(missing)
    assert events == []


def test_workers_that_cannot_start_are_not_awaited(run):
    """They have no copy to remove."""
    done, events = run("def test_a(): pass", "-n2", "--max-worker-restart=0", hooks=BROKEN_WORKERS)
    assert done.ret != pytest.ExitCode.OK
    assert "broken in a worker" in done.stdout.str()
    assert done.duration < CLEANUP_TIMEOUT_S / 2
    assert events == []


def test_the_first_failure_can_end_the_run(run):
    """No other test begins, even if xdist is slow to count the failure.

    The exit code is that of a failure, and not that of an interruption.
    """
    done, events = run("def test_a(): assert False", "-n2", "-x", hooks=LATE_REPORTS)
    assert done.ret == pytest.ExitCode.TESTS_FAILED
    assert events == [["open test_a", "run test_a", "close test_a"]]


@pytest.mark.parametrize(
    ("options", "description"),
    [
        (["-n0"], "x-straybit: {copy: true}"),
        (["-s"], "x-straybit: {copy: true}"),
        (["--pdb"], "x-straybit: {copy: true}"),
        ([], "x-straybit: {copy: false}"),
        ([], "x-straybit: ["),
    ],
)
def test_some_runs_have_no_workers(run, options, description):
    """They work in place, or need the terminal."""
    test = "def test_a(pytestconfig): assert not hasattr(pytestconfig, 'workerinput')"
    done, _ = run(test, *options, description=description)
    done.assert_outcomes(passed=7)
