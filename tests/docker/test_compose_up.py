"""Plain `docker compose up`:
the commands in the file's header, and straybit's commands on that cluster.
"""

import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from textwrap import dedent
from types import SimpleNamespace

import msgspec
import pytest

from straybit_nodes.defences import DEFENCES
from straybit_nodes.gossip.rules import Rules

pytestmark = [pytest.mark.docker, pytest.mark.alone, pytest.mark.timeout(300)]

ROOT = Path(__file__).parents[2]
PROJECT = "straybit-test-compose-up"
GOSSIP_FLIP = {
    "type": "bitflip",
    "stream": "upstream",
    "attributes": {
        "wire": "gossip",
        "message": "state",
        "ordinal": 0,
        "field": "generation",
        "bits": [40],
    },
}


def header_commands():
    """Return the indented lines at the top of compose.yaml."""
    header = (ROOT / "compose.yaml").read_text().partition("\nname:")[0]
    return dedent("".join(re.findall(r"^#(   .*\n)", header, re.MULTILINE)))


NETWORK_NUMBERS = itertools.count(os.getpid() % 200)


@contextmanager
def project_in(folder, name, **settings):
    """Yield a function that runs shell commands in `folder`,
    on a new project that is removed at the end.
    """
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    environment = {
        **os.environ,
        **settings,
        "COMPOSE_PROJECT_NAME": name,
        "STRAYBIT_S3_PORT": str(port),
        "STRAYBIT_NET": f"10.209.{next(NETWORK_NUMBERS)}",
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "no_proxy": "127.0.0.1",
    }

    def shell(commands, exit_code=0):
        words = ["bash", "-ec", commands.replace("127.0.0.1:2008", f"127.0.0.1:{port}")]
        done = subprocess.run(
            words, cwd=folder, env=environment, capture_output=True, text=True, check=False
        )
        assert exit_code in (None, done.returncode), done.stdout + done.stderr[-2000:]
        return done

    try:
        yield shell
    finally:
        shell("docker compose down -v --timeout 0")


@pytest.fixture(scope="module")
def by_hand(docker_engine, tmp_path_factory):
    """The cluster after the header's commands have run in a fresh clone, without an image.

    Its timeouts are longer, since the machine may be busy.
    """
    folder = tmp_path_factory.mktemp("compose-up")
    ignored = [line.strip("/") for line in (ROOT / ".gitignore").read_text().split()]
    left_out = shutil.ignore_patterns(".git", *ignored)
    shutil.copytree(ROOT, folder, ignore=left_out, dirs_exist_ok=True)
    assert not (folder / "build").exists()
    image = f"{PROJECT}:{os.getpid()}"
    rules = msgspec.json.encode(Rules().slowed(4)).decode()
    with project_in(folder, PROJECT, STRAYBIT_RULES=rules, STRAYBIT_IMAGE=image) as shell:
        yield SimpleNamespace(shell=shell, output=shell(header_commands()).stdout)
    shell(f"docker rmi {image}")


def status(shell):
    return json.loads(shell("straybit cluster status --json", exit_code=None).stdout)


def test_restore_ends_a_flip_in_gossip(docker_engine, tmp_path, until):
    """In three gossip nodes without defences, `status` shows the wrong value of a flip,
    and `restore` removes it.
    """
    with project_in(tmp_path, f"{PROJECT}-gossip", STRAYBIT_DEFENCES="none") as shell:
        shell("straybit compose --gossip-only 3 --out compose.yaml; docker compose up --wait")
        until(lambda: shell("straybit cluster status", exit_code=None).returncode == 0, 60)
        assert status(shell)["defences"] == []
        toxics = "$(docker compose port proxy 8474)/proxies/gossip-1:gossip-2/toxics"
        shell(f"curl -sf \"{toxics}\" -d '{json.dumps(GOSSIP_FLIP)}'")
        until(lambda: any(node["wrong"] for node in status(shell)["nodes"]), 60)
        assert "Something is wrong" in shell("straybit cluster status", exit_code=1).stdout
        assert "Restored in" in shell("straybit restore").stdout
        assert status(shell)["ok"]


def test_three_commands_end_in_bad_digest(by_hand):
    """The header's commands, which the docs repeat, flip one bit:
    nothing is stored, and the next upload succeeds.
    """
    commands = re.split(r"(?<!\\)\n", header_commands().strip())
    assert len(commands) == 3
    assert f"```sh\n{header_commands()}```" in (ROOT / "docs/tutorial/incidents.md").read_text()
    assert "<Code>BadDigest</Code>" in by_hand.output
    download = "curl -s 127.0.0.1:2008/photos/greeting"
    assert "<Code>NoSuchKey</Code>" in by_hand.shell(download).stdout
    assert "BadDigest" not in by_hand.shell(commands[-1]).stdout
    assert by_hand.shell(download).stdout == "hello"


def test_status_finds_the_cluster(by_hand, until):
    """`status` lists every node and the defences of the compose project,
    and says which cluster that is.
    """
    found = until(lambda: (seen := status(by_hand.shell))["ok"] and seen, 60)
    assert (found["backend"], found["defences"], len(found["nodes"])) == (
        "docker",
        sorted(DEFENCES),
        19,
    )
    done = by_hand.shell("straybit cluster status")
    assert f"Using the cluster of the compose project {PROJECT}." in done.stderr
    assert "All is well." in done.stdout


def test_only_the_cluster_that_is_meant_is_used(by_hand):
    """Neither a folder that was named nor another project leads to this cluster."""
    assert (
        "compose project"
        not in by_hand.shell("straybit restore --cluster elsewhere", exit_code=2).stderr
    )
    other = by_hand.shell(f"COMPOSE_PROJECT_NAME={PROJECT}-other straybit restore", exit_code=2)
    assert f"the compose project {PROJECT}-other runs no cluster" in other.stderr


def test_restore_brings_back_missing_nodes(by_hand):
    """`status` shows a stopped node and a paused one, and `restore` brings both back."""
    shell = by_hand.shell
    shell("docker compose stop storage-3; docker compose pause storage-8")
    found = status(shell)
    assert not found["ok"]
    assert [node["name"] for node in found["nodes"] if node["state"] == "out of service"] == [
        "storage-3",
        "storage-8",
    ]
    assert "19 services" in shell("straybit restore --plan").stdout
    assert "restarted first: storage-3, storage-8" in shell("straybit restore --budget 180").stdout
    assert {node["state"] for node in status(shell)["nodes"]} == {"running"}
