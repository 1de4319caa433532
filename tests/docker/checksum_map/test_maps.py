"""`straybit check compose.yaml` on planted holes, on the model, and on real servers."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from witness import in_each, state_of

from straybit.backends.containers.images import images

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800), pytest.mark.usefixtures("folder")]

EXAMPLES = Path(__file__).parents[3] / "examples"
IDS = "node, TCP 7000: requests"
PRICE = "node, UDP 7001: datagrams"
FILE = "node, on disk: /data/ids-*.log"
PROJECT = f"straybit-map-{os.getpid()}"
PAGE = Path("straybit-out/check/report.html")


def compose(*words):
    return subprocess.check_output(["docker", "compose", *words], text=True)


@pytest.fixture
def folder(docker_engine, tmp_path, monkeypatch):
    """The working directory, with a copy of the clusters."""
    skipped = shutil.ignore_patterns("test_*", "__pycache__")
    shutil.copytree(Path(__file__).parent, tmp_path, ignore=skipped, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", PROJECT)
    yield
    compose("down", "--volumes", "--timeout=0")


@pytest.fixture
def check(straybit):
    """Runs the command, compares its exit code, and returns the rows by place."""

    def run(*words, exits=None, **variables):
        done = straybit("check", *words, "--json", env=variables, timeout=900)
        print(done.stderr)
        assert done.returncode in ((0, 1) if exits is None else (exits,))
        (table,) = json.loads(done.stdout)["tables"]
        return {row[0]: dict(zip(table["columns"], row, strict=True)) for row in table["rows"]}

    return run


def places(rows, result):
    return {name for name, row in rows.items() if row["result"] == result}


def add_hint(line):
    with Path("compose.yaml").open("a") as file:
        file.write(f"  {line}\n")


def run_pasted(row, target="compose.yaml", *, runs=1):
    """Return the output of a row's test, which must fail in one of its runs."""
    Path("test_pasted.py").write_text(row["test"])
    words = [sys.executable, "-m", "pytest", "test_pasted.py", f"--straybit-target={target}"]
    for _ in range(runs):
        output = subprocess.run(words, capture_output=True, text=True, check=False).stdout
        if "1 passed" not in output:
            break
    assert "1 failed" in output
    assert "cluster.accept_risk(" in output
    return output


def test_a_link_with_a_checksum_is_told_from_one_without(check):
    """It leaves out the files, for which the nodes would have to restart."""
    rows = check("compose.yaml", "--repeat=node, *P 700*", exits=1, CHECKED="ids")
    assert (places(rows, "protected"), places(rows, "unprotected")) == ({IDS}, {PRICE})


def test_it_finds_the_holes_and_the_checksum(check, straybit):
    """The first run writes its baseline and its page, and a printed test fails in the same way."""
    rows = check("compose.yaml", "--baseline=baseline.json", exits=0, CHECKED="ids")
    assert (places(rows, "protected"), places(rows, "unprotected")) == ({IDS}, {PRICE, FILE})
    assert json.loads(Path("baseline.json").read_text())["places"][IDS] == "protected"
    assert not compose("ps", "--all", "--quiet")

    PAGE.unlink()
    assert straybit("report", PAGE.parent).returncode == 0
    assert "UDP 7001: unprotected" in PAGE.read_text()

    add_hint("groups: {node: [node-1, node-2, node-3]}")
    assert rows[PRICE]["why"] in run_pasted(rows[PRICE])


def test_the_opposite_checksums_give_the_opposite_map(check):
    """A refusal to start is a rejection. All of that happens to copies of the user's cluster."""
    subprocess.run(["env", "CHECKED=price file", "docker", "compose", "up", "--wait"], check=True)
    in_each(PROJECT, "until [ -e /tmp/ids ]; do sleep 0.1; done")
    before = state_of(PROJECT)
    rows = check("compose.yaml", exits=1)
    assert (places(rows, "protected"), places(rows, "unprotected")) == ({PRICE, FILE}, {IDS})
    assert state_of(PROJECT) == before


def test_a_control_finds_nothing_and_the_users_files_are_left_out(check):
    """With `copy: false`, no container is replaced, and no file is tried."""
    add_hint("copy: false")
    add_hint("may_restore: [node-1, node-2, node-3]")
    compose("up", "--wait")
    containers = compose("ps", "--quiet")
    rows = check("compose.yaml", "--control", exits=0)
    assert places(rows, "no check seen") == rows.keys() >= {IDS, PRICE}
    assert FILE not in rows
    assert "No file is tried: that needs a copy" in PAGE.read_text()
    assert compose("ps", "--quiet") == containers
    for text in in_each(PROJECT, "cat /data/ids-0001.log").values():
        assert {line[:6] for line in text.splitlines()} == {"sbdata"}


def test_serf_protects_its_events_but_not_its_state(check):
    """Nobody tells it where to look."""
    file = EXAMPLES / "real-cluster" / "compose.yaml"
    rows = check(file, exits=1)
    assert "gossip, UDP 7946: user crc" in places(rows, "protected")
    assert not [name for name in places(rows, "protected") if "no-crc" in name]
    push_pull = min(name for name in places(rows, "unprotected") if "push_pull" in name)
    # The message is compressed, and the flip may turn one member's name into another's.
    run_pasted(rows[push_pull], file, runs=3)


def test_garage_protects_its_blocks_but_not_its_metadata(check):
    """The printed test of a file fails, too."""
    file = EXAMPLES / "garage" / "compose.yaml"
    rows = check(file, "--repeat=*on disk*", exits=1)
    assert places(rows, "protected") == {"storage, on disk: /var/lib/garage/data/*/*/*.zst"}
    metadata = rows["storage, on disk: /var/lib/garage/meta/db.lmdb/data.mdb"]
    assert "SPREAD" in run_pasted(metadata, file)


@pytest.mark.proof
def test_removing_a_checksum_of_the_model_changes_exactly_its_rows(check):
    """Of the links of storage nodes, only that to gossip loses its protection with the CRC."""
    image = images()["STRAYBIT_IMAGE"]
    words = ["model.yaml", "--repeat=storage*TCP*"]
    storage = "content-checksum read-verify"
    before = check(*words, STRAYBIT_IMAGE=image, DEFENCES=f"{storage} gossip-crc")
    after = check(*words, STRAYBIT_IMAGE=image, DEFENCES=storage)
    protected = places(before, "protected")
    gossip = {name for name in protected if "TCP 8001" in name}
    assert set() < gossip < protected
    assert places(after, "protected") == protected - gossip
