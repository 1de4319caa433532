"""What a user sees of the usual mistakes in a first description."""

import json
import os
import sys

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

# It keeps its ids in a volume, and refuses to start if one of them has changed.
STORE = """
touch /data/ids
if grep -Eqv '^sbdata.{8}0' /data/ids; then
    printf '{"time":"%0400d","message":"read checksum error"}\\n' 0
    exit 1
fi
exec sleep infinity
"""


@pytest.fixture
def run_suite(docker_engine, pytester):
    """Run tests on a copy of a store and a gateway, one after another."""

    def run(description, tests):
        node = {"image": "python:3.12-slim", "init": True}
        model = {
            "name": f"straybit-first-run-{os.getpid()}",
            "services": {
                "store": node | {"command": ["sh", "-c", STORE], "volumes": ["ids:/data"]},
                "gateway": node | {"command": "sleep infinity", "volumes": ["cache:/data"]},
            },
            "volumes": {"ids": {}, "cache": {}},
            "networks": {"default": {"internal": True}},
            "x-straybit": description,
        }
        pytester.makefile(".yaml", compose=json.dumps(model))
        pytester.makepyfile(tests)
        options = ["--straybit-target=compose.yaml", "--straybit-report=out", "--durations=0"]
        pytester.run(sys.executable, "-m", "pytest", "-n0", *options, "--junitxml=junit.xml")
        return json.loads((pytester.path / "out" / "result.json").read_text())["tests"]

    return run


@pytest.fixture
def pytester(request, monkeypatch):
    """pytest's fixture, with the home folder in which Docker finds its settings."""
    home = os.environ["HOME"]
    pytester = request.getfixturevalue("pytester")
    monkeypatch.setenv("HOME", home)
    return pytester


def test_all_mistakes_are_named_at_once_and_tried_once(run_suite):
    """The second test does not attach again."""
    description = {
        "groups": {"all": ["store", "gateway"], "front": ["gateway"]},
        "leader": {"all": "COMMAND"},
        "state": {"all": "echo one", "front": "echo other"},
    }
    first, second = run_suite(description, "def test_a(cluster): ...\ndef test_b(cluster): ...")
    (result,) = first["results"]
    assert result["message"].splitlines()[1:] == [
        "- `leader` of all is still COMMAND; replace that word",
        "- gateway is in the groups all and front, whose `state` differs; "
        "give gateway its own `state`",
    ]
    assert (second["status"], second["results"][0]["message"]) == ("error", result["message"])
    assert second["took_s"] < 1


def test_a_missing_program_is_named(run_suite):
    """Only the running containers can show that."""
    description = {"groups": {"all": ["store", "gateway"]}, "healthy": {"all": "kvv | grep ok"}}
    (test,) = run_suite(description, "def test_a(cluster): ...")
    assert "there is no program kvv in store, gateway, for `healthy`" in first_message(test)


def first_message(test):
    return next(result["message"] for result in test["results"] if result["message"])


ROT_TESTS = """
from straybit import BitRot

def test_the_gateway(cluster):
    cluster.trial(BitRot("gateway")).play()

def test_the_store(cluster):
    with cluster.trial(BitRot("store")) as trial:
        trial.expect_detected()
"""


def test_bit_rot_says_what_to_change(run_suite):
    """A fault that was never applied is no failure, and an unknown rejection is shown."""
    description = {
        "checks": {"disk-checksum": "PATTERN"},
        "write": {"store": "echo $$ID >>/data/ids"},
        "read": {"store": "cat /data/ids"},
    }
    gateway, store = run_suite(description, ROT_TESTS)
    assert gateway["status"] == "error"
    assert "Write BitRot('store')" in first_message(gateway)
    message = first_message(store)
    assert message.startswith("store exited")
    assert 'disk-checksum: "read checksum error"' in message
