"""`init` tries `put`, `get` and `delete` before it drafts them."""

from types import SimpleNamespace

import pytest

from straybit.backends import BackendError
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.scaffold import tryout
from straybit.targets.compose.scaffold.knowledge import KnownStore, RoleMatch, StoreRole
from straybit.targets.compose.scaffold.recognition import KnownNode
from straybit.targets.compose.scaffold.seen import SeenCluster

ROLE = StoreRole("servers", "db", put="$KEY $VALUE", get="$KEY", delete="$KEY")
NODE = KnownNode(RoleMatch(KnownStore("DB", "db", (ROLE,)), ROLE, {}))


def refuse(*_):
    raise BackendError("refused")


@pytest.mark.parametrize(
    ("defect", "error"),
    [
        ({}, ""),
        ({"put": refuse}, "refused"),
        ({"put": dict.setdefault}, "only the value of the last `put`"),
        ({"get": lambda data, key: f"{key}:{data[key]}"}, "only the value of the last `put`"),
        ({"get": lambda data, key: data.get(key) or refuse()}, "refused"),
        ({"delete": dict.get}, "nothing after `delete`"),
    ],
)
def test_each_command_must_have_its_effect(monkeypatch, defect, error):
    """A follower that refuses writes is no defect."""
    monkeypatch.setattr(tryout, "START_TIMEOUT_S", 0)
    data = {}
    operations = {"put": dict.__setitem__, "get": dict.get, "delete": dict.pop} | defect

    def run(name, command):
        if name == "follower" and command.key != "get":
            refuse()
        return operations[command.key](data, *command.text.split()) or ""

    services = SimpleNamespace(shells=SimpleNamespace(run=run), by_container=dict)
    commands = tryout.CommandTryout(services, {"leader": NODE, "follower": NODE}, Hints())
    commands.try_cluster(SeenCluster(("leader", "follower")))

    found = commands.results()["put"]["follower"].error
    assert error in found
    assert bool(found) == bool(error)
