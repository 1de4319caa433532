"""A session with an application behind proxies: in containers, or with `--through`."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass, field
from typing import TypeVar

from straybit.apps.application.commands import LocalStores, Stores
from straybit.apps.application.options import SubjectOptions
from straybit.apps.application.servers import ThroughServer, servers_behind_proxy
from straybit.backends.containers.engine import find_engine
from straybit.chaos.errors import TargetError
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.experiment.command import CommandRunner
from straybit.targets.compose.attach.tls import TlsMode
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.earlier_data import find_earlier_data
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.network.traffic import ComposeTraffic
from straybit.targets.compose.session import (
    ProxiedApplication,
    behind_proxies,
    command_as_test,
    read_description,
)

Say = Callable[[str], None]
MakeEnvironment = Callable[[], dict[str, str]]
T = TypeVar("T")

_ANONYMOUS_VOLUME = re.compile("[0-9a-f]{64}")


@dataclass(kw_only=True)
class ApplicationSession:
    """An application whose links pass through proxies, and the test that uses it.

    It has either `containers`, or `servers` and the `environment` that leads to their proxies.
    `description` combines the options with the compose file.
    """

    test: Sequence[str]
    traffic: ComposeTraffic
    description: Description
    stores: Stores
    containers: ProxiedApplication | None = None
    servers: Sequence[ThroughServer] = ()
    environment: Mapping[str, str] = field(default_factory=dict, repr=False)

    @property
    def services(self) -> ComposeServices | None:
        """The logs, exits and restarts of the containers; None with `--through`."""
        return None if self.containers is None else self.containers.services

    def new_runner(self) -> CommandRunner:
        """Return a runner for the test. It takes its first runs as the baseline."""
        return CommandRunner(self.test, environment=self.environment, is_test=True)

    def reset(self) -> None:
        """Run the commands that prepare a run of the test."""
        self.stores.reset()

    def print_state(self) -> dict[str, str]:
        """Return the output of each `state` command."""
        return self.stores.print_state()

    def record(self, record_baseline: Callable[[], T]) -> T:
        """Return the result of `record_baseline`, which must use a new runner each time.

        It is repeated if the test may have failed because straybit closed a connection.
        Raises EngineError if the application has called a host that must not be damaged.
        """
        if self.containers is None:
            return record_baseline()
        await_stranded_jobs = self.containers.await_stranded_jobs

        def record_after_stranded_jobs() -> T:
            await_stranded_jobs()
            return record_baseline()

        baseline = self.containers.repeat_if_excused(record_after_stranded_jobs)
        self.containers.proxies.check_outside()
        return baseline

    def links_inside_tls(self) -> frozenset[str]:
        """Return the encrypted links that the proxies have read so far."""
        return frozenset() if self.containers is None else self.containers.links_inside_tls()

    def name_data(self, other_services: Iterable[str] = ()) -> str:
        """Return what faults may damage, as words that can follow "the data of".

        `other_services` adds containers that are not running now, because the test starts them.
        """
        if self.services is None:
            addresses = (server.address for server in self.servers)
            return ", ".join(f"{host}:{port}" for host, port in addresses)
        without_volumes = dict.fromkeys(other_services, ())
        return _name_data({**without_volumes, **self.services.application.volumes()})


def open_session(
    options: SubjectOptions, say: Say, *, test_environment: MakeEnvironment = dict
) -> AbstractContextManager[ApplicationSession]:
    """Put proxies on all links of an application, and restore it afterwards.

    Attaching and detaching may run the test, with the variables that `test_environment` returns.
    Raises BackendError, ProxyError, TargetError and ValueError.
    """
    if options.through:
        return _with_servers(options)
    return _with_containers(options, say, test_environment)


@contextmanager
def _with_servers(options: SubjectOptions) -> Iterator[ApplicationSession]:
    allowlist = HostAllowlist(options.description.may_damage)
    with servers_behind_proxy(options.through, allowlist) as proxied:
        yield ApplicationSession(
            test=options.test,
            traffic=proxied.traffic,
            description=options.description,
            stores=LocalStores(options.description),
            servers=proxied.servers,
            environment=proxied.environment,
        )


@contextmanager
def _with_containers(
    options: SubjectOptions, say: Say, test_environment: MakeEnvironment
) -> Iterator[ApplicationSession]:
    with closing(find_engine()) as engine:
        application = options.application.find(engine)
        description = read_description(application, options.description, say)
        if description.copy and not options.in_place:
            _refuse_earlier_data(application, say)
        run_test = command_as_test(options.test, test_environment)
        tls = TlsMode.NONE if options.keep_tls else TlsMode.ALL
        with behind_proxies(
            application, description, run_test, say=say, show_progress=say, tls=tls
        ) as proxied:
            yield ApplicationSession(
                test=options.test,
                traffic=ComposeTraffic(proxied.proxies.server),
                description=description,
                stores=proxied.services,
                containers=proxied,
            )


def _refuse_earlier_data(application: ContainerGroup, say: Say) -> None:
    if data := find_earlier_data(application, say):
        raise TargetError(
            f"This command uses no copy, so its faults would damage what exists already: {data}. "
            "If you can afford to lose that data, pass --in-place, or write `copy: false` in "
            "x-straybit. Neither is needed for containers and volumes that straybit creates itself."
        )


def _name_data(volumes_by_service: Mapping[str, Sequence[str]]) -> str:
    """Return the services and their named volumes, as words that can follow "the data of"."""
    words = ", ".join(sorted(volumes_by_service))
    volumes = {name for names in volumes_by_service.values() for name in names}
    named = sorted(name for name in volumes if not _ANONYMOUS_VOLUME.fullmatch(name))
    if named:
        noun = "volume" if len(named) == 1 else "volumes"
        words += f", and of the {noun} {', '.join(named)}"
    return words
