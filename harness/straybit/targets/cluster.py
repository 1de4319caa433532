"""The fixture `cluster` for a user's own system."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import ClassVar, NoReturn

from straybit.backends.clock import LIVE
from straybit.chaos.cluster import CHECKSUM_WITH_WORKLOAD, Cluster
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.faults.faulty_balancer import FaultyBalancer
from straybit.chaos.faults.host_faults import StorageFault
from straybit.chaos.hosts import Machines
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.network import ClusterNetwork
from straybit.chaos.trial.states import silent_services
from straybit.chaos.trial.target_view import TargetView
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.endpoints import S3Endpoint, S3Endpoints
from straybit.chaos.workload.own_requests import S3Route
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM, S3, Mode
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.uploads import Traffic
from straybit.compat.systems import SystemAttributes
from straybit.compat.traffic import today
from straybit.target import State, System
from straybit.targets.announce import announce
from straybit_faults.flip import Flip, FlipIdError
from straybit_faults.names import suggest_alternatives


@dataclass(frozen=True, kw_only=True)
class Overrides:
    """The values of the fixtures `straybit_workload` and `straybit_steady`."""

    workload: Traffic | None = None
    steady: Callable[[Cluster], Iterable[str]] | None = None


@dataclass(frozen=True)
class _HttpCallers:
    """In a user's system, any service that forwards HTTP requests can be the faulty balancer."""

    links: Iterable[str]
    services: Collection[str]

    def balancer_links(self) -> dict[str, list[str]]:
        by_caller: dict[str, list[str]] = {}
        for link in sorted(self.links):
            caller = link.partition(":")[0]
            if caller in self.services:
                by_caller.setdefault(caller, []).append(link)
        return by_caller


class TargetCluster(Cluster, SystemAttributes):
    """One test's view of a compose application or a written target.

    It also has all attributes of the `System`, such as `sent_within_s`.
    """

    _HOW_TO_DECLARE_S3: ClassVar[str]

    def __init__(
        self,
        system: System,
        overrides: Overrides,
        *,
        machines: Machines,
        network: ClusterNetwork,
        groups: Mapping[str, Collection[str]],
        endpoints: S3Endpoints,
    ) -> None:
        super().__init__(machines, network, groups=groups, clock=LIVE)
        self._s3_endpoints = endpoints
        self._custom_traffic: Traffic | None = today(overrides.workload)
        self._custom_probe = overrides.steady and partial(overrides.steady, self)
        self._baseline_state = TargetView(system).golden()
        self._target_system = system  # last, because later attributes are set on the system

    def endpoint(self, balancer: str) -> str:
        """See Cluster."""
        return self._find_endpoint(balancer).url

    def endpoints(self) -> dict[str, str]:
        """See Cluster."""
        return {name: endpoint.url for name, endpoint in self._s3_endpoints.by_service.items()}

    def _find_endpoint(self, service: str) -> S3Endpoint:
        endpoints = self._s3_endpoints.by_service
        if not endpoints:
            raise UnsupportedError(f"no service is known to speak S3; {self._HOW_TO_DECLARE_S3}")
        if service not in endpoints:
            suggestion = suggest_alternatives(service, endpoints, "there are")
            raise FlipIdError(f"there is no S3 endpoint {service!r}; {suggestion}")
        return endpoints[service]

    def _connect(self, service: str, mode: Mode) -> S3:
        return self._s3_endpoints.connect(self._find_endpoint(service).service, mode)

    def _s3_routes(self, mode: Mode) -> dict[str, S3Route]:
        read_count = self._s3_endpoints.server_count
        return {
            name: S3Route(endpoint.link, partial(self._connect, name, mode), read_count)
            for name, endpoint in self._s3_endpoints.by_service.items()
        }

    def _stores(self) -> Sequence[DataStore]:
        return self._s3_endpoints.stores(LIVE)

    @property
    def _trials(self) -> Trials:
        trials = self._target_system.trials
        assert isinstance(trials, Trials), "straybit has started the system"
        return trials

    def _system_for(self, checksum: str) -> TargetView:
        if checksum != DEFAULT_CHECKSUM:
            if self._custom_traffic is not None:
                raise UnsupportedError(CHECKSUM_WITH_WORKLOAD)
            if not self._s3_endpoints.by_service:
                raise UnsupportedError(
                    "checksum= is for straybit's own uploads, which need an S3 endpoint; "
                    f"{self._HOW_TO_DECLARE_S3}"
                )
        return TargetView(
            self._target_system,
            checksum=checksum,
            workload=self._custom_traffic,
            steady=self._custom_probe,
            announce=announce,
        )

    def _flips_of(self, balancer: FaultyBalancer) -> tuple[Flip, ...]:
        callers = _HttpCallers(self._upload_links(), self._machines.names())
        identity = None if self._s3_endpoints.by_service else "*"
        return balancer.flips(callers, identity=identity)

    def _baseline(self, *, is_undamaged: bool) -> State:
        if is_undamaged:  # the test may have stored more data since it began
            with suppress(TargetError):
                state = TargetView(self._target_system).golden()
                if not silent_services(self._baseline_state, state):
                    return state
        return self._baseline_state

    def _repair_probes(self) -> list[HealthProbe]:
        if self._custom_probe is not None:
            return []
        return [HealthProbe("faults", self._unrepaired, is_symptom=False)]

    def _unrepaired(self) -> list[str]:
        """Return a line for each partition and stopped service. The others may work without it."""
        outages = [fault for fault in self._fault_log.active if fault.is_outage]
        lines = [f"{fault.description} has not ended" for fault in outages]
        return list(self._target_system.backend.away()) or lines

    def _announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:
        if aftershock and type(self._target_system).aftershock is System.aftershock:
            announce(
                "aftershock=True restarts nothing, because this target defines no aftershock. "
                "Add Restart(NAME) to the faults of the trial."
            )

    @abstractmethod
    def _upload_links(self) -> Iterable[str]:
        """Return the links that carry HTTP requests with a body."""


def refuse_storage_fault(fault: StorageFault) -> NoReturn:
    """Raise UnsupportedError: only the model of S3 can simulate faults of disks and clocks."""
    raise UnsupportedError(
        f"straybit cannot reach the disk or clock of {fault.host}. Use Kill, Pause or Restart."
    )
