"""`straybit test` on suites that exist already, and a project's own `pytest` beside one."""

import shlex
import sys
from pathlib import Path

import pytest

from straybit.targets.compose.drafting.templates import HEAD

TESTS = """
import pytest
from straybit import Isolate, Kill

def test_passes(cluster):
    with cluster.trial(Isolate("eu")) as trial:
        trial.watch(2)
    trial.expect_recovered()

def test_fails(cluster):
    assert False

def test_no_verdict(cluster):
    cluster.trial(Kill("gossip-1"))

def test_skips(cluster):
    pytest.skip("not here")

def test_without_a_fault(cluster):
    pass

def test_plain():
    pass
"""


@pytest.fixture
def straybit_test(pytester, monkeypatch):
    """Run the command in a project whose suite uses the simulator."""
    monkeypatch.delenv("COMPOSE_FILE", raising=False)
    suite = pytester.mkdir("chaos-tests")
    (suite / "pytest.ini").write_text("[pytest]\nstraybit_backend = sim\nfilterwarnings = error\n")
    (suite / "test_chaos.py").write_text(TESTS)
    program = Path(sys.executable).with_name("straybit")
    return lambda *arguments: pytester.run(program, "test", *arguments)


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        (["chaos-tests/test_chaos.py::test_passes"], 0),
        (["-rf", "-kfails or no_verdict"], 1),
        (["-k", "passes or no_verdict"], 2),
        (["-k", "skips"], 2),
        (["-k", "without_a_fault"], 2),
        (["-k", "plain"], 2),
        (["--no-such-option"], 2),
    ],
)
def test_the_exit_code_is_the_verdict(straybit_test, arguments, code):
    """A failure outweighs a missing verdict, and a run that has tested nothing has none."""
    assert straybit_test(*arguments).ret == code


def test_a_failure_is_repeated_with_the_same_program(straybit_test, pytester):
    """The user may have no pytest, and no straybit on the PATH."""
    (line,) = [one for one in straybit_test("-k", "fails").outlines if "--straybit-seed" in one]
    words = shlex.split(line)
    assert (Path(words[0]).name, words[1]) == ("straybit", "test")
    again = pytester.run(*words)
    assert again.ret == 1
    assert line in again.outlines


def test_an_earlier_report_is_no_verdict(straybit_test):
    """The second run leaves the report of the first."""
    assert straybit_test("-k", "passes").ret == 0
    result = straybit_test("-k", "passes", "--collect-only")
    assert result.ret == 2
    result.stderr.fnmatch_lines(["straybit: no verdict: *"])


def test_the_model_does_not_pass_for_an_application(straybit_test, pytester):
    """A plain `init` of 0.10 wrote that suite beside a compose file."""
    pytester.run(Path(sys.executable).with_name("straybit"), "init", "model")
    pytester.makefile(".yaml", compose="services: {}")
    result = straybit_test("model")
    assert result.ret == 2
    result.stderr.fnmatch_lines(["*model tests straybit's model of S3, and not compose.yaml*"])


@pytest.fixture
def drafted(pytester):
    """Make a project with a drafted suite, and a test of its own in a module of the same name."""
    suite = pytester.mkdir("chaos-tests")
    (suite / "pytest.ini").write_text("[pytest]\nstraybit_target = straybit.yaml\n")
    (suite / "straybit.yaml").write_text("x-straybit-for: ../compose.yaml\n")
    (suite / "test_chaos.py").write_text(HEAD + TESTS)
    (pytester.mkdir("tests") / "test_chaos.py").write_text("def test_own(): pass\n")


@pytest.mark.usefixtures("drafted")
def test_a_plain_pytest_leaves_the_drafted_suite_out(pytester):
    """It says how to run the suite."""
    result = pytester.runpytest_subprocess()
    assert (result.ret, result.parseoutcomes()) == (0, {"passed": 1})
    result.stdout.fnmatch_lines(["*chaos-tests is left out; run it with `straybit test *`"])


@pytest.mark.usefixtures("drafted")
def test_a_pytest_without_straybit_skips_the_drafted_suite(pytester, monkeypatch):
    """The project's own test runs."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)  # it has a setting of the plugin
    pytester.makeconftest("import sys; sys.modules['straybit'] = None")
    result = pytester.runpytest_subprocess("--strict-markers", "-Werror")
    assert (result.ret, result.parseoutcomes()) == (0, {"passed": 1, "skipped": 1})
