"""What `straybit check` and `straybit follow` of 0.3 stored still works.

The files are in `stored/0.3/`.
| file | command |
|---|---|
| `way.json` | `straybit follow --through BANK_URL --json -- python -S bank.py` in `bank/` |
| `repeat.txt` | the key `replay` of a trial, from a check of `suite/` and one of `bank.py balance` |
| `system/result.json` | `straybit check valkey_pair:ValkeyPair --bits 1 --field arg3 --out system` |
"""

import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest
from programs import DEPOSIT, STORED, STRAYBIT, serve_bank, serve_shop, system_variables

REPEAT_TEST, REPEAT_COMMAND = map(shlex.split, (STORED / "0.3/repeat.txt").read_text().splitlines())
FOLLOW = ("follow", "--through=BANK_URL", "--follow=19.99")


@pytest.fixture(autouse=True)
def _in_a_copy(tmp_path, monkeypatch):
    """Work in a folder with the bank and the shop."""
    for folder in ("bank", "suite"):
        shutil.copytree(STORED / folder, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)


def run(*words, **variables):
    """Run straybit in a process of its own, and return its exit code."""
    return subprocess.call([*STRAYBIT, *words], env=os.environ | system_variables() | variables)


def read(path):
    return json.loads(Path(path).read_bytes())


def flips_and_outcomes(path):
    """The flip id and the outcome of each trial in a result."""
    return {(*trial["flips"], trial["outcome"]) for trial in read(path)["trials"]}


def hops(path):
    """What identifies each hop in the output of `straybit follow`, and its verdict."""
    keys = ("caller", "callee", "sender", "receiver", "message", "verdict")
    return [[hop[key] for key in keys] for hop in read(path)["hops"]]


def test_a_way_is_a_baseline_in_the_folder_that_is_written_again():
    """The bank is as protected as it was, and the new way.json names the same hops."""
    Path("out").mkdir()
    shutil.copy(STORED / "0.3/way.json", "out")
    with serve_bank() as url:
        assert (
            run(*FOLLOW, "--baseline=out/way.json", "--out=out", "--", *DEPOSIT, BANK_URL=url) == 0
        )
    assert Path("out/way.svg").is_file()
    assert hops("out/way.json") == hops(STORED / "0.3/way.json")


def test_a_way_fails_the_run_if_a_hop_lost_its_checksum():
    """The same baseline finds that the bank no longer verifies deposits."""
    with serve_bank(verify=False) as url:
        assert run(*FOLLOW, f"--baseline={STORED}/0.3/way.json", "--", *DEPOSIT, BANK_URL=url) == 1


def test_a_way_fails_the_run_if_a_protected_hop_is_not_seen(capfd):
    """The way of the compose application is read, and this client lacks its protected hop:
    it makes no deposit.
    """
    options = ("--through=BANK_URL", "--follow=24.50", f"--baseline={STORED}/0.3/way-compose.json")
    with serve_bank() as url:
        assert run("follow", *options, "--", *DEPOSIT, "balance", BANK_URL=url) == 1
    assert "POST /deposits" in capfd.readouterr().err


def test_the_command_that_repeats_a_flip_of_a_test_still_works(warm_pytest, tmp_path):
    """The shop, on another port, notices the same flip again."""
    with serve_shop(tmp_path) as variables:
        assert warm_pytest.run(tmp_path, *REPEAT_TEST[1:], **variables).ret == 0
    flip = REPEAT_TEST[-1].removeprefix("--straybit-repeat=")
    assert flips_and_outcomes("straybit-out/check/repeat/result.json") == {(flip, "DETECTED")}


def test_the_command_that_repeats_a_finding_of_a_command_still_works():
    """The same flip passes again.

    Without a limit, that fails neither the run nor a test in junit.xml.
    """
    with serve_bank() as url:
        assert run(*REPEAT_COMMAND[1:], BANK_URL=url) == 0
    flip = REPEAT_COMMAND[2].removeprefix("--repeat=")
    assert flips_and_outcomes("command/repeat/result.json") == {(flip, "SILENT")}
    assert read("command/repeat/result.json")["verdict"] == "met"
    assert ElementTree.parse("command/repeat/junit.xml").find(".//failure") is None


def test_the_command_that_repeats_a_finding_of_a_system_still_works():
    """The example's subclass of `Replicated` stores the same wrong value again."""
    (finding,) = (
        trial
        for trial in read(STORED / "0.3/system/result.json")["trials"]
        if trial["kind"] == "fault"
    )
    command = finding["replay"].replace("valkey_pair:ValkeyPair", "quick_pair:QuickPair")
    assert run(*shlex.split(command)[1:], "--out=again") == 1
    assert flips_and_outcomes("again/result.json") == {(*finding["flips"], "SILENT")}
