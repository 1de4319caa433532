"""Members that fall silent, and members that leave."""

import pytest

from straybit.targets.reference.stepped.cores import Cores
from straybit_nodes.gossip import messages as m
from straybit_nodes.gossip.core import TOMBSTONE_BEATS, Core
from straybit_nodes.gossip.peers import Silence
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import GENERATION, Topology


def running(nodes=5, **how):
    net = Cores(Topology.gossip_only(nodes), rules=how.pop("rules", Rules()), **how)
    net.loop.run_until(2.0)
    return net


def views(net, owner):
    return {
        name: host.core.view.entries.get(owner)
        for name, host in net.hosts.items()
        if host.up and name != owner
    }


# Silence


def test_silence_is_counted_in_beats():
    """A member is due a fixed number of beats after it was last heard,
    and at that interval again, until forgotten.
    """
    silence = Silence()
    for owner in ("a", "b", "c"):
        silence.heard(owner)
    silence.beat = 2
    silence.heard("b")
    silence.forget("c")
    due = []
    for beat in range(3, 12):
        silence.beat = beat
        due += [(beat, owner) for owner in silence.overdue(5)]
    assert due == [(5, "a"), (7, "b"), (10, "a")]


@pytest.mark.parametrize("on", [True, False])
def test_a_silent_member_is_found_though_nobody_talks_to_it(on):
    """When on, a crashed member that no round meets is probed after ten heartbeats and marked;
    when off, never.
    """
    rules = Rules(silent_after=10 if on else 1 << 30, gossip_interval_s=1000.0, tell_count=0)
    net = running(rules=rules, nodes=3)
    for name in net.hosts:
        for peer in net.hosts:
            if name != peer:
                net.begin_exchange(name, peer)
    net.loop.run_until(2.2)
    net.kill("gossip-3")
    net.loop.run_until(9.0)
    assert {name for name, host in net.hosts.items() if "gossip-3" in host.core.jobs.marks} == (
        {"gossip-1", "gossip-2"} if on else set()
    )
    assert bool([line for line in net.log if line.kind == "silent"]) == on


def test_nobody_is_silent_in_a_clean_run():
    """In a minute without faults no member is suspected, for silence or anything else."""
    net = running(nodes=8)
    net.loop.run_until(60.0)
    assert net.log == []


def test_a_paused_member_suspects_nobody_for_its_own_pause(cluster):
    """A node that was itself stalled for that long has received no heartbeats either."""
    here = cluster(Topology.gossip_only(5))
    here.pause("gossip-1")
    here.clock.pause(10.0)
    assert "gossip-1" in here.control("gossip-2").view().marked
    here.unpause("gossip-1")
    here.clock.pause(8.0)
    assert here.observers.seen("silent", "gossip-1") == []
    assert here.doubts() == ()


# Leaving


def leave(net, name):
    host = net.hosts[name]
    for peer in host.core.leave():
        net.begin_exchange(name, peer)
    net.loop.run_until(net.loop.time() + 0.5)
    net.call(host, Core.stop)
    net.loop.run_until(net.loop.time() + 3.0)


def test_one_that_leaves_is_nobodys_failure():
    """Its tombstone reaches every member.

    None contacts it or marks it as failed, however long it stays away.
    """
    net = running()
    leave(net, "gossip-2")
    assert {entry.status for entry in views(net, "gossip-2").values()} == {m.LEFT}
    net.loop.run_until(net.loop.time() + 30.0)
    assert net.log == []
    for host in net.hosts.values():
        assert "gossip-2" not in host.core.peers.known()
        assert host.core.peers.address("gossip-2") is None


def test_one_that_did_not_say_so_is_a_failure():
    """If it disappears without announcing that, every member marks it as failed."""
    net = running()
    net.kill("gossip-2")
    net.loop.run_until(net.loop.time() + 10.0)
    assert all("gossip-2" in host.core.jobs.marks for host in net.hosts.values() if host.up)


def test_an_old_word_does_not_bring_back_who_left():
    """A member that was cut off and still sees it as up learns of the tombstone,
    and does not spread the old entry.
    """
    net = running()
    net.kill("gossip-5")
    leave(net, "gossip-2")
    old = m.GossipEntry("gossip-2", 9, m.UP, 0, GENERATION, 1)
    core = net.hosts["gossip-1"].core
    core.received(
        core.accepted(net.loop.time()), "gossip-5", m.StateMessage((old,)), net.loop.time()
    )
    net.loop.run_until(net.loop.time() + 2.0)
    assert {entry.status for entry in views(net, "gossip-2").values()} == {m.LEFT}


@pytest.mark.parametrize("how", ["resume", "restart"])
def test_one_that_returns_is_taken_back(how):
    """After a resume or a restart, it has the next generation, is up in every view,
    and gets messages; done twice.
    """
    net = running()
    for time in (1, 2):
        leave(net, "gossip-2")
        if how == "restart":
            net.kill("gossip-2")
            net.start("gossip-2")
        else:
            net.call(net.hosts["gossip-2"], lambda core, now: core.resume(now, None, ticks=True))
        net.loop.run_until(net.loop.time() + 3.0)
        assert {(entry.status, entry.generation) for entry in views(net, "gossip-2").values()} == {
            (m.UP, GENERATION + time)
        }
        assert net.hosts["gossip-2"].core.own.generation == GENERATION + time
        assert all(
            "gossip-2" in host.core.peers.known()
            for name, host in net.hosts.items()
            if name != "gossip-2"
        )


def test_tombstones_do_not_last_for_ever():
    """After a day of heartbeats the entry is gone everywhere and does not come back,
    with every exchange tried.
    """
    net = running()
    leave(net, "gossip-2")
    for host in net.hosts.values():
        host.core._tombstones.beat += (
            TOMBSTONE_BEATS - 20
        )  # skip all but the last ten seconds of the day
    net.loop.run_until(net.loop.time() + 1.0)
    assert None not in views(net, "gossip-2").values()
    net.loop.run_until(net.loop.time() + 11.0)
    assert set(views(net, "gossip-2").values()) == {None}
    for host in net.hosts.values():
        assert "gossip-2" not in host.core.peers.known()


def test_only_who_runs_can_leave():
    """A stopped member cannot announce that it leaves."""
    net = running()
    net.call(net.hosts["gossip-1"], Core.stop)
    with pytest.raises(ValueError, match="resume it"):
        net.hosts["gossip-1"].core.leave()
