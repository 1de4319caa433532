"""Planted defects of nodes that join or leave, each beside its correct twin."""

import json

import pytest

from straybit import InvalidTrial, Join, Kill, Retire, TrialFailed
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.operations import DataModel

from .test_interruptions import NODE

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

FOLLOW = "tail --follow --sleep-interval=0.1 --lines={lines} /feed/ids >/data/ids"


def replica(command):
    volumes = ["spare:/data", "first:/feed:ro"]
    return NODE | {"profiles": ["spare"], "command": ["sh", "-c", command], "volumes": volumes}


@pytest.fixture
def file(compose_file):
    """The node `a` keeps ids in a file, and each spare one copies it in its own way."""
    spares = {
        "right": replica(FOLLOW.format(lines="+1")),
        "empty": replica("touch /data/ids; echo waiting for a peer; sleep infinity"),
        "only-new": replica(FOLLOW.format(lines="0")),
    }
    file = compose_file(
        {"a": NODE | {"volumes": ["first:/data"]}, **spares},
        groups={"nodes": ["a"]},
        healthy={"nodes": "true"},
        write={"nodes": "test ! -e /feed && echo $$ID >>/data/ids"},
        read={"nodes": "cat /data/ids"},
    )
    file.write_text(
        json.dumps(json.loads(file.read_text()) | {"volumes": {"first": {}, "spare": {}}})
    )
    return file


def test_a_new_node_must_get_all_data(file, start):
    """One that has joined is a node like any other."""
    cluster = start(file, budget_s=4)
    assert "right had all data within" in cluster.trial(Join("right")).play().why
    with cluster.trial(Kill("nodes")) as trial:
        pass
    assert trial.history.layouts_of(DataModel.ONCE)[0].replicas == ("a", "right")
    assert len(trial.history.faults) == 2

    with pytest.raises(TrialFailed, match=r"(?s)missing on empty.*waiting for a peer"):
        cluster.trial(Join("empty", like="a")).play()
    with pytest.raises(TrialFailed, match="missing on only-new"):
        start(file, budget_s=4).trial(Join("only-new")).play()


SERVER = "touch /data/ids; exec python -m http.server --directory=/data"
FETCH = "python -c \"import urllib.request as r; print(r.urlopen('http://$$UPSTREAM:8000/ids').read())\""


@pytest.mark.parametrize(
    "read", [FETCH, "cat /data/ids $$(ls /feed/ids)"], ids=["network", "volume"]
)
def test_a_read_that_a_peer_answers_proves_nothing(file, start, read):
    """Only the files can tell then, and they show that one of the two has a copy."""
    model = json.loads(file.read_text())
    model["x-straybit"]["read"] = {"nodes": read}
    services = model["services"]
    services["a"]["command"] = ["sh", "-c", SERVER]
    for name in ("right", "empty"):
        services[name]["command"][-1] = f"python -m http.server & {services[name]['command'][-1]}"
    for service in services.values():
        service["environment"] = {"UPSTREAM": "a"}
    file.write_text(json.dumps(model))
    cluster = start(file, budget_s=20)

    with pytest.raises(InvalidTrial, match="nothing shows whether empty has got the data"):
        cluster.trial(Join("empty")).play()
    why = start(file, budget_s=20).trial(Join("right")).play().why
    assert f"right had all data {'in its files' if read == FETCH else 'within'}" in why


def test_a_new_node_lacks_the_data_of_its_stopped_container(file, up, start):
    """It joins the copy on an empty volume."""
    in_spare = ["compose", f"--file={file}", "run", "--rm", "-T", "right"]
    ask_docker([*in_spare, "touch", "/data/old"])
    ask_docker(["compose", f"--file={file}", "create", "right"])
    cluster = start(up(file), budget_s=10)
    assert "right had all data within" in cluster.trial(Join("right")).play().why
    assert cluster.exec("right", "ls /data") == "ids\n"


def test_mistakes_are_errors_that_say_what_to_change(file, start):
    """None of them is a verdict on the store."""
    cluster = start(file)
    mistakes = {"a": "has been running", "rihgt": "did you mean 'right'"}
    for service, message in mistakes.items():
        with pytest.raises(UnsupportedError, match=message):
            cluster.trial(Join(service))
    with pytest.raises(UnsupportedError, match="Pass it to"), cluster.trial() as trial:
        trial.join("right")
    with pytest.raises(UnsupportedError, match="could no longer write and read"):
        cluster.trial(Retire("a")).play()


GATEWAY = """
import asyncio

async def copy(reader, writer):
    while data := await reader.read(65536):
        writer.write(data)
    writer.close()

async def relay(reader, writer):
    from_peer, to_peer = await asyncio.open_connection("replica", 6379)
    await asyncio.gather(copy(reader, to_peer), copy(from_peer, writer))

async def main():
    await (await asyncio.start_server(relay, port=6379)).serve_forever()

asyncio.run(main())
"""


def test_a_driver_must_see_the_new_nodes_own_copy(compose_file, start):
    """One spare is a replica. The other passes every request on to one."""
    server = "redis-server --dir /data --protected-mode no --repl-diskless-sync-delay 0"
    primary = NODE | {"image": "redis:7-alpine", "command": server}
    follower = primary | {"command": f"{server} --replicaof primary 6379"}
    spare = {"profiles": ["spare"]}
    services = {
        "primary": primary,
        "replica": follower,
        "right": follower | spare,
        "gateway": NODE | spare | {"command": ["python", "-c", GATEWAY]},
    }
    store = {"kind": "redis", "nodes": ["primary", "replica"]}
    cluster = start(compose_file(services, groups={}, stores={"db": store}), budget_s=30)
    assert "right had all data within" in cluster.trial(Join("right")).play().why
    with pytest.raises(InvalidTrial, match="nothing shows whether gateway has got the data"):
        cluster.trial(Join("gateway", like="replica")).play()
