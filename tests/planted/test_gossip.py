"""The manual's tests fail on every defective gossip cluster, and pass on every correct one.

One run of pytest in a copy of gossip/ plays all selected cases; `-s` shows its output.
`pytest tests/planted -m proof -s` plays them beside four busy loops, and prints each verdict.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]

PROJECT = Path(__file__).with_name("gossip")
BUSY_LOOPS = 4
MAX_RUNS = 3
"""How often a case without a verdict is played. A wrong verdict is final."""


class Case(NamedTuple):
    """A test of gossip/test_manual.py, and the defects of gossip/node.py, joined by `+`.

    `cause` is a pattern for the message of the failure. A correct cluster has none.
    """

    test: str
    defects: str
    cause: str = ""

    def __str__(self):
        return f"{self.test}[{self.defects}]"


class Result(NamedTuple):
    verdict: str
    message: str
    witness: list[str]


WRONG_PRICE = r"price (?!19\.99)\S*\d"
SPREAD = rf"(?=.*gossip-3).*{WRONG_PRICE}"

CASES = [
    Case("test_crc", "none"),
    Case("test_crc", "burst"),
    Case("test_crc", "no-crc", "gossip-crc did not notice"),
    Case("test_crc", "applies", WRONG_PRICE),
    Case("test_crc", "applies+forwards", SPREAD),
    Case("test_crc", "applies+forwards+overwritten", SPREAD),
    Case("test_crc", "deletes", "owner ann|price 19.99"),
    Case("test_crc", "unhealthy", "the decoder is stuck"),
    Case("test_crc", "crashes", "panic: cannot decode"),
    Case("test_partition", "none"),
    Case("test_partition", "waits-for-peers"),
    Case("test_partition", "rejoin-crashes", "panic: cannot merge"),
    Case("test_partition", "rejoin-hangs", "gossip-3: it did not finish"),
    Case("test_partition", "loses-price", "price 19.99"),
    Case("test_partition", "loses-owner", "owner ann"),
    Case("test_partition", "never-rejoins", "the merge is stuck"),
    Case("test_partition", "slow-rejoin", "still merging"),
    Case("test_kill", "none"),
    Case("test_kill", "loses-price", "price 19.99"),
    Case("test_kill", "loses-owner", "owner ann"),
    Case("test_kill", "never-rejoins", "the merge is stuck"),
    Case("test_pause", "none"),
    Case("test_crc_during_partition", "none"),
    Case("test_crc_during_partition", "applies+forwards+overwritten", SPREAD),
    Case("test_crc_before_kill", "none"),
    Case("test_crc_before_kill", "applies+forwards+overwritten", SPREAD),
    Case("test_two_flips", "none"),
    Case("test_two_flips", "applies+forwards", WRONG_PRICE),
    # Only `trial.watch` sees these defects, because the node seems healthy for a while.
    Case("test_crc_watched", "none"),
    Case("test_crc_watched", "deaf", "gossip-2: cannot hear"),
    Case("test_partition_watched", "none"),
    Case("test_partition_watched", "relapses", "the merge was undone"),
    Case("test_kill_watched", "none"),
    Case("test_kill_watched", "relapses", "the merge was undone"),
]


def play(cases, folder):
    """Start a new cluster, and return the result of each case."""
    shutil.copytree(PROJECT, folder, dirs_exist_ok=True)
    (folder / "cases.json").write_text(json.dumps([(case.test, case.defects) for case in cases]))
    env = {**os.environ, "COMPOSE_PROJECT_NAME": f"straybit-planted-{os.getpid()}"}
    tests = [f"test_manual.py::{case}" for case in cases]

    def run(*words, check=True):
        subprocess.run(words, cwd=folder, env=env, check=check)

    try:
        run("docker", "compose", "up", "--detach")
        run(sys.executable, "-m", "pytest", "-v", "--tb=line", *tests, check=False)
    finally:
        run("docker", "compose", "down", "--timeout=0")
    results = json.loads((folder / "results.json").read_text())
    return {case: Result(**results[str(case)]) for case in cases}


def assert_is_right(case, result):
    """Check the verdict and its cause, and that the nodes met the fault and their defects."""
    about = f"{case}: {result}"
    assert result.verdict == ("failed" if case.cause else "passed"), about
    assert re.search(case.cause, result.message, re.DOTALL), about
    assert {"damage", "rejoin"} & set(result.witness), about
    assert set(case.defects.split("+")) <= {"none", *result.witness}, about


@pytest.fixture(scope="module")
def results(request, docker_engine, tmp_path_factory):
    """The results of the cases that were selected, for example with `-k`."""
    undecided = [
        item.callspec.params["case"]
        for item in request.session.items
        if getattr(item, "function", None) is test_the_verdict_is_right
    ]
    results = {}
    for _ in range(MAX_RUNS):
        results |= play(undecided, tmp_path_factory.mktemp("gossip"))
        undecided = [case for case in undecided if results[case].verdict == "no verdict"]
        if not undecided:
            break
    return results


@pytest.mark.parametrize("case", CASES, ids=str)
def test_the_verdict_is_right(case, results):
    """A defective cluster fails with its real cause, and a correct one passes."""
    assert_is_right(case, results[case])


@pytest.fixture(scope="module")
def busy_results(docker_engine, tmp_path_factory):
    """The results of one run of all cases on a busy machine."""
    spin = f"import os\nwhile os.getppid() == {os.getpid()}: pass"
    with ExitStack() as loops:
        for _ in range(BUSY_LOOPS):
            loop = loops.enter_context(subprocess.Popen([sys.executable, "-c", spin]))
            loops.callback(loop.kill)
        return play(CASES, tmp_path_factory.mktemp("busy"))


@pytest.mark.proof
def test_a_busy_machine_causes_no_wrong_verdict(busy_results):
    """Nine of ten cases still have a verdict."""
    for case, result in busy_results.items():
        kind = "defective" if case.cause else "correct"
        print(f"{result.verdict:<12}{kind:<11}{case}")
    decided = [case for case in CASES if busy_results[case].verdict != "no verdict"]
    for case in decided:
        assert_is_right(case, busy_results[case])
    assert len(decided) >= 0.9 * len(CASES)
