"""What a user sees of unnamed checks, of a node without a log, and of a container's limits."""

import json
import os
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

# It checks its ids when it starts. `ON_DAMAGE` is what it does about a changed one.
STORE = """
echo "WARNING: corruption may go unnoticed"
touch /data/ids
if grep -Eqv '^sbdata.{8}0' /data/ids; then
    echo "warning: failed to reach a peer"
    echo '{"level":"error","msg":"cannot load the file","error":"walpb: crc mismatch"}'
    ON_DAMAGE
fi
touch /dev/shm/up
exec sleep infinity
"""
COMMANDS = {
    "healthy": {"db": "test -e /dev/shm/up"},
    "write": {"db": "echo $$ID | tee -a /backup >>/data/ids"},
    "read": {"db": "test -e /dev/shm/up && cat /data/ids"},
}
ROT = "def test_rot(cluster):\n    cluster.trial(BitRot('db')).play()\n"
KILL = "def test_kill(cluster):\n    cluster.trial(Kill('db')).play()\n"


@pytest.fixture
def run_suite(docker_engine, tmp_path):
    """Return the output of `pytest -v` on one store."""

    def run(tests, on_damage="exit 1", **settings):
        store = {
            "image": "python:3.12-slim",
            "init": True,
            "command": ["sh", "-c", STORE.replace("ON_DAMAGE", on_damage)],
            "volumes": ["ids:/data"],
        }
        model = {
            "name": f"straybit-logs-and-limits-{os.getpid()}",
            "services": {"db": store | settings},
            "volumes": {"ids": {}},
            "networks": {"default": {"internal": True}},
            "x-straybit": COMMANDS,
        }
        (tmp_path / "compose.yaml").write_text(json.dumps(model))
        (tmp_path / "test_it.py").write_text(f"from straybit import BitRot, Kill\n{tests}")
        words = [sys.executable, "-m", "pytest", "-v", "-n0", "--straybit-target=compose.yaml"]
        done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
        sys.stdout.write(done.stdout)
        return done.stdout

    return run


@pytest.mark.parametrize(
    ("on_damage", "result"),
    [("cp /backup /data/ids", "PASSED"), ("exit 1", "FAILED")],
)
def test_an_unnamed_check_is_shown_with_its_pattern(run_suite, on_damage, result):
    """The other lines of a restart are left out."""
    output = run_suite(ROT, on_damage)
    assert result in output
    assert 'disk-checksum: "crc mismatch"' in output
    assert "warning:" not in output.lower()


def test_a_log_is_needed_only_to_tell_a_refusal_from_a_crash(run_suite):
    """A kill needs none."""
    output = run_suite(KILL + ROT, logging={"driver": "none"})
    assert "1 passed, 1 error" in output
    assert "needs the log of db" in output


AT_LIMITS = """
def test_processes(cluster):
    cluster.exec("db", "for i in $(seq 99); do sleep 0.5 & done; wait")

def test_memory(cluster):
    with cluster.trial():
        cluster.exec("db", "python3 -c 'bytearray(1 << 29)' || true")
"""


def test_a_limit_is_named_and_gives_no_verdict(run_suite):
    """The next test has a verdict again."""
    output = run_suite(AT_LIMITS + KILL, pids_limit=60, mem_limit="64m", memswap_limit="64m")
    assert "No verdict: db reached its pids_limit of 60" in output
    assert "No verdict: db reached its mem_limit of 64 MiB" in output
    assert "1 passed, 2 errors" in output


def test_a_limit_that_is_too_low_for_any_test_is_named(run_suite):
    """The user's commands are not blamed."""
    output = run_suite(KILL, pids_limit=10)
    assert "Before any fault, db " in output
    assert "its pids_limit of 10" in output
