"""`pytest -n` is refused where its workers would share a compose application."""

import pytest

pytestmark = pytest.mark.slow

CONFTEST = """
import os, pathlib, pytest
import straybit.targets.start
from straybit.chaos.errors import TargetError

def start_compose(*args, **kwargs):
    pathlib.Path("started").touch()
    raise TargetError("this stands in for the containers")

straybit.targets.start.start_compose = start_compose
"""
TESTS = "def test_a(cluster): pass\ndef test_b(cluster): pass\ndef test_plain(): pass"
OPTION = "--straybit-target=compose.yaml"
FIXTURE = """
@pytest.fixture
def straybit_target():
    return straybit.Compose("compose.yaml")
"""
OWN_PROJECT = """
@pytest.fixture(scope="session", autouse=True)
def project(worker_id):
    os.environ["COMPOSE_PROJECT_NAME"] = f"shop-{worker_id}"
"""


@pytest.fixture
def run(pytester, run_pytest):
    def run(*options, conftest=""):
        pytester.makeconftest(CONFTEST + conftest)
        pytester.makepyfile(test_it=TESTS)
        pytester.makefile(".yaml", compose="x-straybit: {copy: false}")
        return run_pytest(*options)

    return run


@pytest.mark.parametrize("given_by", ["option", "ini", "fixture"])
def test_workers_on_a_compose_file_are_refused(run, pytester, given_by):
    """It is one usage error, before anything starts."""
    if given_by == "ini":
        pytester.makeini("[pytest]\nstraybit_target = compose.yaml")
    options = [OPTION] if given_by == "option" else []
    done = run("-n2", *options, conftest=FIXTURE if given_by == "fixture" else "")
    assert done.ret == pytest.ExitCode.USAGE_ERROR
    (message,) = filter(None, done.errlines)
    assert message.startswith("ERROR: straybit: `pytest -n` cannot run tests on compose.yaml")
    assert "pytest-split" in message
    assert "straybit report" in message
    assert "cannot run" not in done.stdout.str()
    assert not (pytester.path / "started").exists()


@pytest.mark.parametrize(
    ("options", "conftest"),
    [
        (["-n0"], ""),
        (["-n1"], ""),
        (["-n2", "-k", "test_a or plain"], ""),
        (["-n2", "--dist=loadfile"], ""),
        (["-n2"], OWN_PROJECT),
    ],
    ids=["none", "one", "one test", "one file", "own project"],
)
def test_workers_that_share_nothing_may_start_it(run, pytester, options, conftest):
    """Only one of them needs the application, or each has its own."""
    done = run(OPTION, *options, conftest=conftest)
    assert done.ret == pytest.ExitCode.TESTS_FAILED
    assert (pytester.path / "started").exists()


def test_tests_without_a_cluster_may_use_workers(run):
    """A project's configuration may name a compose file for other tests."""
    run(OPTION, "-n2", "-k", "plain").assert_outcomes(passed=1)


def test_each_worker_has_its_own_reference_cluster(run):
    """Nothing is shared."""
    run("-n2", "--straybit-backend=sim").assert_outcomes(passed=3)
