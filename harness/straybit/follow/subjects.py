"""What a value can be followed through: a compose application, or servers on this machine."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager

from straybit.backends.containers.engine import find_engine
from straybit.capture.addresses import addresses_of, with_address
from straybit.capture.allowlist import HostAllowlist
from straybit.capture.proxy_links import ProxyProcess
from straybit.experiment.command import CommandRunner
from straybit.follow.tracer import TraceError, ValueTracer
from straybit.targets.compose.application import Application
from straybit.targets.compose.hints import Hints, hints_in
from straybit.targets.compose.services import ComposeServices
from straybit.targets.compose.traffic import TEST, ComposeTraffic, link_ends
from straybit_faults.client import ProxyServer

_ADDRESS = ("url", "uri", "dsn", "host", "addr", "address")
"""Endings of variables that do not belong to the name of a server."""


@contextmanager
def through_containers(
    test: Sequence[str],
    files: Sequence[str],
    hints: Hints,
    say: Callable[[str], None],
    *,
    control: bool = False,
) -> Iterator[ValueTracer]:
    """Follow values through a compose application, which is put back afterwards.

    Raises EngineError, TraceError and TargetError.
    """
    with closing(find_engine(any_clock=True)) as engine:
        application = Application(engine, files)
        hints = hints_in(application.model, hints)
        with (
            application.behind_proxies(hints.may_damage, say) as proxies,
            closing(ComposeServices(application, hints)) as services,
        ):
            search = ValueTracer(
                CommandRunner(test, is_test=True),
                ComposeTraffic(proxies),
                services,
                control=control,
            )
            search.record()
            search.bypasses = application.check_connections()
            links = {
                (link.caller, link.callee)
                for link in application.links()
                if link.caller in services.names
            }
            used = {link_ends(sent.link) for run in search.runs for sent in run.messages}
            if silent := ", ".join(map(" -> ".join, sorted(links - used))):
                if all(caller == TEST for caller, _ in used):
                    raise TraceError(
                        f"no traffic on {silent}; "
                        "use a test that needs them, and names for addresses"
                    )
                say(f"no traffic on {silent}")
            say(_warning(application.volumes()))
            yield search


def _warning(running: Mapping[str, Sequence[str]]) -> str:
    """Say whose data may be damaged; `running` has the volumes of each service."""
    services = ", ".join(sorted(running))
    volumes = sorted(
        {
            name
            for names in running.values()
            for name in names
            if not re.fullmatch("[0-9a-f]{64}", name)
        }
    )
    kept = f", and of the volume{'s' * (len(volumes) > 1)} {', '.join(volumes)}" if volumes else ""
    return f"flipped bits may damage the data of {services}{kept}"


@contextmanager
def through_servers(
    test: Sequence[str], variables: Sequence[str], permit: HostAllowlist, say: Callable[[str], None]
) -> Iterator[ValueTracer]:
    """Follow values between a command and the servers whose addresses it reads from `variables`.

    Raises ValueError.
    """
    servers = addresses_of(variables, os.environ)
    permit.require(host for host, _ in servers.values())
    say(
        "flipped bits may damage the data of "
        f"{', '.join(f'{host}:{port}' for host, port in servers.values())}"
    )
    with closing(ProxyProcess()) as proxy:
        traffic = ComposeTraffic(ProxyServer(*proxy.address))
        names = {
            server: _name(name)
            for name, server in servers.items()
            if not os.environ[name].isdecimal()
        }
        listens = {server: traffic.through(server, name) for server, name in names.items()}
        environment = {
            name: with_address(os.environ[name], listens[server])
            for name, server in servers.items()
        }
        search = ValueTracer(CommandRunner(test, environment=environment, is_test=True), traffic)
        search.record()
        yield search


def _name(variable: str) -> str:
    """Return `database` for `DATABASE_URL`, but never the name of the test."""
    name, _, kind = variable.lower().rpartition("_")
    return name if kind in _ADDRESS and name not in ("", TEST) else variable.lower()
