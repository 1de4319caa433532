"""A compose file that was written for 0.3, with every key of `x-straybit`:
`stored/bank/compose.yaml`.

`stored/0.3/way-compose.json` is what `straybit follow --json -- python3 -S bank.py` printed for it.
"""

import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from programs import STORED, STRAYBIT

from straybit import Compose
from straybit.chaos.errors import TargetError
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


def output_of(*words):
    """Run a command that must succeed, and return what it printed."""
    done = subprocess.run(words, stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(scope="module", autouse=True)
def _bank(docker_engine, tmp_path_factory):
    """Run the application on a free port, with a copy of its folder as the current one."""
    folder = shutil.copytree(STORED / "bank", tmp_path_factory.mktemp("compose") / "bank")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("PORT", str(port))
        patch.setenv("BANK_URL", f"http://127.0.0.1:{port}")
        patch.setenv("COMPOSE_PROJECT_NAME", f"straybit-bank-{os.getpid()}")
        patch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
        try:
            output_of("docker", "compose", "up", "--wait")
            yield
        finally:
            output_of("docker", "compose", "down", "--volumes", "--timeout", "1")


def commands_run():
    """The names of the commands of `x-straybit` that have run since the last call."""
    script = "cat commands.log; : > commands.log"
    return set(output_of("docker", "compose", "exec", "-T", "ledger", "sh", "-c", script).split())


def test_links_are_listed():
    """A line begins with the caller, the callee and its port."""
    (line,) = output_of(*STRAYBIT, "links", "--file=compose.yaml").splitlines()
    assert line.split()[:3] == ["bank", "->", "ledger:9000"]


def test_a_stored_way_is_the_baseline():
    """`straybit follow` uses `reset`, `state` and `notices`,
    and finds the hop as protected as it was.
    """
    baseline = f"--baseline={STORED}/0.3/way-compose.json"
    options = ["--in-place", "--json", baseline]
    way = json.loads(output_of(*STRAYBIT, "follow", *options, "--", "python3", "-S", "bank.py"))
    (deposit,) = (hop for hop in way["hops"] if hop["message"] == "POST /deposits")
    assert "turned a deposit away" in deposit["noticed_by"]
    assert commands_run() == {"reset", "state"}


def test_traffic_for_the_original_is_refused_with_the_upgrade_step():
    """The file now stands for a copy, which its `traffic` would miss."""
    with pytest.raises(TargetError, match="(?s)would reach your own containers.*`copy: false`"):
        with start_target(Compose("compose.yaml")):
            pass
    assert commands_run() == set()


def test_the_file_is_a_target_after_the_upgrade_step():
    """A trial sends the `traffic`, and the line that `notices` names is a detection."""
    Path("attach.yaml").write_text("x-straybit-for: compose.yaml\nx-straybit: {copy: false}\n")
    printed = output_of(
        sys.executable, "-m", "pytest", "test_bank.py", "--straybit-target=attach.yaml"
    )
    assert "1 passed" in printed
    assert commands_run() == {"reset", "state"}
