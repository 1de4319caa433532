"""A test that runs several times has one row, and a later pass hides no harm."""

import re

import pytest
from lossy_project import SIM, row_in, table_in, write_project

from straybit.report.write import load_result

REPEATED = """
import pytest
from straybit import InvalidTrial

@pytest.fixture
def step(request):
    return request.node.callspec.params["__pytest_repeat_step_number"]

def test_lossy(kill, step): kill(loses=step in (0, 2))

@pytest.mark.parametrize("n", ["1-4", "2-4"])
def test_sound(kill, n): kill()

def test_mixed(kill, step):
    if step == 0:
        pytest.skip("not now")
    kill()
    if step == 1:
        raise InvalidTrial("the moon was full")

def test_asserts(kill, step):
    kill()
    assert step

@pytest.mark.xfail
def test_expected(kill, step): kill(loses=step == 0)
"""
RATES = {
    "lossy": ("failed", "lost writes in 2 of 4 runs"),
    "sound[1-4]": ("passed", "intact in 4 of 4 runs"),
    "sound[2-4]": ("passed", "intact in 4 of 4 runs"),
    "mixed": ("error", "intact in 2 of 2 runs; 1 more skipped, 1 more without a verdict"),
    "asserts": ("failed", "failed in 1 of 4 runs, intact in 4 of 4 runs"),
    "expected": ("xfailed", "lost writes in 1 of 4 runs"),
}


@pytest.mark.slow  # needs pytest-repeat
@pytest.mark.parametrize("workers", ["-n0", "-n2"])
def test_repeats_give_a_rate(warm_pytest, tmp_path, workers):
    """Parameters keep their rows, even if they look like repetitions."""
    write_project(tmp_path, REPEATED)
    options = ("-p", "pytest_repeat", "--count=4", "--straybit-report=out", workers)
    output = warm_pytest.run(tmp_path, SIM, *options).stdout.str()
    assert [(row[1], (row[0], row[3])) for row in table_in(output)] == list(RATES.items())
    assert re.fullmatch(r"data not restored in 2 of 4 runs, up to .*s", row_in(output, "lossy")[4])

    summary = (tmp_path / "out/summary.md").read_text()
    page = (tmp_path / "out/report.html").read_text()
    assert len(re.findall(r"^\| .* \| `test_", summary, re.MULTILINE)) == len(RATES)
    assert page.count('<details class="test ') == len(RATES)
    for name, (status, rate) in RATES.items():
        assert f" {status} | `test_{name}` | **{rate}" in summary
        assert f'<span class="gist">{rate}' in page
    assert set(re.findall(r'href="#(test-\d+)"', page)) <= set(re.findall(r' id="(.*?)"', page))
    assert "'test_a.py::test_lossy[1-4]' -p pytest_repeat --count=4 " in summary


RERUN = """
from straybit import InvalidTrial

def test_lossy(kill, request): kill(loses=request.node.execution_count < 3)

def test_unsure(kill, request):
    kill()
    if request.node.execution_count == 1:
        raise InvalidTrial("the moon was full")
"""


def test_a_rerun_hides_no_loss(warm_pytest, tmp_path):
    """pytest's result stays a pass. An attempt that only had no verdict is no run."""
    write_project(tmp_path, RERUN)
    options = ("-p", "pytest_rerunfailures", "--reruns=2", "--straybit-report=out")
    done = warm_pytest.run(tmp_path, SIM, *options)
    assert done.ret == 0
    assert [(row[0], row[3]) for row in table_in(done.stdout.str())] == [
        ("rerun", "lost writes in 2 of 3 runs"),
        ("passed", "intact"),
    ]
    summary = (tmp_path / "out/summary.md").read_text()
    assert "| ⚠️ rerun | `test_lossy` | **lost writes in 2 of 3 runs" in summary
    header = (tmp_path / "out/report.html").read_text().partition("</header>")[0]
    assert "lost writes in 2 of 3 runs" in header


OWN_ATTEMPT = """
import pytest
from straybit import InvalidTrial, Kill
from straybit.chaos.errors import Retry

attempts = []

def test_lossy(cluster, store, kill):
    attempts.append(1)
    if len(attempts) > 1:
        return kill()
    with cluster.trial(Kill("gossip-2")) as trial:
        trial.watch(1)
        store.popitem()
    trial.expect_outcome(trial.record.outcome)
    raise InvalidTrial("the machine stalled", retry=Retry.AGAIN)
"""


def test_straybits_own_attempts_hide_no_loss(warm_pytest, tmp_path):
    """The test has allowed the loss, and then lost its verdict."""
    write_project(tmp_path, OWN_ATTEMPT)
    output = warm_pytest.run(tmp_path, SIM, "--straybit-report=out").stdout.str()
    assert load_result(tmp_path / "out").tests[0].earlier_attempts
    assert row_in(output, "lossy")[3] == "lost writes in 1 of 2 runs"


STORMS = """
from straybit import Kill, Storm

def test_short(cluster):
    with cluster.trial(Storm(rounds=1, hold_s=[1])): pass

def test_whole(cluster):
    with cluster.trial(Storm(faults=[Kill], rounds=1, hold_s=[1])): pass
"""


def test_a_green_storm_says_how_little_it_has_done(warm_pytest, tmp_path):
    """Its first and last round have no fault."""
    write_project(tmp_path, STORMS)
    output = warm_pytest.run(tmp_path, SIM, "--straybit-report=out").stdout.str()
    short, whole = table_in(output)
    assert short[0] == "passed"
    assert re.fullmatch(r"Storm \(only \d of \d+ kinds\)", short[2])
    assert whole[2] == "Storm"
    for name in ("summary.md", "report.html"):
        text = (tmp_path / "out" / name).read_text()
        assert len(re.findall(r"Storm: only \d of \d+ kinds", text)) == 1
        assert "; faults took effect in 1 round" in text
    assert output.count("; faults took effect in 1 round.") == 2
