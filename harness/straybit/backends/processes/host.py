"""Run the services of a target as processes on loopback, with a proxy on each link."""

from __future__ import annotations

import itertools
import os
import pwd
import shutil
import socket
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from signal import Signals

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.clock import LIVE
from straybit.backends.processes.error_log import ErrorLog
from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.processes import HOST, Processes
from straybit.backends.processes.shared_links import SharingProxy
from straybit.backends.readiness import await_call, await_proxy
from straybit.backends.services import PROXY
from straybit.backends.stalls import HostWatch
from straybit.backends.target_host import TargetHost
from straybit.chaos.workload.endpoints import S3Endpoint, S3Endpoints
from straybit.environment import ERRORS, LoggingBackend
from straybit.target import Address
from straybit_faults.client import NewProxy
from straybit_faults.flip import Link
from straybit_faults.names import suggest_alternatives
from straybit_faults.wires import add_wire, find_wire

START_TIMEOUT_S = 30.0
READY_POLL_INTERVAL_S = 0.05
STALL_S = 0.3
"""The longest stall of the machine that is assumed not to affect a service."""


class ProcessHost(Processes, TargetHost, LoggingBackend):
    """The backend on which a target's services run.

    `wires` are the target's own protocols, as MODULE:ATTR.
    `ports` is the number of ports to reserve. The proxy's API listens on the first one.
    Every service is stopped when this process exits, even if it is killed.
    Raises BackendError if the proxy does not start.
    """

    name = "process"
    clock = LIVE
    fronted = False

    def __init__(
        self,
        fork_server: ForkServer,
        folder: Path | None = None,
        *,
        seed: int = 0,
        wires: Sequence[str] = (),
        ports: int = 1,
        keep: bool = False,
    ) -> None:
        for wire in wires:
            add_wire(wire)
        super().__init__(fork_server, folder, ports=ports, keep=keep)
        self.seed = seed
        self.folder = self.data
        self.links = self
        self.serials = itertools.count()
        self.error_log: ErrorLog = ErrorLog()
        self.untested = {}
        self.groups: dict[str, tuple[str, ...]] = {}
        self.s3_endpoints = S3Endpoints(
            'call backend.s3("client:SERVICE", keys=...) in the target\'s start'
        )
        self._wires: dict[str, str] = {}
        self.proxy = SharingProxy(HOST, self.ports[0], self._wires, self._services)
        self._servers: dict[str, str] = {}
        self._listen_addresses: dict[str, str] = {}
        self._ports_handed_out: set[int] = set()
        with clean_up_on_error(self.close):
            self.fork(
                PROXY,
                "straybit.backends.processes.programs:proxy",
                HOST,
                self.ports[0],
                wires,
                sys.path,
            )
            await_proxy(self.proxy, PROXY, self, budget_s=START_TIMEOUT_S)

    # -- for targets -------------------------------------------------------------------------------

    def port(self) -> int:
        """See Host.

        The kernel may offer a port again until a service listens on it, so skip repeated ports.
        """
        while True:
            with socket.socket() as sock:
                sock.bind((HOST, 0))
                port = int(sock.getsockname()[1])
            if port not in self._ports_handed_out:
                self._ports_handed_out.add(port)
                return port

    def link(self, name: str, to: Address, wire: str) -> Address:
        """See Host."""
        Link.parse(name)
        find_wire(wire)
        self._wires[name] = wire
        if name not in self._listen_addresses:
            # With port 0, the proxy could take a port that is meant for a service.
            self._listen_addresses[name] = f"{HOST}:{self.port()}"
        host, port = to
        proxy = NewProxy(name, self._listen_addresses[name], f"{host}:{port}", wire)
        return self.proxy.populate([proxy])[name]

    def run(
        self,
        service: str,
        command: Sequence[str],
        *,
        server: str = "",
        env: Mapping[str, str] = {},
        user: str = "",
        ready: Callable[[], object] | None = None,
        stop: Signals = Signals.SIGTERM,
        errors: str = ERRORS,
    ) -> None:
        """See Host."""
        words = [str(word) for word in command]
        program = words[0] if words else ""
        if shutil.which(program) is None:
            raise BackendError(f"{service}: there is no program {program!r}; is it installed?")
        self._servers[service] = server or service
        self._stop_signals[service] = stop
        if os.geteuid() != 0:
            user = ""  # only root can switch to another user
        if user:
            self._give_data_folder_to(service, user)

        def check_ready() -> None:
            if ready is not None and ready() is False:
                raise BackendError("`ready` returned False")

        def wait_until_ready() -> None:
            await_call(
                check_ready,
                service,
                self,
                budget_s=START_TIMEOUT_S,
                every_s=READY_POLL_INTERVAL_S,
                error=Exception,
            )

        self.fork(
            service,
            "straybit.backends.processes.programs:command",
            str(Path.cwd()),
            words,
            dict(env),
            user,
            ready=wait_until_ready,
        )
        if errors:
            self.error_log.follow(service, self.logs / f"{service}.err", errors)
        wait_until_ready()

    def _give_data_folder_to(self, service: str, user: str) -> None:
        """Make `user` the owner of the data folder, with access through its parent."""
        try:
            account = pwd.getpwnam(user)
        except KeyError:
            raise BackendError(
                f"{service} does not run as root, and there is no user {user}; create it"
            ) from None
        os.chown(self.folder, account.pw_uid, account.pw_gid)
        if self.folder.parent in self._temporary:
            self.folder.parent.chmod(0o711)

    def group(self, name: str, services: Collection[str]) -> None:
        """See Host."""
        for service in services:
            if service not in self._servers:
                suggestion = suggest_alternatives(service, self._servers, "there are")
                raise ValueError(f"no service {service!r} was started; {suggestion}")
        self.groups[name] = tuple(services)

    def s3(
        self,
        link: str,
        *,
        keys: tuple[str, str] = ("", ""),
        region: str = "us-east-1",
        uploads: bool = True,
    ) -> None:
        """See Host."""
        if link not in self._listen_addresses:
            raise ValueError(f"there is no link {link!r}; call backend.link first")
        endpoint = S3Endpoint(
            service=Link.parse(link).callee,
            link=link,
            url=f"http://{self._listen_addresses[link]}",
            keys=keys,
            region=region,
            uploads=uploads,
        )
        self.s3_endpoints.add(endpoint)

    def log(self, service: str) -> str:
        """See Host."""
        return (self.logs / f"{service}.err").read_text(errors="replace")

    def _signal(self, name: str, number: Signals) -> None:
        self.error_log.mute()
        super()._signal(name, number)

    def restart(self, service: str) -> None:
        """See Host."""
        self.terminate(service)
        self.start(service)

    # -- for trials --------------------------------------------------------------------------------

    def names(self) -> list[str]:
        """Return the names of the target's services."""
        return list(self._servers)

    def wires(self, caller: str | None = None) -> Mapping[str, str]:
        """See Links."""
        if caller is None:
            return dict(self._wires)
        own = {name: wire for name, wire in self._wires.items() if name.startswith(f"{caller}:")}
        return self.proxy.shared_with(caller) | own

    def owners(self) -> Sequence[str]:
        """See Links: messages can be about any service."""
        return ()

    def server(self, service: str) -> str:
        """See Backend."""
        return self._servers.get(service, service)

    def away(self) -> tuple[str, ...]:
        """See Backend."""
        return tuple(
            f"{name} is not in service" for name in self._servers if self.is_down_on_purpose(name)
        )

    def doubts(self) -> tuple[str, ...]:
        """See Backend. A service that exited with status 0 has simply finished its work."""
        crashed = []
        for name in self._servers:
            exit = self.ended(name)
            if exit and exit.status:
                crashed.append(f"{name} exited with status {exit.status}")
        return (*self.proxy.doubts(), *self.away(), *crashed)

    def watch_host(self) -> HostWatch:
        """See Backend."""
        return HostWatch(STALL_S, proxy=self.proxy)

    def close(self) -> None:
        """Stop every service and the proxy; safe to call twice."""
        try:
            self.end()
        finally:
            self.clean(keep=False)
