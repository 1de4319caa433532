"""tests/stages.toml, against the tests and files that exist."""

import json
import os
import subprocess
import sys

import pytest
from stages import ROOT, Stages

pytestmark = pytest.mark.slow

STAGES = Stages.load()
COLLECT = """
import json, sys
import pytest

class Recorder:
    def pytest_collection_finish(self, session):
        from stage_plugin import kinds_of_item
        with open(sys.argv[1], "w") as file:
            json.dump({item.nodeid: kinds_of_item(item) for item in session.items}, file)

sys.exit(pytest.main(["--collect-only", "-qq", *sys.argv[2:]], plugins=[Recorder()]))
"""


def collect(file, *options):
    """Return the kinds of each collected test by its id."""
    env = os.environ | {"STRAYBIT_APPLICATIONS": "", "PYTEST_ADDOPTS": ""}
    command = [sys.executable, "-c", COLLECT, file, *options]
    done = subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr
    return json.loads(file.read_text())


@pytest.fixture(scope="module")
def claims(tmp_path_factory):
    """The stage and the entry of every test."""
    tests = collect(tmp_path_factory.mktemp("collected") / "all.json")
    return {test_id: STAGES.claim(test_id, kinds) for test_id, kinds in tests.items()}


@pytest.mark.timeout(600)
def test_every_test_has_a_stage(claims):
    """A test without one would never run."""
    assert len(claims) > 1000
    assert [test_id for test_id, claim in claims.items() if claim is None] == []


@pytest.mark.timeout(600)
def test_every_entry_selects_a_test(claims):
    """Otherwise, a renamed test would leave the default run unnoticed."""
    entries = {(name, entry) for name, stage in STAGES.with_tests.items() for entry in stage.tests}
    assert entries - set(claims.values()) == set()


@pytest.mark.timeout(600)
def test_the_option_selects_the_tests_of_a_stage(claims, tmp_path):
    """Both this stage and others have tests in the same folders and files."""
    expected = {test_id for test_id, claim in claims.items() if claim and claim[0] == "docker-rot"}
    assert collect(tmp_path / "one.json", "--stage=docker-rot").keys() == expected


@pytest.mark.parametrize("name", STAGES.measurements)
def test_each_measurement_has_a_documented_command(name):
    """CI does not run its tests, so nothing else would."""
    commands = subprocess.check_output(["make", "--dry-run", name], cwd=ROOT, text=True)

    assert f" --stage {name} " in commands
    assert f"make {name}`" in (ROOT / "benchmarks/README.md").read_text()
    assert name not in STAGES.by_name


def test_the_changes_name_files_and_stages_that_exist():
    """A pattern that matches no stage would leave out the one that was meant."""
    for path, patterns in STAGES.affects.items():
        assert any(ROOT.glob(f"{path}*")), path
        assert [pattern for pattern in patterns if not STAGES.named([pattern])] == []


@pytest.mark.parametrize(
    "path",
    [
        "harness/straybit/chaos/trial/trial.py",
        "harness/straybit/new_folder/module.py",
        "pyproject.toml",
        "tests/conftest.py",
        "tests/support/servers.py",
    ],
)
def test_a_file_that_is_not_listed_affects_every_stage(path):
    """Only the table can narrow the choice."""
    assert STAGES.affected_by([path]) == list(STAGES.by_name)


def test_a_shared_file_of_tests_affects_its_whole_folder():
    """The tests of power failures share fixtures with other tests."""
    affected = STAGES.affected_by(["tests/docker/conftest.py"])
    assert {"docker-attach", "docker-power"} <= set(affected)
    assert "references" not in affected


@pytest.mark.parametrize(
    "source",
    [
        "def test_it(): pytest.importorskip('no_such_extra')",
        "pytest.importorskip('no_such_extra')",
    ],
    ids=["in a test", "in a module"],
)
def test_ci_fails_a_test_that_skips_itself(pytester, monkeypatch, source):
    """That would hide a package which `make test` does not install."""
    for name in ("stages.toml", "support/stages.py", "support/stage_plugin.py"):
        copy = pytester.path / "tests" / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text((ROOT / "tests" / name).read_text())
    expected_failure = "@pytest.mark.xfail\ndef test_it(): assert False"
    pytester.makepyfile(
        **{
            "tests/unit/test_skipping": f"import pytest\n{source}",
            "tests/unit/test_failing": f"import pytest\n{expected_failure}",
        }
    )
    monkeypatch.setenv("PYTHONPATH", str(pytester.path / "tests" / "support"))
    options = ("-p", "stage_plugin", "--stage=tests", "--continue-on-collection-errors")

    monkeypatch.delenv("STRAYBIT_NO_SKIPS", raising=False)
    pytester.runpytest_subprocess(*options).assert_outcomes(skipped=1, xfailed=1)
    monkeypatch.setenv("STRAYBIT_NO_SKIPS", "1")
    result = pytester.runpytest_subprocess(*options)

    assert (result.ret, result.parseoutcomes()["xfailed"]) == (1, 1)
    result.stdout.fnmatch_lines(["CI skips no test.*no_such_extra*"])
