"""Facts about what commands give back: exit codes, files, and the keys and types of their JSON."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir, contextmanager, redirect_stdout
from functools import partial
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from programs import (
    DEPOSIT,
    DISRUPT,
    NO_LATE_WORK,
    ORDER,
    STORED,
    STRAYBIT,
    serve_bank,
    serve_ledger,
    system_variables,
    together,
)
from shapes import describe_file, describe_json

FLIP = "1/gossip-1:gossip-2/up/state/0/version/62"
"""A flip that the gossip checksum rejects, and that spreads without it."""
S3_FLIP = "2/none:s3/up/request=PUT+@/0/body/9"
"""A flip in an upload without a checksum, which any server stores."""


@contextmanager
def _in_empty_folder() -> Iterator[None]:
    with TemporaryDirectory() as folder, chdir(folder):
        yield


def _describe_printed(name: str, printed: object, folder: Path) -> Iterator[str]:
    """Yield the name of the file that holds the same JSON, or else its keys and types."""
    files = [path for path in folder.rglob("*.json") if json.loads(path.read_bytes()) == printed]
    if files:
        yield from (f"{name} prints {path.name}" for path in files)
    else:
        yield from describe_json(name, printed)


def _describe_run(
    name: str, done: subprocess.CompletedProcess[str], out: str, folder: Path
) -> Iterator[str]:
    """Yield the exit code, the shape of what `--json` prints, and that of the files in `out`."""
    yield f"{name}: exits with {done.returncode}"
    if "--json" in done.args and done.stdout:
        yield from _describe_printed(f"{name}: --json", json.loads(done.stdout), folder)
    else:
        print(done.stdout, file=sys.stderr)
    if out and (folder / out).is_dir():
        for path in (folder / out).iterdir():
            yield f"{name}: writes {path.relative_to(folder)}"
            yield from describe_file(f"{name}: {path.name}", path)


def _environment(**variables: str) -> dict[str, str]:
    """Return an environment without an engine, which gives the same answers on every machine."""
    no_engine = {"DOCKER_HOST": f"unix://{Path.cwd()}/no-engine.sock"}
    return os.environ | system_variables() | no_engine | variables


def _run(
    name: str, *words: str, out: str = "", folder: Path = Path(), **variables: str
) -> Iterator[str]:
    """Run straybit in a process of its own, and yield facts about what it gives back."""
    done = subprocess.run(
        [*STRAYBIT, *words],
        cwd=folder,
        env=_environment(**variables),
        stdout=subprocess.PIPE,
        text=True,
        check=False,
    )
    yield from _describe_run(name, done, out, folder)


def _call(name: str, *words: str, out: str = "") -> Iterator[str]:
    """Do the same as `_run` in this process, which saves the time of the imports."""
    from straybit.cli import main

    with (
        patch.dict(os.environ, _environment()),
        patch.object(sys, "argv", ["straybit", *words]),
        redirect_stdout(StringIO()) as printed,
    ):
        try:
            main()
        except SystemExit as end:
            done = subprocess.CompletedProcess(words, int(end.code or 0), printed.getvalue())
    yield from _describe_run(name, done, out, Path())


def check_facts() -> Iterator[str]:
    """Yield facts about the commands that judge a user's own programs."""
    with _in_empty_folder():
        for facts in together(list, [_command_facts(), _follow_facts()]):
            yield from facts
        yield from _run("links without an engine", "links")


def _folder_with_bank(name: str) -> Path:
    folder = Path(name)
    folder.mkdir()
    shutil.copy(STORED / "bank/bank.py", folder)
    return folder


def _command_facts() -> Iterator[str]:
    folder = _folder_with_bank("check")
    with serve_bank() as url:
        run = partial(_run, folder=folder, BANK_URL=url)
        check = ("check", "--through=BANK_URL")
        out = "straybit-out/check"
        yield from run("check COMMAND", *check, "--flips=8", "--", *DEPOSIT, out=out)
        unprotected = ("--fail-under=100", "--", *DEPOSIT, "balance")
        yield from run("check COMMAND below its limit", *check, *unprotected)
    yield from _run("check COMMAND without a server", "check", "--", *DEPOSIT, folder=folder)


def _follow_facts() -> Iterator[str]:
    folder = _folder_with_bank("follow")
    with serve_bank() as url:
        run = partial(_run, folder=folder, BANK_URL=url)
        follow = ("follow", "--through=BANK_URL", "--json")
        yield from run("follow", *follow, "--", *DEPOSIT, out="straybit-out/follow")
        yield from run("follow of an absent value", *follow, "--follow=47.11", "--", *DEPOSIT)


def disruption_facts() -> Iterator[str]:
    """Yield facts about `straybit disrupt`, including the ids that `--repeat` takes."""
    out = "straybit-out/disrupt"
    finding = (*DISRUPT, "--only=charges reply lost", "--json", "--")
    commands = {
        "finding": finding,
        # Only damage without the run's own data gets a second trial.
        "constant": (*finding, "env", "STRAYBIT_ID=7"),
        "stateless": ("disrupt", "--through=LEDGER_URL", NO_LATE_WORK, "--"),
    }

    def disrupt(case: str) -> list[str]:
        name, files = ("disrupt without a state", "") if case == "stateless" else ("disrupt", out)
        folder = Path(case).resolve()
        with serve_ledger(folder) as url:
            return [*_run(name, *commands[case], *ORDER, out=files, folder=folder, LEDGER_URL=url)]

    with _in_empty_folder():
        for facts in together(disrupt, commands):
            yield from facts
        report = json.loads(Path("finding", out, "disruptions.json").read_bytes())
        for entry in report["disruptions"] + report["untried"]:
            yield f"disrupt: {entry['id']} is {entry['message']}, {entry['fault']}"


def system_facts() -> Iterator[str]:
    """Yield facts about the checks of a user's own system and of an S3 server."""
    with _in_empty_folder():
        system = (
            "quick_pair:QuickPair",
            "--bits=1",
            "--field=arg3",
            "--set=hz=20",
            "--lanes=2",
            "--seed=0",
        )
        runs = [
            _run("check SYSTEM", "check", *system, "--out=system", out="system"),
            _run("check s3", "check", "s3", f"--repeat={S3_FLIP}", "--out=s3", out="s3"),
            _run("check of an unknown system", "check", "no-such-system"),
        ]
        for facts in together(list, runs):
            yield from facts


def json_facts() -> Iterator[str]:
    """Yield facts about the commands that work with the reference cluster."""
    with _in_empty_folder():
        scenario = ("run", "flip-under-latency", "--backend=sim", "--json")
        yield from _call("run", *scenario, "--defences=2008", "--out=run", out="run")
        yield from _call("report", "report", "run", "--json")
        replay = (
            "replay",
            FLIP,
            "--backend=sim",
            "--defences=none",
            "--budget=recovered=1s",
            "--json",
        )
        yield from _call("replay of a dangerous flip", *replay, "--out=replay")

        census = ("campaign", "--census=gossip-1:gossip-2/state", "--field=status", "--json")
        yield from _call(
            "campaign with dangerous bits", *census, "--defences=none", "--out=open", out="open"
        )
        yield from _call(
            "campaign without dangerous bits", *census, "--defences=gossip-crc", "--out=protected"
        )
        yield from _call("diff with new dangerous bits", "diff", "protected", "open", "--json")
        yield from _call("shrink", "shrink", FLIP, "--defences=none", "--json")
        yield from _call("doctor", "doctor", "--json")

        try:
            yield from _call(
                "cluster up",
                "cluster",
                "up",
                "--servers",
                "3",
                "3",
                "--balancers",
                "1",
                "1",
                "--json",
            )
            yield from _call("cluster status", "cluster", "status", "--json")
            yield from _call("restore --plan", "restore", "--plan", "--json")
            yield from _call("restore", "restore", "--json")
        finally:
            stopped = list(_call("cluster down", "cluster", "down", "--json"))
        yield from stopped
        yield from _call("cluster status without a cluster", "cluster", "status")


def run_facts() -> Iterator[str]:
    """Yield facts about a pytest run with hot keys and a storm, and about comparing two runs."""
    with _in_empty_folder():
        shutil.copytree(STORED / "0.7/suite", "suite")
        options = ("--straybit-backend=sim", "--straybit-max-writes=10", "--straybit-report=new")
        done = subprocess.run(
            [sys.executable, "-m", "pytest", "suite", *options],
            env=_environment(STORM_BUDGET_S="0.01"),
            stdout=subprocess.PIPE,
            text=True,
            check=False,
        )
        yield from _describe_run("pytest with a storm", done, "new", Path())
        for test in json.loads(Path("new/result.json").read_bytes())["tests"]:
            yield f"pytest with a storm: {test['id']} has {test['status']}"
            if any("def test_" in storm["failing_test"] for storm in test["storms"]):
                yield f"pytest with a storm: {test['id']} stores a test that repeats its round"

        better, same = str(STORED / "0.7/pytest"), str(STORED / "0.7/pytest-worse")
        yield from _call("diff with a worse run", "diff", better, "new", "--json")
        yield from _call("diff with an equal run", "diff", same, "new", "--json")
        yield from _call("diff with a missing run", "diff", "missing", "new")
