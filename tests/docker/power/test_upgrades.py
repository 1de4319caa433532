"""What a roll does to containers, and what it leaves as it was."""

import json
import signal
import subprocess
import sys

import pytest

from straybit import InvalidTrial, RollingRestart, TrialFailed
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.cluster import release_disks
from straybit.chaos.errors import UnsupportedError

from .test_interruptions import NODE, running  # noqa: F401 - a fixture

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


def containers_of(project):
    columns = "--format={{.ID}} {{.Names}} {{.Image}} {{.State}}"
    label = f"--filter=label=com.docker.compose.project={project}"
    return sorted(ask_docker(["ps", "--all", label, columns]).splitlines())


def test_only_the_image_changes_and_only_for_one_test(start, compose_file, project):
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
    cluster = start(file, budget_s=20)
    identity = f"cat /etc/shop/motto; getent hosts vault; getent hosts {project}-a-1"
    version = "echo $VERSION $COLOUR $(tr -cd 0-9 </proc/1/cmdline)"
    cluster.exec("a", "echo own >/tmp/layer; echo 19.99 >/data/price")
    before, names = containers_of(project), cluster.exec("a", identity)
    host_name = cluster.exec("a", "hostname")

    with cluster.trial(RollingRestart("a", image=image("new"))) as trial:
        pass
    trial.expect_recovered()
    assert cluster.exec("a", identity) == names
    assert cluster.exec("a", "hostname") != host_name
    assert MAC in cluster.exec("a", "cat /sys/class/net/*/address")
    assert cluster.exec("a", f"{version}; rm /data/price").split() == ["2", "red", "2000"]

    release_disks(cluster)
    assert containers_of(project) == before
    output = cluster.exec("a", f"{version}; cat /tmp/layer /data/price")
    assert output.split() == ["1", "red", "1000", "own", "19.99"]


def test_an_anonymous_volume_is_kept_only_if_the_new_image_declares_it(start, compose_file):
    """Compose does the same."""
    node = {"image": image("old-volume"), "init": True}
    cluster = start(compose_file({"a": node}, healthy={"a": "true"}, **IDS), budget_s=5)
    cluster.trial(RollingRestart("a", image=image("new-volume"))).play()

    trial = cluster.trial(RollingRestart("a", image=image("without-volume")))
    with pytest.raises(TrialFailed, match="missing on a"):
        trial.play()
    assert "/data, in an anonymous volume" in trial.history.faults[0].diagnosis.cause


@pytest.mark.parametrize("policy", ["no", "always"])
def test_a_node_that_does_not_rejoin_stops_the_roll(start, compose_file, project, policy):
    """The other replica keeps its image."""
    node = {"image": image("old"), "init": True, "volumes": ["/data"], "restart": policy}
    cluster = start(compose_file({"a": node | {"scale": 2}}, healthy={"a": "true"}), budget_s=20)
    before = containers_of(project)
    with pytest.raises(InvalidTrial, match="nothing was upgraded"):
        cluster.trial(RollingRestart("a", image=node["image"])).play()
    with pytest.raises(TrialFailed, match=r"(?s)roll stopped.*log of a#1 .*format is unknown"):
        cluster.trial(RollingRestart("a", image=image("broken"))).play()
    assert cluster.exec("a#2", "echo $VERSION").strip() == "1"
    release_disks(cluster)
    assert containers_of(project) == before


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


def test_a_refusal_comes_before_any_change(running, start, compose_file, project):  # noqa: F811
    """That holds for a missing image, and for a missing permission."""
    started_at = ["inspect", "--format={{.State.StartedAt}}", f"{project}-a-1"]
    before = ask_docker(started_at)
    cluster = start(compose_file({"a": NODE, "b": NODE}))
    with pytest.raises(UnsupportedError, match="has no image straybit-upgrade:none"):
        cluster.trial(RollingRestart("nodes", image="straybit-upgrade:none"))
    with pytest.raises(UnsupportedError, match=r"may_restore: \[a, b\]"):
        cluster.trial(RollingRestart("nodes", image=NODE["image"]))
    assert ask_docker(started_at) == before


SUITE = """
import itertools, os
from straybit import RollingRestart
from straybit.chaos.faults.host_faults import CleanStop
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.maintenance.upgrade import Upgrade

def test_upgrade(cluster):
    step, calls = {step}, itertools.count(1)

    def interrupt_after(*arguments):
        result = step(*arguments)
        if next(calls) == {call}:
            if {kills_guardian}:
                cluster._site.disks.system.disks.guardian._process.kill()
            os.kill(os.getpid(), {number})
        return result

    {step} = interrupt_after
    cluster.trial(RollingRestart("nodes", image="{image}")).play()
"""
STEPS = {
    "Upgrade.prepare": 1,
    "Upgrade.stage": 2,
    "CleanStop._interrupt": 2,
    "Upgrade.start": 2,
    "Upgrade._go_back": 1,
    "PrivateDisks.remove": 1,
}
"""After which call of each the signal comes."""


def interrupt(file, step, number, *, kills_guardian=False):
    """The guardian has pytest's standard error, so this waits for it, too."""
    values = {"call": STEPS[step], "number": int(number), "image": image("rewriting")}
    suite = SUITE.format(step=step, kills_guardian=kills_guardian, **values)
    file.with_name("test_suite.py").write_text(suite)
    words = [sys.executable, "-m", "pytest", "-s", f"--straybit-target={file}"]
    done = subprocess.run(words, cwd=file.parent, capture_output=True, text=True, check=False)
    assert done.returncode in (-number, 128 + number, pytest.ExitCode.INTERRUPTED), done.stdout


@pytest.mark.parametrize(
    "number", [signal.SIGKILL, signal.SIGINT, signal.SIGTERM], ids=lambda one: one.name
)
@pytest.mark.parametrize("step", STEPS)
def test_an_interrupted_upgrade_leaves_nothing(running, project, step, number):  # noqa: F811
    """The fixtures check the volumes, the mounts and the devices."""
    before = containers_of(project)
    interrupt(running, step, number)
    assert containers_of(project) == before


def test_sweep_ends_an_upgrade_whose_guardian_has_died(running, project, straybit):  # noqa: F811
    """The new containers have the label of the private disks."""
    before = containers_of(project)
    interrupt(running, "Upgrade.start", signal.SIGKILL, kills_guardian=True)
    assert straybit("sweep", "--run", f"straybit-{project}-disks").returncode == 0
    assert containers_of(project) == before
