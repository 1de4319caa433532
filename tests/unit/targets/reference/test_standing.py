"""A standing cluster's parts: its card, its keeper's server, its status."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import msgspec
import pytest

from straybit.backends import BackendError
from straybit.targets.reference.control import Control
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing import keeper
from straybit.targets.reference.standing.cluster_file import (
    ClusterFile,
    NoClusterError,
    read_cluster_file,
    write_card,
)
from straybit.targets.reference.standing.keeper import KeeperServer
from straybit.targets.reference.standing.remote import Remote, ask, end, start
from straybit.targets.reference.standing.status import read_alarms
from straybit_nodes.topology import Topology

CARD = ClusterFile(
    wanted=Settings(backend="process", topology=Topology(), defences=frozenset({"gossip-crc"})),
    pid=1,
    keeper=("127.0.0.1", 1),
    token="secret",
    proxy=("127.0.0.1", 2),
    endpoints={"lb-1": "http://127.0.0.1:4"},
)


@pytest.fixture
def server():
    """A keeper's server in front of a made-up cluster, and a card that leads to it."""
    calls = []

    def answer(asked):
        calls.append((asked.call, asked.names))
        if asked.names == ("broken",):
            raise BackendError("broken did not end")
        exits = [{"t": 1.0, "service": "lb-1", "status": -9}]
        moved = ("127.0.0.1", 5)
        return {"pid": 7, "in_service": False, "exits": exits, "restart": moved}.get(asked.call)

    with KeeperServer() as made:
        made.open("secret", answer)
        yield msgspec.structs.replace(CARD, keeper=made.server_address), calls, made
        made.shutdown()


def test_a_card_is_private_and_can_be_read_back(tmp_path):
    """A card is read back unchanged, and only its owner may read the file with the token."""
    write_card(tmp_path, CARD)
    assert read_cluster_file(tmp_path) == CARD
    assert (tmp_path / "cluster.json").stat().st_mode & 0o077 == 0


def test_no_cluster_is_reported_in_one_line(tmp_path, dead_port):
    """A missing folder, a damaged card and a dead keeper each raise NoClusterError."""
    with pytest.raises(NoClusterError, match="`straybit cluster up` starts one"):
        read_cluster_file(tmp_path / "nowhere")
    (tmp_path / "cluster.json").write_text("{")
    with pytest.raises(NoClusterError, match="cannot be read"):
        read_cluster_file(tmp_path)
    card = msgspec.structs.replace(CARD, keeper=("127.0.0.1", dead_port))
    with pytest.raises(
        NoClusterError,
        match="keeper of the cluster is gone .*, and the cluster with it; `stray",
    ):
        ask(card, "exits")
    with pytest.raises(
        NoClusterError,
        match=r"gone .*; `straybit sweep` removes its containers \(straybit-1\); `",
    ):
        ask(msgspec.structs.replace(card, run="straybit-1"), "exits")


def test_a_card_of_another_straybit_is_refused_and_kept(tmp_path):
    """A card with another schema is refused and kept by every command,
    since its cluster may still be running.
    """
    old = msgspec.json.encode(msgspec.structs.replace(CARD, schema=1))
    (tmp_path / "cluster.json").write_bytes(old)
    for call in (read_cluster_file, end, lambda folder: start(CARD.wanted, folder)):
        with pytest.raises(
            BackendError, match="has schema 1, and this straybit reads 2; stop that cluster"
        ) as caught:
            call(tmp_path)
        assert not isinstance(caught.value, NoClusterError)
    assert (tmp_path / "cluster.json").read_bytes() == old


def test_services_are_steered_through_the_keeper(server):
    """Each call arrives with its name, and answers and errors come back as they are."""
    card, calls, _ = server
    control = Control("gossip-1", ("127.0.0.1", 3), "secret")
    remote = Remote(card, {"gossip-1": control})
    remote.kill("gossip-1")
    remote.start("gossip-1")
    assert control.address == ("127.0.0.1", 5)
    control.close()
    assert (remote.pid("lb-1"), remote.running("lb-1")) == (7, False)
    assert [(exit_.service, exit_.status) for exit_ in remote.exits()] == [("lb-1", -9)]
    with pytest.raises(BackendError, match="broken did not end"):
        remote.pause("broken")
    assert calls[:2] == [("kill", ("gossip-1",)), ("restart", ("gossip-1",))]
    remote.end()
    remote.clean(keep=False)
    assert len(calls) == 6


@pytest.mark.parametrize(
    ("line", "why"),
    [
        (b"rubbish\n", "invalid request"),
        (
            json.dumps({"token": "other", "call": "kill", "names": ["gossip-1"]}).encode() + b"\n",
            "token is wrong",
        ),
        (
            json.dumps({"token": "secret", "call": "close", "names": []}).encode() + b"\n",
            "there is no call",
        ),
    ],
)
def test_the_keeper_accepts_only_its_token_and_known_calls(server, line, why):
    """Rubbish, a wrong token and a call that is not offered are answered with an error,
    and nothing is done.
    """
    card, calls, made = server
    with socket.create_connection(card.keeper, 5) as caller:
        caller.sendall(line)
        assert why in json.loads(caller.makefile().readline())["error"]
    assert calls == []
    assert not made.stop_requested.is_set()


def test_end_is_answered_when_everything_is_gone(server):
    """`end` waits until the keeper has finished, and reports what is left."""
    card, _, made = server
    with ThreadPoolExecutor() as pool:
        ending = pool.submit(ask, card, "end")
        assert made.stop_requested.wait(5)
        assert not ending.done()
        made.cleanup_error = "3 containers are left"
        made.stopped.set()
        with pytest.raises(BackendError, match="3 containers are left"):
            ending.result(5)


def test_a_keeper_that_hangs_is_named():
    """The error for a keeper that hangs gives its process id and the call,
    so that it can be stopped by hand.
    """
    with socket.create_server(("127.0.0.1", 0)) as server:
        card = msgspec.structs.replace(CARD, keeper=server.getsockname(), run="straybit-1")
        with pytest.raises(
            BackendError,
            match=r"process 1\) did not answer end within 0.05 s.* by hand; `straybit sweep`",
        ):
            ask(card, "end", within_s=0.05)


def test_alarms_are_read_from_the_ends_of_logs(tmp_path):
    """Each alarm is listed once per name and culprit, with its sources and age.

    Other lines are skipped.
    """
    alarm = {"service": "x", "event": "alarm", "defence": "gossip-alarm", "culprit": "gossip-3"}
    for name, times in (("gossip-1", (5.0, 8.0)), ("gossip-2", (6.0,))):
        lines = [json.dumps({**alarm, "t": t}) for t in times]
        (tmp_path / f"{name}.ndjson").write_text(
            "\n".join(['half"}', *lines, '{"event": "state"}', ""])
        )
    (found,) = read_alarms(tmp_path, ["gossip-1", "gossip-2", "gossip-9"], 10.0)
    assert (found.name, found.culprit, found.by, found.ago_s) == (
        "gossip-alarm",
        "gossip-3",
        ("gossip-1", "gossip-2"),
        2.0,
    )


def test_a_keeper_says_where_all_is_and_what_it_could_not_end(tmp_path, monkeypatch):
    """A keeper publishes Toxiproxy, the run and the control ports,
    and reports what it could not remove.
    """
    cluster = SimpleNamespace(
        topology=Topology.gossip_only(2),
        control=lambda _: SimpleNamespace(token="secret", address=("127.0.0.1", 3)),
        proxy=SimpleNamespace(host="127.0.0.1", port=2),
        network=SimpleNamespace(host="127.0.0.1", port=4),
        fronted=True,
        run="straybit-1",
        restart_s=5.0,
        endpoints=dict,
        restart=lambda _: None,
    )

    @contextmanager
    def stubborn(_):
        yield SimpleNamespace(start=lambda *_, **__: cluster)
        raise BackendError("`straybit sweep` removes what is left")

    monkeypatch.setattr(keeper, "open_backend", stubborn)
    monkeypatch.setattr(keeper.signal, "signal", lambda *_: None)
    found = []
    with ThreadPoolExecutor() as pool:

        def ready(_):
            card = read_cluster_file(tmp_path)
            asked = [ask(card, *call) for call in (("controls",), ("restart", "gossip-1"))]
            found.append((card.network, card.run, card.restart_s, *asked))
            found.append(pool.submit(end, tmp_path))

        with pytest.raises(BackendError):
            keeper.keep(CARD.wanted, tmp_path, ready)
        with pytest.raises(BackendError, match="`straybit sweep` removes what is left"):
            found[1].result(5)
    address = ["127.0.0.1", 3]
    known = {"gossip-1": address, "gossip-2": address}
    assert found[0] == (("127.0.0.1", 4), "straybit-1", 5.0, known, address)
