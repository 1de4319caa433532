"""Facts about what commands give back: exit codes, files, and the keys and types of their JSON."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from programs import (
    DEPOSIT,
    DISRUPT,
    ORDER,
    STORED,
    STRAYBIT,
    serve_bank,
    serve_ledger,
    system_variables,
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


def _describe_printed(name: str, printed: object) -> Iterator[str]:
    """Yield the name of the file that holds the same JSON, or else its keys and types."""
    files = [path for path in Path().rglob("*.json") if json.loads(path.read_bytes()) == printed]
    if files:
        yield from (f"{name} prints {path.name}" for path in files)
    else:
        yield from describe_json(name, printed)


def _run(name: str, *words: str, out: str = "", **variables: str) -> Iterator[str]:
    """Run straybit.

    Yield its exit code, the shape of what `--json` prints, and that of the files in `out`.
    """
    no_engine = {
        "DOCKER_HOST": f"unix://{Path.cwd()}/no-engine.sock"
    }  # the same answers on every machine
    environment = os.environ | system_variables() | no_engine | variables
    done = subprocess.run(
        [*STRAYBIT, *words], env=environment, stdout=subprocess.PIPE, text=True, check=False
    )
    yield f"{name}: exits with {done.returncode}"
    if "--json" in words and done.stdout:
        yield from _describe_printed(f"{name}: --json", json.loads(done.stdout))
    else:
        print(done.stdout, file=sys.stderr)
    if out and Path(out).is_dir():
        for path in Path(out).iterdir():
            yield f"{name}: writes {path}"
            yield from describe_file(f"{name}: {path.name}", path)


def check_facts() -> Iterator[str]:
    """Yield facts about the commands that judge a user's own programs."""
    with _in_empty_folder(), serve_bank() as url:
        shutil.copy(STORED / "bank/bank.py", ".")
        check = ("check", "--through=BANK_URL")
        yield from _run(
            "check COMMAND",
            *check,
            "--flips=8",
            "--",
            *DEPOSIT,
            out="straybit-out/check",
            BANK_URL=url,
        )
        unprotected = ("--fail-under=100", "--", *DEPOSIT, "balance")
        yield from _run("check COMMAND below its limit", *check, *unprotected, BANK_URL=url)
        yield from _run("check COMMAND without a server", "check", "--", *DEPOSIT)

        follow = ("follow", "--through=BANK_URL", "--json")
        yield from _run("follow", *follow, "--", *DEPOSIT, out="straybit-out/follow", BANK_URL=url)
        yield from _run(
            "follow of an absent value", *follow, "--follow=47.11", "--", *DEPOSIT, BANK_URL=url
        )
        yield from _run("links without an engine", "links")


def disruption_facts() -> Iterator[str]:
    """Yield facts about `straybit disrupt`, including the ids that `--repeat` takes."""
    with _in_empty_folder(), serve_ledger() as url:
        shutil.copytree(STORED / "0.4/suite", "suite")
        out = "straybit-out/disrupt"
        finding = (*DISRUPT, "--only=charges reply lost", "--json", "--", *ORDER)
        yield from _run("disrupt", *finding, out=out, LEDGER_URL=url)
        report = json.loads(Path(out, "disruptions.json").read_bytes())
        for entry in report["disruptions"] + report["untried"]:
            yield f"disrupt: {entry['id']} is {entry['message']}, {entry['fault']}"

        # Only damage without the run's own data gets a second trial.
        constant = (*DISRUPT, "--only=charges reply lost", "--json", "--", "env", "STRAYBIT_ID=7")
        yield from _run("disrupt", *constant, *ORDER, out=out, LEDGER_URL=url)

        stateless = ("disrupt", "--through=LEDGER_URL", "--", *ORDER)
        yield from _run("disrupt without a state", *stateless, LEDGER_URL=url)


def system_facts() -> Iterator[str]:
    """Yield facts about the checks of a user's own system and of an S3 server."""
    with _in_empty_folder():
        system = (
            "valkey_pair:ValkeyPair",
            "--bits=1",
            "--field=arg3",
            "--set=hz=20",
            "--lanes=2",
            "--seed=0",
        )
        yield from _run("check SYSTEM", "check", *system, "--out=system", out="system")
        yield from _run("check s3", "check", "s3", f"--repeat={S3_FLIP}", "--out=s3", out="s3")
        yield from _run("check of an unknown system", "check", "no-such-system")


def json_facts() -> Iterator[str]:
    """Yield facts about the commands that work with the reference cluster."""
    with _in_empty_folder():
        scenario = ("run", "flip-under-latency", "--backend=sim", "--json")
        yield from _run("run", *scenario, "--defences=2008", "--out=run", out="run")
        yield from _run("report", "report", "run", "--json")
        replay = (
            "replay",
            FLIP,
            "--backend=sim",
            "--defences=none",
            "--budget=recovered=1s",
            "--json",
        )
        yield from _run("replay of a dangerous flip", *replay, "--out=replay")

        census = ("campaign", "--census=gossip-1:gossip-2/state", "--field=status", "--json")
        yield from _run(
            "campaign with dangerous bits", *census, "--defences=none", "--out=open", out="open"
        )
        yield from _run(
            "campaign without dangerous bits", *census, "--defences=gossip-crc", "--out=protected"
        )
        yield from _run("diff with new dangerous bits", "diff", "protected", "open", "--json")
        yield from _run("shrink", "shrink", FLIP, "--defences=none", "--json")
        yield from _run("doctor", "doctor", "--json")

        try:
            yield from _run(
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
            yield from _run("cluster status", "cluster", "status", "--json")
            yield from _run("restore --plan", "restore", "--plan", "--json")
            yield from _run("restore", "restore", "--json")
        finally:
            stopped = list(_run("cluster down", "cluster", "down", "--json"))
        yield from stopped
        yield from _run("cluster status without a cluster", "cluster", "status")
