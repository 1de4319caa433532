"""Which containers may be stopped, and what is refused before the first one is."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.kills import refused_kills
from straybit.backends.containers.bindings import PortBinding
from straybit.backends.containers.containers import Containers
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.revival import Revival, revive
from straybit.targets.compose.containers.restarts import Restarts
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.stopping import StopEffects, StopRules
from straybit_faults.flip import FlipIdError

UDP = PortBinding(inner=53, protocol="udp", host="127.0.0.1", is_fixed=False)


class Services(ComposeServices):
    """Running containers without an engine, so that any attempt to touch one fails."""

    def __init__(self, effects):
        Containers.__init__(self, None, "")
        self.names = list(effects)
        self.add(effects)
        self.restarts = Restarts(self, SimpleNamespace(callers=list), print)
        self._signalled = set()
        self._stop_rules = StopRules(effects)


@pytest.mark.parametrize(
    ("effects", "reason", "can_be_allowed"),
    [
        (StopEffects(is_removed=True), "--rm", False),
        (StopEffects(outsiders=["debugger"]), "debugger uses the namespaces", False),
        (StopEffects(empties_tmpfs=True), "tmpfs", True),
        (StopEffects(lost_ports=[UDP]), "53/udp", True),
    ],
)
def test_may_restart_lifts_only_some_refusals(effects, reason, can_be_allowed):
    """The advice names it only where it helps."""
    refusal = StopRules({"web#2": effects}).refusal(["web#2"])
    assert reason in refusal.reason
    assert ("--may-restart web" in refusal.advice) == can_be_allowed
    assert (StopRules({"web#2": effects}, ["web"]).refusal(["web#2"]) is None) == can_be_allowed


def test_the_second_container_of_a_service_protects_the_first():
    """Every way of stopping is refused, and the guardian is not asked to restart it."""
    services = Services({"web": StopEffects(), "web#2": StopEffects(is_removed=True)})
    for stop in (services.kill, services.kill_service, services.terminate):
        with pytest.raises(FlipIdError, match="web#2 was started with --rm"):
            stop("web")
    with pytest.raises(FlipIdError, match="web cannot be restarted"):
        services.restarts.restart(["web", "web#2"])
    assert services.restarts.restartable(["web"]) == []


def test_one_member_protects_its_group():
    """The refusal comes before the first signal."""
    services = Services({"web": StopEffects(), "cache": StopEffects(empties_tmpfs=True)})
    with pytest.raises(FlipIdError, match="cache cannot be killed"):
        services.kill("web", "cache")
    assert services.running("web")


def test_a_guest_is_restarted_after_its_owner():
    """It joins the new namespaces, whether or not it was named."""
    services = Services({"app": StopEffects(), "vpn": StopEffects(guests=["app"])})
    restarts = services.restarts
    assert restarts.restartable(["vpn"]) == restarts.restartable(["app", "vpn"]) == ["vpn", "app"]


def test_a_guest_keeps_its_tmpfs_when_its_owner_crashes():
    """The run ends instead of going on with a service that has no network."""
    effects = {"app": StopEffects(empties_tmpfs=True), "vpn": StopEffects(guests=["app"])}
    services = Services(effects)
    services.died("vpn", 1, 0.0)
    with pytest.raises(EngineError, match=r"exit of vpn.*--may-restart app"):
        services.revive()


def test_disrupt_leaves_out_kills_that_destroy_or_hit_nothing():
    """Other faults of the same services are still tried."""
    services = Services({"web": StopEffects(), "cache": StopEffects(empties_tmpfs=True)})
    plan = [
        Mock(fault=fault, key=Mock(callee=callee, is_delivery=False))
        for callee in ("web", "cache", "started-by-the-test")
        for fault in (CallFault.KILLED, CallFault.DOWN)
    ]
    victims = {planned: planned.key.callee for planned in plan}
    assert list(refused_kills(victims, services)) == [plan[2], plan[4]]
    assert "data in memory" in refused_kills(victims, services, keepers={"web"})[plan[0]]


def test_the_guardian_starts_owners_first_and_names_new_ports(capfd):
    """After `kill -9`, nothing forwards the old port."""
    started = []

    def inspect(name):
        ports = {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "32770"}]}
        return {
            "State": {"Running": name in started, "ExitCode": 137},
            "HostConfig": {"NetworkMode": "bridge" if name == "vpn" else "container:vpn"},
            "NetworkSettings": {"Ports": ports if name == "vpn" else {}},
        }

    api = SimpleNamespace(inspect_container=inspect, start=started.append)
    engine = Engine(api, "")
    assert revive(engine, Revival(running=("app", "vpn"))) == []
    assert started == ["vpn", "app"]
    assert "80/tcp of vpn is now published at port 32770" in capfd.readouterr().err
