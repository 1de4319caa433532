"""A test never runs on another target than the configuration file of its suite names."""

import pytest

TEST = """
def test_target(straybit_target):
    print("got", type(straybit_target).__name__)
"""
OWN_TARGET = "[pytest]\nstraybit_target = ../compose.yaml\n"
REFUSAL = (
    "*pytest did not read chaos-tests/*, so this test would run on the reference cluster "
    "instead of compose.yaml. Run `pytest chaos-tests`, or pass --straybit-target."
)


@pytest.fixture(autouse=True)
def write(pytester):
    """Make a project with a chaos suite and one other test, and add files to it."""

    def _write(name, text):
        path = pytester.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    _write("compose.yaml", "services: {}\n")
    _write("chaos-tests/pytest.ini", OWN_TARGET)
    _write("chaos-tests/deep/test_chaos.py", TEST)
    _write("tests/test_plain.py", "def test_plain(): pass\n")
    return _write


def test_a_partition_does_not_pass_on_the_model(run_pytest, write, pytester):
    """A plain `pytest` refuses the chaos test, runs the other, and reports no success."""
    source = "def test_partition(cluster):\n    with cluster.partition('gossip-2'): pass\n"
    write("chaos-tests/deep/test_chaos.py", source)
    result = run_pytest("--straybit-backend=sim")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines([REFUSAL])
    assert "did not read" in (pytester.path / "straybit-out/pytest/junit.xml").read_text()


@pytest.mark.parametrize(
    "arguments", [".", "chaos-tests tests", "-n 1", "-c pyproject.toml", "--straybit-target="]
)
def test_the_configuration_of_the_root_does_not_hide_the_target(run_pytest, write, arguments):
    """The refusal does not depend on how the suite was collected."""
    write("pyproject.toml", "[tool.pytest.ini_options]\naddopts = '-ra'\n")
    result = run_pytest(*arguments.split())
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines([REFUSAL])


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("pyproject.toml", "[tool.pytest.ini_options]\nstraybit_target = '../compose.yaml'"),
        ("setup.cfg", "[tool:pytest]\nstraybit_target = ../compose.yaml"),
        ("tox.ini", "[pytest]\naddopts = -v --straybit-target compose.yaml"),
    ],
)
def test_any_configuration_file_can_name_the_target(run_pytest, write, pytester, name, text):
    """A target in `addopts` counts too."""
    (pytester.path / "chaos-tests/pytest.ini").unlink()
    write(f"chaos-tests/{name}", text)
    run_pytest().stdout.fnmatch_lines([REFUSAL])


@pytest.mark.parametrize("settings", [OWN_TARGET, "[pytest]\n"])
def test_a_second_suite_does_not_get_the_target_of_the_first(run_pytest, write, settings):
    """Its own target is another file of the same name, or the reference cluster."""
    write("other/compose.yaml", "services: {}\n")
    write("other/suite/pytest.ini", settings)
    write("other/suite/test_other.py", TEST)
    result = run_pytest("chaos-tests", "other/suite")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["*did not read other/suite/pytest.ini*run on compose.yaml *"])


def test_the_command_that_repeats_a_refused_test_keeps_its_target(run_pytest, write, pytester):
    """It does not pass on the root's target, which would override that of the suite."""
    write("pytest.ini", "[pytest]\nstraybit_target = reference\n")
    write("chaos-tests/deep/test_chaos.py", "def test_it(cluster): pass\n")
    run_pytest().stdout.fnmatch_lines([REFUSAL])
    summary = (pytester.path / "straybit-out/pytest/summary.md").read_text()
    assert "`pytest chaos-tests/deep/test_chaos.py::test_it " in summary
    assert "--straybit-target=" not in summary


@pytest.mark.parametrize(
    "arguments",
    [
        "chaos-tests",
        "chaos-tests tests",
        "--straybit-target=staging.yaml",
        "--straybit-target staging.yaml -n 1",
        "-o straybit_target=staging.yaml",
        "-c staging.ini",
    ],
)
def test_a_target_that_was_read_or_typed_is_used(run_pytest, write, arguments):
    """The command line overrides the suite's file."""
    write("staging.yaml", "services: {}\n")
    write("staging.ini", "[pytest]\nstraybit_target = staging.yaml\n")
    result = run_pytest("-rP", *arguments.split())
    assert result.ret == 0
    result.stdout.fnmatch_lines(["got Compose"])


@pytest.mark.parametrize(
    ("root", "suite", "kind"),
    [
        ("straybit_target = compose.yaml", OWN_TARGET, "Compose"),
        ("straybit_target = compose.yaml", "[pytest]\n", "Compose"),
        ("", "[pytest]\n", "Topology"),
    ],
)
def test_a_suite_that_agrees_with_the_root_runs(run_pytest, write, root, suite, kind):
    """It names the same file by another path, or no target."""
    write("pytest.ini", f"[pytest]\n{root}\n")
    write("chaos-tests/pytest.ini", suite)
    result = run_pytest("-rP")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines([f"got {kind}"])
