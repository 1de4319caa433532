"""The commands about data, beside the other commands of x-straybit."""

import json
import os
from contextlib import ExitStack

import pytest

from straybit import Compose, Kill, TrialFailed
from straybit.chaos.cluster import with_workload
from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import DataModel
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.once import survey
from straybit.targets.cluster import Overrides, cluster_of
from straybit.targets.compose.target import start_compose

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

COMMANDS = {
    "write": "echo $$ID >>/tmp/ids",
    "read": "cat /tmp/ids",
    "healthy": "true",
    "state": "echo price; cat /tmp/ids",
}


@pytest.fixture
def start(docker_engine, tmp_path):
    """Start two replicas that each keep their own ids in a file."""

    def start(on_start="touch /tmp/ids", scale=2, **commands):
        node = {
            "image": "python:3.12-slim",
            "command": ["sh", "-c", f"{on_start}; exec sleep infinity"],
            "init": True,
            "scale": scale,
        }
        on_node = {key: {"node": text} for key, text in (COMMANDS | commands).items() if text}
        model = {
            "name": f"straybit-data-{os.getpid()}",
            "services": {"node": node},
            "networks": {"default": {"internal": True}},
            "x-straybit": {"copy": False, **on_node},
        }
        file = tmp_path / "compose.yaml"
        file.write_text(json.dumps(model))
        system = stack.enter_context(start_compose(Compose(file), 0))
        system.trials = Trials(system)
        cluster = cluster_of(system, Overrides())
        stack.enter_context(with_workload(cluster))
        return cluster

    with ExitStack() as stack:
        yield start


def test_a_reset_neither_erases_nor_hides_writes(start):
    """Ids are no change of state, a cold restart keeps them, and a lost shard is named."""
    cluster = start(
        on_start="touch /tmp/ids; [ ! -e /tmp/forget ] || : >/tmp/ids",
        reset=": >/tmp/ids",
        leader="test -e /tmp/forget",
    )
    with cluster.trial(Kill("node")) as trial:
        pass
    trial.expect_recovered(within_s=30)

    cluster.backend.services.shell("node", "touch /tmp/forget")
    with pytest.raises(TrialFailed, match="missing on node#1: written through node#1,"):
        cluster.trial(Kill(cluster.leader())).play()


@pytest.mark.parametrize(
    ("defect", "message"),
    [
        ("tail -n 3 /tmp/ids | tr s r >>/tmp/ids", "changed on node#1"),
        ("cat /tmp/ids >/tmp/skipped; : >/tmp/ids", "missing on node#1"),
    ],
)
def test_printing_an_id_is_not_enough(start, defect, message):
    """The node also has a changed copy of it, or only names it in a warning."""
    cluster = start(
        on_start=f"touch /tmp/ids /tmp/skipped; {defect}",
        read="cat /tmp/skipped >&2; cat /tmp/ids",
        state="echo price",
    )
    with pytest.raises(TrialFailed, match=message):
        cluster.trial(Kill("node#1")).play()


@pytest.mark.parametrize(
    ("commands", "message"),
    [
        ({"read": "cat /none"}, "without any fault, no read shows a write .* No such file"),
        ({"state": "wc -l /tmp/ids"}, "the workload changes what `state` prints"),
        (
            {"reset": "rm -rf /tmp/once; : >/tmp/ids", "traffic": "mkdir /tmp/once"},
            "`reset` erases",
        ),
    ],
)
def test_commands_that_cannot_work_are_refused_at_the_start(start, commands, message):
    """No test runs with them."""
    with pytest.raises(TargetError, match=message):
        start(**commands)


KEY_COMMANDS = {
    "put": "echo $$VALUE >/tmp/$$VALUE.new && mv /tmp/$$VALUE.new /tmp/$$KEY",
    "get": "echo a warning >&2; cat /tmp/$$KEY || true",
    "delete": "rm -f /tmp/$$KEY",
}


def test_put_and_get_alone_take_both_workloads(start):
    """Renamed files are linearizable, and a restart that erases them is a loss."""
    cluster = start(
        on_start="touch /tmp/ids; rm -f /tmp/sbhot*", scale=1, write="", read="", **KEY_COMMANDS
    )
    with cluster.trial(workload="mixed") as trial:
        trial.watch(3)
    trial.expect_linearizable()

    with pytest.raises(TrialFailed, match="hot keys lost an acknowledged write: GET through node"):
        cluster.trial(Kill("node"), workload="mixed").play()


@pytest.mark.parametrize("get", ["cat /tmp/$$KEY", "cat /tmp/$$KEY || echo nil"])
def test_a_get_that_mishandles_an_absent_key_is_an_error(start, get):
    """The message says what it must do."""
    cluster = start(scale=1, **KEY_COMMANDS | {"get": get})
    with pytest.raises(TargetError, match=r"reading an absent key .* without any output"):
        cluster.trial(workload="mixed").play()


def test_two_groups_with_their_own_data_are_two_stores(docker_engine, tmp_path, monkeypatch):
    """Each has its replicas and its leader."""
    monkeypatch.setattr(survey, "SURVEY_TIMEOUT_S", 3)
    groups = {"etcd": ["etcd-1", "etcd-2"], "postgres": ["postgres-1", "postgres-2"]}
    node = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
    model = {
        "name": f"straybit-data-{os.getpid()}",
        "services": {
            name: node | {"hostname": name, "volumes": [f"{group}:/data"]}
            for group, names in groups.items()
            for name in names
        },
        "volumes": {group: {} for group in groups},
        "networks": {"default": {"internal": True}},
        "x-straybit": {
            "copy": False,
            "groups": groups,
            "write": dict.fromkeys(groups, "echo $$ID >>/data/ids"),
            "read": dict.fromkeys(groups, "cat /data/ids"),
            "leader": dict.fromkeys(groups, "grep -q 2 /etc/hostname"),
        },
    }
    (tmp_path / "compose.yaml").write_text(json.dumps(model))
    with start_compose(Compose(tmp_path / "compose.yaml"), 0) as system:
        system.trials = Trials(system)
        cluster = cluster_of(system, Overrides())
        assert [cluster.leader(), cluster.leader("postgres")] == ["etcd-2", "postgres-2"]
        with with_workload(cluster), cluster.trial() as trial:
            pass
    stores = trial.history.layouts_of(DataModel.ONCE)
    assert {store.name: list(store.replicas) for store in stores} == groups
