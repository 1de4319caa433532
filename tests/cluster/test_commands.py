"""Commands that need a cluster: replay, a user's own scenario, Ctrl-C, a damaged journal."""

import json
import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from ports import all_listening, listening

from straybit.backends.folders import DATA_VARIABLE
from straybit.cli import main

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
COMMAND = [sys.executable, "-c", "from straybit.cli import main; main()"]
FLIP = "1/gossip-1:gossip-2/up/state/0/version/62"
THREE = ("--gossip-only", "3")


@pytest.fixture
def straybit(tmp_path):
    """Run a command in an empty folder."""

    def run(*args):
        return subprocess.run(
            [*COMMAND, *args],
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
            cwd=tmp_path,
        )

    return run


@pytest.fixture
def in_process(tmp_path, monkeypatch, capsys):
    """Run a command in the same folder, without the cost of a new interpreter."""
    monkeypatch.chdir(tmp_path)

    def run(*args):
        monkeypatch.setattr(sys, "argv", ["straybit", *args])
        with pytest.raises(SystemExit) as ended:
            main()
        stdout, stderr = capsys.readouterr()
        return SimpleNamespace(returncode=ended.value.code, stdout=stdout, stderr=stderr)

    return run


@pytest.mark.parametrize(
    ("on", "flip", "defences", "outcome", "code"),
    [
        ("process", FLIP, "gossip-crc", "DETECTED", 0),
        ("sim", FLIP, "value-bounds", "DETECTED", 0),
        ("process", FLIP, "none", "SPREAD", 1),
        ("sim", f"{FLIP}/repair", "gossip-crc", "SPREAD", 1),
        ("sim", f"{FLIP}/repair", "gossip-crc,entry-digest", "DETECTED", 0),
        ("sim", f"{FLIP}/control", "all", "MASKED", 0),
        ("sim", "1/gossip-1:gossip-2/up/failed/0/owner/1", "all", "INVALID", 2),
    ],
)
def test_a_flip_is_replayed_by_its_id(straybit, in_process, on, flip, defences, outcome, code):
    """The flip id and the defences determine the outcome, and the exit code reports it."""
    run = straybit if (on, outcome) == ("process", "DETECTED") else in_process
    budget = ("--budget", "recovered=1s") if outcome == "SPREAD" else ()  # it never recovers
    done = run("replay", flip, "--backend", on, "--defences", defences, *THREE, *budget, "--json")
    assert done.returncode == code, done.stderr
    result = json.loads(done.stdout)
    assert [t["outcome"] for t in result["trials"]] == [outcome], done.stderr
    assert result["trials"][0]["flips"] == [flip]


def test_a_trial_is_replayed_by_its_id(in_process):
    """A trial id is looked up in the newest run that has it.

    That run is repeated with the same outcome.
    """
    first = in_process(
        "replay",
        FLIP,
        "--backend",
        "sim",
        "--defences",
        "gossip-crc",
        "--out",
        "straybit-out/first",
    )
    assert first.returncode == 0, first.stderr
    again = in_process("replay", "t1")
    assert again.returncode == 0, again.stderr
    assert 'trial t1: the same: "detected" then, "detected" now' in again.stdout


def test_a_printed_line_plays_the_same_again(in_process):
    """The replay lines of a result,
    and the trial's id, play the same flip on a cluster of the same size.
    """
    first = in_process(
        "replay",
        FLIP,
        "--backend",
        "sim",
        "--defences",
        "value-bounds",
        *THREE,
        "--seed",
        "5",
        "--json",
    )
    assert first.returncode == 0, first.stderr
    result = json.loads(first.stdout)
    (trial,) = result["trials"]
    assert trial["replay"] == result["replay"]
    program, *words = shlex.split(result["replay"])
    assert program == "straybit"
    again = json.loads(in_process(*words, "--json").stdout)
    by_id = json.loads(in_process("replay", "t1", "--json").stdout)
    for other in (again, by_id):
        assert other["servers"] == result["servers"] == {"eu": [3, 0]}
        assert (other["defences"], other["seed"], other["replay"]) == (
            ["value-bounds"],
            5,
            result["replay"],
        )
        assert other["trials"][0]["flips"] == [FLIP]
        assert other["trials"][0]["outcome"] == trial["outcome"] == "DETECTED"


@pytest.mark.proof
def test_several_flips_make_one_trial(straybit):
    """Flips on several links are armed at once, and the trial's replay line names them all."""
    flips = [FLIP, "1/gossip-2:gossip-3/up/state/0/version/62"]
    done = straybit("replay", *flips, "--defences", "gossip-crc", "--gossip-only", "3", "--json")
    (trial,) = json.loads(done.stdout)["trials"]
    assert (trial["outcome"], trial["flips"]) == ("DETECTED", flips), done.stderr
    assert trial["replay"].startswith(
        f"straybit replay {flips[0]} {flips[1]} --defences gossip-crc"
    )


@pytest.mark.proof
def test_a_scenario_of_ones_own(straybit):
    """A Python file that defines a scenario is played like the built-in ones."""
    file = str(ROOT / "examples" / "slow_poison.py")
    undefended = straybit("run", file, "--defences", "none", "--json")
    assert undefended.returncode == 1, undefended.stderr
    assert [t["outcome"] for t in json.loads(undefended.stdout)["trials"]] == ["SPREAD"]
    defended = straybit("run", file, "--defences", "gossip-crc")
    assert defended.returncode == 0, defended.stdout


def test_a_damaged_journal_is_no_verdict(straybit, in_process, tmp_path):
    """One bit flipped in a run's journal is noticed, named, and ends in exit 2."""
    played = in_process(
        "replay", FLIP, "--backend", "sim", "--defences", "gossip-crc", *THREE, "--out", "run"
    )
    assert played.returncode == 0
    assert in_process("report", "run").returncode == 0
    journal = tmp_path / "run" / "journal.ndjson"
    data = bytearray(journal.read_bytes())
    data[len(data) // 2] ^= 1
    journal.write_bytes(data)
    done = straybit("report", "run")
    assert done.returncode == 2
    assert "line" in done.stdout + done.stderr
    assert json.loads((tmp_path / "run" / "result.json").read_text())["verdict"] == "no-verdict"


def processes(temporary):
    """Return the ids of the processes that have inherited this temporary folder,
    whoever their parent is now.
    """
    everyone = psutil.process_iter(["environ"])
    return {
        one.pid for one in everyone if (one.info["environ"] or {}).get("TMPDIR") == str(temporary)
    }


FAILING = """
from pathlib import Path
from straybit import scenario

@scenario("fails")
def fails(run):
    names = [*(s.name for s in run.topology.services()), "proxy"]
    Path("pids").write_text(" ".join(str(run.cluster.pid(name)) for name in names))
    with run.phase("wait for the test"):
        run.wait_until(lambda: Path("go").exists(), 60)
    run.expect("two and two are five", False, "they are four")
"""


def test_a_failed_run_leaves_nothing_but_its_folder(tmp_path, until):
    """After exit 1 no process, no listening socket and no temporary folder of ours is left."""
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    (tmp_path / "fails.py").write_text(FAILING)
    command = [*COMMAND, "run", "fails.py", "--out", "run"]
    with subprocess.Popen(
        command,
        stdout=subprocess.PIPE,
        text=True,
        cwd=tmp_path,
        env={**os.environ, "TMPDIR": str(temporary), DATA_VARIABLE: str(temporary)},
    ) as run:
        assert run.stdout is not None
        assert any("wait for the test" in line for line in run.stdout)
        pids = [int(word) for word in (tmp_path / "pids").read_text().split()]
        assert processes(temporary) >= set(pids)
        sockets = listening(pids)
        assert len(sockets) > 20
        (tmp_path / "go").touch()
        run.communicate(timeout=60)
    assert run.returncode == 1
    assert until(lambda: not any(map(psutil.pid_exists, pids)))
    assert processes(temporary) == set()
    assert sockets & all_listening() == set()
    assert list(temporary.iterdir()) == []
    left = {path.name for path in (tmp_path / "run").iterdir()}
    assert left == {
        "journal.ndjson",
        "result.json",
        "report.html",
        "summary.md",
        "junit.xml",
        "logs",
    }


@pytest.mark.parametrize("phase", ["steady state", pytest.param("flips", marks=pytest.mark.proof)])
def test_control_c_leaves_nothing_but_a_report(tmp_path, phase):
    """An interrupted run stops everything, prints one line, and has no verdict."""
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    command = [*COMMAND, "run", "july-2008", "--out", "run"]
    folders = {"TMPDIR": str(temporary), DATA_VARIABLE: str(temporary)}
    run = subprocess.Popen(
        command,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        cwd=tmp_path,
        env={**os.environ, **folders},
    )
    assert run.stdout is not None
    assert any(phase in line for line in run.stdout)
    started = psutil.Process(run.pid).children(recursive=True)
    sockets = listening(process.pid for process in started)
    assert len(sockets) > 20
    assert any(temporary.iterdir())
    os.kill(run.pid, signal.SIGINT)
    _, said = run.communicate(timeout=60)
    assert run.returncode == 130
    assert (
        said.strip().splitlines()[-1]
        == "straybit: interrupted; everything it started has been stopped"
    )
    assert "Traceback" not in said
    assert json.loads((tmp_path / "run" / "result.json").read_text())["verdict"] == "no-verdict"
    assert psutil.wait_procs(started, timeout=5)[1] == []
    assert sockets & all_listening() == set()
    assert list(temporary.iterdir()) == []
