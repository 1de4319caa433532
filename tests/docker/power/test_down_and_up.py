"""What `DownAndUp` does to the containers of a copy."""

import json
import signal

import pytest

from straybit import DownAndUp, TrialFailed

from .test_interruptions import run_interrupted

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODE = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
IDS = {
    "write": {"a": "echo $$ID >>/srv/ids"},
    "read": {"a": "touch /srv/ids; cat /srv/ids"},
    "healthy": {"nodes": "true"},
}


def test_only_a_named_volume_survives(start, compose_file):
    """The nodes start in the order of `depends_on`."""
    server = {
        "command": ["sh", "-c", "sleep 1; exec python3 -m http.server"],
        "healthcheck": {"test": "ss -ltn | grep :8000", "interval": "0.5s", "retries": 100},
    }
    client = {
        "command": ["bash", "-c", ": </dev/tcp/b/8000 && exec sleep infinity"],
        "depends_on": {"b": {"condition": "service_healthy"}},
        "hostname": "till",
        "volumes": ["kept:/srv", "/mnt"],
    }
    file = compose_file({"a": NODE | client, "b": NODE | server}, **IDS)
    file.write_text(json.dumps(json.loads(file.read_text()) | {"volumes": {"kept": {}}}))
    cluster = start(file, budget_s=20)
    cluster.exec("a", "touch /srv/own /mnt/own /opt/own")

    for _ in range(2):
        with cluster.trial(DownAndUp("nodes")) as trial:
            pass
        trial.expect_recovered()
    assert cluster.exec("a", "hostname; ls /*/own").split() == ["till", "/srv/own"]
    assert trial.history.faults[0].diagnosis is None


def test_data_outside_volumes_is_lost_only_in_the_copy(up, start, compose_file):
    """The failure names its folder."""
    file = compose_file({"a": NODE, "b": NODE}, **IDS)
    cluster = start(up(file, "echo 19.99 >/srv/price"))
    assert cluster.exec("a", "ls /srv/price")

    trial = cluster.trial(DownAndUp("a"))
    with pytest.raises(TrialFailed, match="missing on a"):
        trial.play()
    diagnosis = trial.history.faults[0].diagnosis
    assert diagnosis.evidence == "a keeps its data in /srv, which is in no volume."
    assert "price" not in cluster.exec("a", "ls /srv")


SUITE = """
import os
from straybit import DownAndUp
from straybit.targets.compose.maintenance.recreation import ContainerRecreation

def test_down(cluster):
    step = ContainerRecreation.start
    ContainerRecreation.start = lambda self: (step(self), os.kill(os.getpid(), {number}))
    cluster.trial(DownAndUp("nodes")).play()
"""


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT], ids=lambda one: one.name)
@pytest.mark.parametrize("volumes", [[], ["/srv"]], ids=["layer", "volume"])
def test_an_interruption_leaves_nothing(up, compose_file, volumes, number):
    """The new containers are removed with or without private disks; the fixtures check that."""
    nodes = {"a": NODE | {"volumes": volumes}, "b": NODE}
    file = up(compose_file(nodes, **IDS), "touch /srv/price")
    run_interrupted(file, SUITE.format(number=int(number)), number)
