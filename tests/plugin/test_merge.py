"""`straybit report` merges the folders of the jobs that pytest-split has spread a suite over."""

import json
import re
import shutil
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from lossy_project import SIM, report, row_in, table_in, write_project

from straybit.chaos.history.file import read_histories
from straybit.report.comparison.changes import compare_runs
from straybit.report.comparison.runs import read_run
from straybit.report.comparison.timing import Noise
from straybit.report.write import load_result

pytestmark = pytest.mark.slow  # needs pytest-split

STORED = Path(__file__).parents[1] / "released/stored"
SUITE = """
import os, signal, pytest
from straybit import Storm

straybit_not_tested = ["bit rot: no volumes"]

def test_a(kill): kill()
def test_b(kill): kill(loses="LOSE" in os.environ)
def test_c(cluster):
    with cluster.trial(Storm(rounds=1, hold_s=[1])): pass

@pytest.mark.parametrize("n", [1, 2])
def test_d(kill, n): kill()

def test_e(kill):
    if "SIGNAL" in os.environ:
        signal.raise_signal(getattr(signal, os.environ["SIGNAL"]))
    kill()

def test_skipped(cluster): pytest.skip("not today")
"""
SKIPPED_MODULE = "import pytest\npytest.importorskip('no_such')\ndef test_never(cluster): pass"
ROWS = ["a", "b", "c", "d[1]", "d[2]", "e"]


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = write_project(tmp_path_factory.mktemp("merge"), SUITE)
    (folder / "test_z.py").write_text(SKIPPED_MODULE)
    return folder


@pytest.fixture(scope="module")
def job(warm_pytest, project):
    """Run one of three jobs, which take turns with the tests, or the whole suite."""

    def job(out, group=None, *options, **variables):
        split = ["--splits=3", f"--group={group}", "--splitting-algorithm=least_duration"]
        options = [*options, *(split if group else []), f"--straybit-report={out}"]
        return warm_pytest.run(project, SIM, "-p", "pytest_split.plugin", *options, **variables)

    return job


@pytest.fixture(scope="module")
def parts(job, project):
    """The folders of three jobs that have passed, as a download of artifacts leaves them."""
    folders = [project / f"artifacts/chaos-{group}/pytest" for group in (1, 2, 3)]
    for group, folder in enumerate(folders, 1):
        assert job(folder, group).ret == 0
    return folders


@pytest.fixture(scope="module")
def lossy(job, project):
    """The second job again, in which `test_b` loses a write."""
    assert job(project / "lossy", 2, LOSE="1").ret == 1
    return project / "lossy"


@pytest.fixture
def out(tmp_path):
    return tmp_path / "straybit-out/merged"


def without_times(table):
    """Each job has its own cluster, so its timers are in another phase."""
    return [[re.sub(r"[\d.]+ m?s", "TIME", cell) for cell in row] for row in table]


def assert_is_not_green(done, out):
    assert done.returncode == 2
    assert "PASSED" not in done.stdout
    assert json.loads((out / "result.json").read_text())["verdict"] == "no-verdict"
    assert (out / "summary.md").read_text().startswith("### INCOMPLETE")
    assert "<title>INCOMPLETE" in (out / "report.html").read_text()
    assert ET.parse(out / "junit.xml").getroot().get("errors") != "0"


def test_three_parts_give_the_table_of_one_run(job, parts, lossy, tmp_path, out):
    """The order of the folders does not matter. Counts and gaps are the same, too."""
    whole = job(tmp_path / "whole", LOSE="1").stdout.str()
    done = report(tmp_path, parts[2], lossy, parts[0])
    assert done.returncode == 1
    assert [row[1] for row in table_in(done.stdout)] == ROWS
    assert without_times(table_in(done.stdout)) == without_times(table_in(whole))
    assert load_result(out).counts == load_result(tmp_path / "whole").counts
    gaps = re.compile(r"^Not tested:\n((?:  .*\n)+)", re.MULTILINE)
    assert gaps.search(done.stdout)[1] == gaps.search(whole)[1]
    assert (out / "summary.md").read_text().count("bit rot: no volumes") == 1
    assert table_in(report(tmp_path, "whole").stdout) == table_in(whole)


def test_a_parent_folder_is_searched(parts, project, tmp_path):
    """Neither a copy of a job nor an earlier merged report in it counts as another run."""
    shutil.copytree(project / "artifacts", tmp_path / "all")
    shutil.copytree(parts[0], tmp_path / "all/copy")
    for out in ("all/merged", "all/merged", "other"):
        done = report(tmp_path, "all", parts[1], "--out", out)
        assert done.returncode == 0
        assert [row[3] for row in table_in(done.stdout)] == ["intact"] * len(ROWS)
    assert report(tmp_path, "other").returncode == 0


@pytest.mark.parametrize("present", [(0, 2), (0,)])
def test_a_missing_job_is_never_green(parts, present, tmp_path, out):
    """Its tests are named, even if a single folder is left."""
    done = report(tmp_path, *(parts[index] for index in present))
    assert_is_not_green(done, out)
    for text in (done.stdout, (out / "summary.md").read_text(), (out / "report.html").read_text()):
        assert "test_a.py::test_b: no job ran it" in text
        assert "test_a.py::test_a: no job" not in text
    assert_is_not_green(report(tmp_path, out), out)


def test_a_failure_outweighs_a_missing_job(lossy, tmp_path):
    """The report says both."""
    done = report(tmp_path, lossy)
    assert done.returncode == 1
    assert "no job ran test_a, test_c" in done.stdout


@pytest.mark.parametrize("signal", ["SIGTERM", "SIGKILL"])
def test_a_job_that_was_stopped_is_never_green(job, parts, signal, tmp_path, out):
    """That holds even beside a second try that has passed."""
    job(tmp_path / "stopped", 3, SIGNAL=signal)
    with (tmp_path / "stopped/histories.ndjson").open("a") as histories:
        histories.write('{"half a line')
    done = report(tmp_path, *parts, "stopped")
    assert_is_not_green(done, out)
    assert "test_a.py::test_e: the job in stopped did not finish it" in done.stdout
    result, _, _, data, *_ = row_in(done.stdout, "e")
    assert (result, data) == ("interrupted", "intact in 1 of 1 run; 1 more without a verdict")
    assert list(read_histories(out / "histories.ndjson"))


@pytest.mark.parametrize("journal", [None, "", "garbage\n"])
def test_a_folder_without_a_readable_run_is_never_green(parts, journal, tmp_path, out):
    """Its job may have died before its first test."""
    (tmp_path / "broken").mkdir()
    if journal is not None:
        (tmp_path / "broken/journal.ndjson").write_text(journal)
    done = report(tmp_path, *parts, "broken")
    assert_is_not_green(done, out)
    assert "Incomplete: broken" in done.stdout


@pytest.mark.parametrize("workers", ["-n0", "-n2"])
def test_a_deselected_test_is_not_missing(job, workers, tmp_path):
    """It is named, and only the tests that `-k` has left are required."""
    for group in (1, 2, 3):
        job(tmp_path / f"jobs/{group}", group, "-k", "test_d or test_e", workers)
    done = report(tmp_path, "jobs")
    assert done.returncode == 0
    assert "deselected in every job: test_a, test_b, test_c, test_skipped\n" in done.stdout
    done = report(tmp_path, "jobs/1", "jobs/2")
    assert done.returncode == 2
    assert re.findall(r"::(\S+): no job ran it", done.stdout) == ["test_e"]


def test_jobs_that_select_by_name_keep_the_order_of_the_suite(job, tmp_path):
    """They need no plugin."""
    job(tmp_path / "1", None, "-k", "test_e or test_b")
    job(tmp_path / "2", None, "-k", "test_d")
    done = report(tmp_path, "1", "2")
    assert [row[1] for row in table_in(done.stdout)] == ["b", "d[1]", "d[2]", "e"]


def test_jobs_without_a_chaos_test_have_a_folder(warm_pytest, tmp_path):
    """The second has a plain test, and the third has none."""
    write_project(tmp_path, "def test_a(kill): kill()\ndef test_plain(): pass")
    for group in (1, 2, 3):
        options = ("--splits=3", f"--group={group}", f"--straybit-report=jobs/{group}")
        warm_pytest.run(tmp_path, SIM, "-p", "pytest_split.plugin", *options)
    done = report(tmp_path, "jobs/1", "jobs/2", "jobs/3")
    assert (done.returncode, "2 passed" in done.stdout) == (0, True)


def test_a_later_folder_hides_no_loss(job, parts, lossy, tmp_path, out):
    """The test has one row, and each of its runs has a case of its own."""
    job(tmp_path / "later", 2, "--straybit-seed=7")
    done = report(tmp_path, lossy, lossy, *parts, "later")
    assert done.returncode == 1
    assert row_in(done.stdout, "b")[:4] == ["failed", "b", "Kill", "lost writes in 1 of 3 runs"]
    assert "other tests ran in 3 jobs, but these in fewer: test_a, " in done.stdout
    assert "seeds 0, 7, merged from 5 jobs" in (out / "summary.md").read_text()
    names = [case.get("name") for case in ET.parse(out / "junit.xml").iter("testcase")]
    assert len(names) == len(set(names))
    assert ET.parse(out / "junit.xml").find(".//testcase[@name='test_b']/failure") is not None


def test_the_merged_folder_has_the_evidence(parts, lossy, tmp_path, out):
    """Each test keeps its trials, histories and logs, and `straybit diff` can read them."""
    folders = [parts[0], lossy, parts[2]]
    report(tmp_path, *folders)
    result = load_result(out)
    for test in result.tests:
        assert {result.trials[index].id for index in test.trials} <= {test.id}
    histories = [one for folder in folders for one in read_histories(folder / "histories.ndjson")]
    assert len(list(read_histories(out / "histories.ndjson"))) == len(histories)
    (failed,) = (test for test in result.tests if test.status == "failed")
    assert list((out / failed.kept_logs).iterdir())

    report(tmp_path, *parts, "--out=green")
    comparison = compare_runs(read_run(tmp_path / "green"), read_run(out), noise=Noise())
    assert [row.test for row in comparison.tests if row.change == "worse"] == [failed.id]
    assert not comparison.notes


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["a", "b", "--out=a"], "a is one of the folders to merge"),
        ([".", "--out=a"], "a has a run of its own"),
        (["a", STORED / "0.4/pytest"], "has no list of tests, since straybit 0.4.0 wrote it"),
        (["a", STORED / "0.8/pytest-nats"], "have tested different targets: "),
    ],
)
def test_a_merge_that_would_mislead_is_refused(parts, arguments, message, tmp_path):
    """No folder changes."""
    shutil.copytree(parts[0], tmp_path / "a")
    shutil.copytree(parts[1], tmp_path / "b")
    before = {path: path.read_bytes() for path in tmp_path.rglob("*.*")}
    done = report(tmp_path, *arguments)
    assert (done.returncode, message in done.stderr) == (2, True)
    assert {path: path.read_bytes() for path in tmp_path.rglob("*.*")} == before


def test_a_merged_report_does_not_stand_in_for_its_jobs(parts, lossy, tmp_path):
    """Leaving it out would hide its failure."""
    report(tmp_path, lossy, "--out=earlier")
    assert "earlier is a merged report" in report(tmp_path, "earlier", *parts).stderr


def test_runs_with_other_defences_give_no_rate(job, parts, tmp_path):
    """They have tested another system."""
    job(tmp_path / "none", 1, "--straybit-defences=none")
    assert "with no defences, sim in none" in report(tmp_path, *parts, "none").stderr


def test_two_projects_with_the_same_names_are_told_apart(warm_pytest, tmp_path):
    """`init` gives every project the same names. Its fixture keeps this one on the simulator."""
    for name in ("redis", "etcd"):
        folder = write_project(tmp_path / name, "def test_a(kill): kill()")
        (folder / "straybit.yaml").write_text(name)
        warm_pytest.run(folder, SIM, "--straybit-target=straybit.yaml")
    assert "two versions of straybit.yaml" in report(tmp_path, "redis", "etcd").stderr


@pytest.mark.parametrize(
    "folders", [("0.7/pytest", "0.7/pytest-worse"), ("0.8/pytest-lost", "0.8/pytest-driver")]
)
def test_folders_of_released_versions_are_merged(folders, tmp_path, out):
    """The failure stays, and the report says what those versions did not record."""
    done = report(tmp_path, *(STORED / folder for folder in folders))
    assert done.returncode == 1
    failed = [row for row in table_in(done.stdout) if row[0] == "failed"]
    assert failed
    assert "did not record them" in done.stdout
    assert len(read_run(out).tests) == sum(len(read_run(STORED / one).tests) for one in folders)
