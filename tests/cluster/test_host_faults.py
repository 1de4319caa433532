"""Kill, pause, restart: a requested exit is not a crash, and any other exit is."""

import os
import signal

import pytest

from straybit.backends.observers import Observation
from straybit.targets.reference.control import NodeSilentError
from straybit.targets.reference.probe import wait_steady


def test_killed_node_refuses_and_comes_back_at_its_port(gossip):
    """After a kill, the port refuses.

    After a restart, a new process answers, at the same port if we own it.
    """
    control = gossip.control("gossip-2")
    pid, address = gossip.pid("gossip-2"), control.address
    gossip.kill("gossip-2")
    assert not gossip.in_service("gossip-2")
    # The engine may still hold the published port, and then resets the connection.
    error = "refused|reset" if gossip.backend == "docker" else "refused"
    with pytest.raises(NodeSilentError, match=error):
        control.healthz()
    gossip.restart("gossip-2")
    assert control.healthz().state == "running"
    assert (
        control.address == address or gossip.backend == "docker"
    )  # whose engine publishes it anew
    assert gossip.pid("gossip-2") != pid
    wait_steady(gossip, budget_s=20)
    assert gossip.exits() == ()


def test_restarted_node_keeps_generation_and_heartbeats(gossip):
    """A restart keeps the generation, and the count of heartbeats goes on."""
    gossip.control("gossip-1").heartbeat()
    before = gossip.control("gossip-1").view().originated
    gossip.restart("gossip-1")
    after = gossip.control("gossip-1").view().originated
    assert after.generation == before.generation
    assert after.heartbeats >= before.heartbeats > 0


def test_paused_node_is_out_of_service_until_it_goes_on(gossip):
    """A paused node keeps its connections and does not answer until it is unpaused."""
    control = gossip.control("gossip-3")
    control.healthz()
    gossip.pause("gossip-3")
    assert [s.name for s in gossip.services()] == ["gossip-1", "gossip-2"]
    with pytest.raises(NodeSilentError, match="timeout"):
        control.healthz()
    gossip.unpause("gossip-3")
    assert control.healthz().state == "running"
    wait_steady(gossip, budget_s=20)


def test_paused_node_can_be_restarted(gossip):
    """A restart works from whatever state a service is in."""
    gossip.pause("gossip-3")
    gossip.restart("gossip-3")
    assert gossip.control("gossip-3").healthz().state == "running"


def test_terminated_node_says_that_it_stopped(gossip):
    """A node that is asked to stop shuts down cleanly and logs that."""
    mark = gossip.observers.mark()
    gossip.terminate("gossip-1")
    assert gossip.observers.wait_for(
        lambda o: (o.source, o.kind) == ("gossip-1", "stopped"), 5, since=mark
    )
    assert gossip.exits() == ()


def test_unasked_exit_is_an_event(gossip):
    """A process that exits unexpectedly is listed with its signal and observed,
    and the cluster reports a doubt.
    """
    mark = gossip.observers.mark()
    os.kill(gossip.pid("gossip-2"), signal.SIGKILL)
    seen = gossip.observers.wait_for(lambda o: o.kind == "exit", 5, since=mark)
    assert isinstance(seen, Observation)
    assert (seen.source, seen.fields["status"]) == ("gossip-2", -signal.SIGKILL)
    assert [(e.service, e.status) for e in gossip.exits()] == [("gossip-2", -signal.SIGKILL)]
    assert "gossip-2 is not in service" in gossip.doubts()
