"""The stages of .ci/run, with stand-ins for the programs that they call."""

import pytest
from stages import ROOT, Stages

from .checkout import STAND_IN, Checkout, stages_that, started

pytestmark = pytest.mark.slow

STAGES = Stages.load()
DEFAULT = ["chaos", "incidents", "demo", "tests", "checks", "released", "containers"]


@pytest.fixture
def ci(tmp_path):
    return Checkout.create(tmp_path)


@pytest.mark.timeout(600)
def test_all_runs_every_stage_and_its_tests(ci):
    """Each stage calls a program, and those in containers get an engine."""
    result = ci.run("all")

    assert result.returncode == 0, result.stdout
    assert stages_that("passed", result) == list(STAGES.by_name) == ci.run("--list").stdout.split()
    own_targets = {"tests": "make test ", "references": "make references "}
    for name, output in started(result).items():
        stage = STAGES.by_name[name]
        if stage.tests:
            assert own_targets.get(name, f" stage-{name} ") in output
        else:
            assert f"\nstage_{name}() " in (ROOT / ".ci/run").read_text()
        if "docker" in stage.kinds:
            assert "called: engine " in output


def test_the_default_run_begins_with_the_chaos_suite_and_the_incidents(ci):
    """Its stages are the first ones of the table, up to that of containers."""
    passed = stages_that("passed", ci.run())
    names = list(STAGES.by_name)

    assert passed[:3] == ["setup", "chaos", "incidents"]
    assert set(DEFAULT) <= set(passed) == set(names[: names.index("containers") + 1])


@pytest.mark.parametrize(("stage", "target"), [("demo", "demo"), ("tests", "test")])
def test_the_commands_of_the_readme_get_a_new_environment(ci, stage, target):
    """The packages and programs of other stages would hide a missing dependency."""
    leftover = ci.write(".venv-readme/.dev")
    ci.write(".venv/bin/rclone").chmod(0o755)
    ci.write(".venv/bin/make", STAND_IN + "command -v rclone >&2\ncommand -v sh >&2\n")

    _, _, output = ci.run(stage).stdout.partition(f"called: make {target} ")

    assert "VENV=.venv-readme" in output
    assert not leftover.exists()
    assert "/sh" in output
    assert "/rclone" not in output


@pytest.mark.parametrize(
    ("words", "command", "stage"),
    [
        (["other-engines", "containers"], "in-container", "other-engines"),
        ([], "stage-package", "package"),
    ],
)
def test_a_failed_command_fails_the_run(ci, words, command, stage):
    """A failure counts in the middle of a stage and in the background; later stages still run."""
    result = ci.run(*words, failing=command)

    assert (result.returncode, stages_that("FAILED", result)) == (1, [stage])
    assert "containers" in stages_that("passed", result)


def test_touched_prints_and_runs_the_affected_stages(ci):
    """Committed changes count, and so do new files."""
    ci.write("tests/docker/attach/test_cuts.py")
    ci.commit()
    ci.write("tests/oracle/test_new.py")
    expected = STAGES.affected_by(["tests/docker/attach/test_cuts.py", "tests/oracle/test_new.py"])
    assert {"docker-attach", "references"} <= set(expected)
    assert "docker-rot" not in expected

    listed = ci.run("touched", "HEAD~", "--list")
    result = ci.run("touched", "HEAD~")

    assert listed.stdout.endswith("can affect these stages:\n" + "\n".join(expected) + "\n")
    assert not started(listed)
    assert list(started(result)) == ["setup", *expected]


def test_without_a_change_nothing_is_touched(ci):
    """That is no error."""
    result = ci.run("touched", "HEAD")

    assert (result.returncode, started(result)) == (0, {})
    assert result.stdout.endswith("none\n")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["no-such-stage"], 'There is no stage "no-such-stage"'),
        (["touched"], "Usage: .ci/run touched COMMIT"),
        (["touched", "no-such-commit"], "Cannot compare the tree with no-such-commit"),
        (["due"], "Usage: .ci/run due MINUTES"),
        (["due", "0"], "Usage: .ci/run due MINUTES"),
        (["due", "1h"], "Usage: .ci/run due MINUTES"),
        (["due", "5", "tests"], "Usage: .ci/run due MINUTES"),
        (["all", "tests"], "Usage: .ci/run all"),
    ],
)
def test_wrong_arguments_run_nothing(ci, words, message):
    """The message names the mistake."""
    result = ci.run(*words)

    assert (result.returncode, started(result)) == (2, {})
    assert message in result.stdout
