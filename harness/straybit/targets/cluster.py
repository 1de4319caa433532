"""The fixture `cluster` for a user's own system."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.processes.host import ProcessHost
from straybit.chaos.cluster import Cluster
from straybit.chaos.faults.faulty_balancer import by_forwarder
from straybit.chaos.network import ProxyPerLink
from straybit.chaos.site import Site
from straybit.chaos.trial.target_view import TargetView
from straybit.chaos.workload.discovery import find_object_store
from straybit.chaos.workload.traffic import Traffic
from straybit.target import System
from straybit.targets.announce import announce
from straybit.targets.cluster_as_system import ClusterAsSystem
from straybit.targets.compose.cluster import compose_site
from straybit.targets.compose.system.present_test import PresentTest
from straybit.targets.compose.system.system import ComposeSystem


@dataclass(frozen=True, kw_only=True)
class Overrides:
    """The values of the fixtures `straybit_workload` and `straybit_steady`.

    `has_clients` is about `straybit_clients`. It holds before they are opened, and in the teardown.
    """

    workload: Traffic | None = None
    steady: Callable[[Cluster], Iterable[str]] | None = None
    has_clients: bool = False
    has_company: bool = False
    """Whether other tests may run beside this one, on other copies."""


def cluster_of(system: System, overrides: Overrides | None = None) -> Cluster:
    """Return one test's view of a system that `start_target` has started.

    It also has all attributes of the `System`, such as `sent_within_s`.
    """
    overrides = overrides or Overrides()
    site = compose_site(system) if isinstance(system, ComposeSystem) else _written_site(system)
    cluster = ClusterAsSystem(site)
    steady = overrides.steady and partial(overrides.steady, cluster)
    site.system = TargetView(system, workload=overrides.workload, steady=steady, announce=announce)
    cluster._unjudged.first_state = site.system.golden()
    if isinstance(system, ComposeSystem):
        cluster._workloads.is_replayable = True
        test = PresentTest(
            workloads=cluster._workloads,
            brings_clients=bool(overrides.has_clients or overrides.workload),
            has_company=overrides.has_company,
        )
        system.backend.begin_test(test)
    cluster._target_system = system  # last, because later attributes are set on the system
    return cluster


def _written_site(system: System) -> Site:
    """Return the parts of a target that starts its own processes."""
    host = system.backend
    assert isinstance(host, ProcessHost)

    def balancer_links() -> dict[str, list[str]]:
        links = [link for link, wire in host.links.wires().items() if wire == "http1"]
        return by_forwarder(links, host.names())

    return Site(
        host,
        ProxyPerLink(host.proxy, host.links),
        host.groups,
        nodes=host.names,
        s3=host.s3_endpoints,
        balancer_links=balancer_links,
        stores=partial(find_object_store, host.s3_endpoints, LIVE),
    )
