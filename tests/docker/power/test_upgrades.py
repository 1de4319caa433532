"""What a roll does to the containers of a copy."""

import json
import signal
import subprocess

import pytest
from witness import PRICE

from straybit import InvalidTrial, RollingRestart, TrialFailed
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.errors import UnsupportedError

from .test_interruptions import NODE, run_interrupted, running  # noqa: F401 - a fixture

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

IMAGES = {
    "old": 'ENV VERSION=1 COLOUR=red\nCMD ["sleep", "1000"]',
    "new": 'ENV VERSION=2 COLOUR=blue\nCMD ["sleep", "2000"]',
    "old-volume": 'VOLUME /data\nCMD ["sleep", "1000"]',
    "new-volume": 'VOLUME /data\nCMD ["sleep", "2000"]',
    "without-volume": 'RUN mkdir /data\nCMD ["sleep", "3000"]',
    "broken": 'CMD ["sh", "-c", "echo the format is unknown; exit 3"]',
    "rewriting": 'ENTRYPOINT ["sh", "-c", "echo 0 >/data/price; sync /data/price; sleep 1000"]',
}
MAC = "02:00:00:00:00:2a"
IDS = {"write": {"nodes": "echo $$ID >>/data/ids"}, "read": {"nodes": "cat /data/ids"}}


def image(name):
    tag = f"straybit-upgrade:{name}"
    recipe = f"FROM python:3.12-slim\n{IMAGES[name]}"
    subprocess.run(["docker", "build", "-qt", tag, "-"], input=recipe, text=True, check=True)
    return tag


def test_only_the_image_changes_and_only_in_the_copy(up, start, compose_file, project):
    """The old image's defaults go, and the user's settings stay, even if they are the same."""
    node = {
        "image": image("old"),
        "init": True,
        "volumes": ["/data"],
        "environment": {"COLOUR": "red"},
        "configs": [{"source": "motto", "target": "/etc/shop/motto"}],
        "networks": {"default": {}, "back": {"aliases": ["vault"], "mac_address": MAC}},
    }
    file = compose_file({"a": node}, healthy={"a": "true"}, **IDS)
    model = json.loads(file.read_text()) | {"configs": {"motto": {"content": "cheap"}}}
    model["networks"]["back"] = {"internal": True}
    file.write_text(json.dumps(model))
    cluster = start(up(file, PRICE), budget_s=20)
    identity = f"cat /etc/shop/motto; getent hosts vault; getent hosts {project}-a-1"
    version = "echo $VERSION $COLOUR $(tr -cd 0-9 </proc/1/cmdline)"
    names = cluster.exec("a", identity)
    host_name = cluster.exec("a", "hostname")

    with cluster.trial(RollingRestart("a", image=image("new"))) as trial:
        pass
    trial.expect_recovered()
    assert cluster.exec("a", identity) == names
    assert cluster.exec("a", "hostname") != host_name
    assert MAC in cluster.exec("a", "cat /sys/class/net/*/address")
    assert cluster.exec("a", f"{version}; rm /data/price").split() == ["2", "red", "2000"]


def test_an_anonymous_volume_is_kept_only_if_the_new_image_declares_it(start, compose_file):
    """Compose does the same."""
    node = {"image": image("old-volume"), "init": True}
    cluster = start(compose_file({"a": node}, healthy={"a": "true"}, **IDS), budget_s=5)
    cluster.trial(RollingRestart("a", image=image("new-volume"))).play()

    trial = cluster.trial(RollingRestart("a", image=image("without-volume")))
    with pytest.raises(TrialFailed, match="missing on a"):
        trial.play()
    assert "/data, in an anonymous volume" in trial.history.faults[0].diagnosis.evidence


@pytest.mark.parametrize("policy", ["no", "always"])
def test_a_node_that_does_not_rejoin_stops_the_roll(start, compose_file, policy):
    """The other replica keeps its image."""
    node = {"image": image("old"), "init": True, "volumes": ["/data"], "restart": policy}
    cluster = start(compose_file({"a": node | {"scale": 2}}, healthy={"a": "true"}), budget_s=20)
    with pytest.raises(InvalidTrial, match="nothing was upgraded"):
        cluster.trial(RollingRestart("a", image=node["image"])).play()
    with pytest.raises(TrialFailed, match=r"(?s)roll stopped.*log of a#1 .*format is unknown"):
        cluster.trial(RollingRestart("a", image=image("broken"))).play()
    assert cluster.exec("a#2", "echo $VERSION").strip() == "1"


def test_a_stop_has_the_services_own_signal_and_time(start, compose_file):
    """This node saves only when it stops. If that takes too long, it loses its last writes."""
    script = (
        "cp /data/ids /tmp/ids; echo 4 >/tmp/delay; "
        "trap 'sleep $$(cat /tmp/delay); rm /dev/shm/up; sleep 1; cp /tmp/ids /data; exit' USR1; "
        "touch /dev/shm/up; sleep infinity & wait"
    )
    stop = {"stop_signal": "SIGUSR1", "stop_grace_period": "8s"}
    file = compose_file(
        {"a": NODE | stop | {"command": ["sh", "-c", script]}},
        healthy={"a": "test -e /dev/shm/up"},
        write={"a": "test -e /dev/shm/up && echo $$ID >>/tmp/ids"},
        read={"a": "cat /tmp/ids"},
    )
    cluster = start(file, budget_s=5)
    assert "killed" not in cluster.trial(RollingRestart("a")).play().why
    cluster.exec("a", "echo 60 >/tmp/delay")
    with pytest.raises(
        TrialFailed, match=r"(?s)missing on a.*had to be killed.* 8 s after SIGUSR1"
    ):
        cluster.trial(RollingRestart("a")).play()


def test_a_missing_image_is_refused_before_any_change(start, compose_file):
    """The next test can use the same copy."""
    cluster = start(compose_file({"a": NODE}))
    with pytest.raises(UnsupportedError, match="has no image straybit-upgrade:none"):
        cluster.trial(RollingRestart("nodes", image="straybit-upgrade:none"))
    assert not cluster._site.disks.is_damaged


SUITE = """
import itertools, os
from straybit import RollingRestart
from straybit.targets.compose.maintenance.upgrade import Upgrade

def test_upgrade(cluster):
    step, calls = Upgrade.{step}, itertools.count(1)

    def interrupt_after(*arguments):
        result = step(*arguments)
        if next(calls) == 2:
            if {kills_guardian}:
                cluster._site.disks.system.disks.guardian._process.kill()
            os.kill(os.getpid(), {number})
        return result

    Upgrade.{step} = interrupt_after
    cluster.trial(RollingRestart("nodes", image="{image}")).play()
"""


def interrupt(file, step, number, *, kills_guardian=False):
    """The signal comes after that step of the second node."""
    values = {"step": step, "number": int(number), "image": image("rewriting")}
    run_interrupted(file, SUITE.format(kills_guardian=kills_guardian, **values), number)


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT], ids=lambda one: one.name)
@pytest.mark.parametrize("step", ["stage", "start"])
def test_an_interrupted_upgrade_leaves_nothing(running, step, number):  # noqa: F811
    """The fixtures check the original, the engine, the mounts and the devices."""
    interrupt(running, step, number)


def test_sweep_ends_an_upgrade_whose_guardian_has_died(running, project, straybit):  # noqa: F811
    """The new containers have the label of the private disks."""
    interrupt(running, "start", signal.SIGKILL, kills_guardian=True)
    labels = ask_docker(["ps", "--all", '--format={{.Label "straybit.run"}}']).split()
    runs = sorted({run for run in labels if f"{project}-copy-" in run})
    assert runs
    for run in runs:
        assert straybit("sweep", "--run", run).returncode == 0
