"""A compose application: its model, its containers,
and the proxies that can be put between them.
"""

from __future__ import annotations

import fcntl
import json
import os
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import gettempdir
from typing import Any
from zlib import crc32

from straybit.backends import clean_up_on_error
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import ONE_OFF, SERVICE, Containers, service_of
from straybit.backends.containers.engine import (
    Engine,
    EngineError,
    ask_docker,
    compose_version,
    explain_no_proxies,
)
from straybit.backends.containers.guardian import ComposeCall, DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.readiness import await_proxy
from straybit.capture.allowlist import HostAllowlist
from straybit.passwords import Secrets
from straybit.targets.compose.image import proxy_image
from straybit.targets.compose.links import (
    ComposeLink,
    Model,
    connections_in,
    find_links,
    outside_hosts,
    settings_of,
)
from straybit.targets.compose.override import API, Override, build_override
from straybit.targets.compose.traffic import Proxies
from straybit_faults.client import ProxyServer

PROJECT = "com.docker.compose.project"
FILES, FOLDER, VARIABLES = (
    f"{PROJECT}.{name}" for name in ("config_files", "working_dir", "environment_file")
)
"""Labels of the containers that compose creates."""

READY_S = 120
"""Time that services get to become healthy."""
BUILD_S = 900.0
"""Time limit for a call of compose, which may have to download and build images."""

STOP = ("--timeout", "3")
"""Time that a service gets to stop before it is created again."""


class Application:
    """A compose application that runs, or can run; without `files`, compose finds them.

    Methods raise EngineError.
    """

    def __init__(self, engine: Engine, files: Sequence[str] = ()) -> None:
        compose_version()
        self.engine = engine
        self.added = Override("", (), ())
        self._files = [str(Path(file).resolve()) for file in files]
        self._options = [word for file in files for word in ("--file", file)]
        self._read()
        self.project = str(self.model["name"])
        self.label = f"{PROJECT}={self.project}"
        self._run = f"straybit-{self.project}"
        self._find_files()

    def _find_files(self) -> None:
        """Also use the files from which the containers were created,
        which may be others than the usual ones.
        """
        known = [one["Labels"] for one in self._summaries("running")]
        if not known:
            return
        labels = max(known, key=lambda one: one[FILES].count(","))
        started = [
            str(Path(name).resolve()) for name in labels[FILES].split(",") if Path(name).is_file()
        ]
        here, there = (
            Path(self._files[0]).parent if self._files else Path.cwd(),
            Path(labels[FOLDER]).resolve(),
        )
        if not started or not (here.is_relative_to(there) or there.is_relative_to(here)):
            raise EngineError(
                f"another {self.project} runs, from {there}; stop it, or set COMPOSE_PROJECT_NAME"
            )
        self._options = ["--project-directory", labels[FOLDER], "--project-name", self.project]
        self._options += [f"--file={name}" for name in dict.fromkeys((*started, *self._files))]
        self._options += [
            f"--env-file={name}"
            for name in labels.get(VARIABLES, "").split(",")
            if Path(name).is_file()
        ]
        self._read()

    def _read(self) -> None:
        words = ["compose", *self._options, "config", "--format", "json"]
        self.model: Model = json.loads(ask_docker(words, what="the compose file cannot be read"))
        if not self.model.get("services"):
            raise EngineError("the compose file has no services; name another one with --file")
        settings = (
            pair
            for service in self.model["services"].values()
            for pair in settings_of(service).items()
        )
        self.secrets = Secrets((*settings, *os.environ.items()))

    def _summaries(self, *states: str) -> list[dict[str, Any]]:
        """Return the containers of the services, without the proxies.

        With `states`, only those in one of them.
        """
        found = (
            one
            for one in self.engine.containers(self.label)
            if one["Labels"].get(ONE_OFF) == "False"
        )
        ours = (one for one in found if one["Labels"][SERVICE] in self.model["services"])
        return [one for one in ours if not states or one["State"] in states]

    def _containers(self) -> Containers:
        containers = Containers(self.engine, self.label)
        containers.find()
        return containers

    # -- who calls whom ----------------------------------------------------------------------------

    def _exposed(self) -> dict[str, list[int]]:
        return {
            one["Labels"][SERVICE]: sorted(
                {port["PrivatePort"] for port in one["Ports"] if port["Type"] == "tcp"}
            )
            for one in self._summaries("running")
        }

    def volumes(self) -> dict[str, list[str]]:
        """Return the names of the volumes of each running service."""
        return {
            one["Labels"][SERVICE]: [
                mount["Name"] for mount in one["Mounts"] if mount["Type"] == "volume"
            ]
            for one in self._summaries("running")
        }

    def links(self) -> dict[ComposeLink, str]:
        """Return which service calls which, with the reasons."""
        return find_links(self.model, self._exposed())

    def connections(self) -> Counter[ComposeLink]:
        """Count the connections that services have,
        or closed in the last minute, except those to proxies.

        A callee outside the application is named by its address.
        """
        services = {
            network.get(key): one["Labels"].get(SERVICE)
            for one in self.engine.containers(self.label)
            for network in one["NetworkSettings"]["Networks"].values()
            for key in ("IPAddress", "GlobalIPv6Address")
        }
        containers, found = self._containers(), list[ComposeLink]()
        for name in (name for name in containers if service_of(name) in self.model["services"]):
            with suppress(EngineError):  # it does not run
                tables = containers.execute(
                    name, ["cat", "/proc/net/tcp", "/proc/net/tcp6"], check=False
                )
                found += (
                    ComposeLink(service_of(name), services.get(to, to), port)
                    for to, port in connections_in(tables)
                )
        return Counter(
            link for link in found if link.callee not in (link.caller, *self.added.proxies)
        )

    # -- what is refused ---------------------------------------------------------------------------

    def _check(self) -> None:
        """Refuse an application that cannot be put behind proxies and back,
        or whose damage could reach others.
        """
        if why := explain_no_proxies(self.engine):
            raise EngineError(why)
        self._refuse(outside_hosts(self.model))
        for name, service in self.model["services"].items():
            if service.get("network_mode") == "host":
                raise EngineError(
                    f"{name} has `network_mode: host`, which bypasses the proxies; "
                    "give it a network"
                )
        containers = self._containers()
        for name in self.model["services"].keys() & {*containers}:
            found = containers.inspect(name)
            for key, value in settings_of(self.model["services"][name]).items():
                if (
                    key
                    and found["State"]["Running"]
                    and f"{key}={value}" not in found["Config"]["Env"]
                ):
                    raise EngineError(
                        f"{name} runs with another {key} than the compose file gives it now; "
                        "set the variables with which it was started, "
                        "or run `docker compose up` again"
                    )

    def check_connections(self) -> list[ComposeLink]:
        """Refuse connections to servers outside the application.

        Return the links that no proxy carries.
        """
        links = sorted(self.connections())
        others = (link for link in links if link.callee not in self.model["services"])
        self._refuse({link.callee: f"{link.caller} connects to" for link in others})
        return links

    def _refuse(self, hosts: dict[str, str]) -> None:
        """Raise EngineError unless all hosts may be damaged.

        The values say where each host was found.
        """
        if refused := [host for host in hosts if not self._permit.allows(host)]:
            options = " ".join(f"--may-damage {host}" for host in refused)
            raise EngineError(
                f"{hosts[refused[0]]} {refused[0]}, where wrong values could damage data; "
                f"allow that with {options}, or with `may_damage` in x-straybit"
            )

    def _await_health(self) -> None:
        def having(*words: str) -> list[str]:
            found = self._summaries("running", "paused", "restarting")
            return [
                one["Labels"][SERVICE]
                for one in found
                if any(word in one["Status"] for word in words)
            ]

        LIVE.wait_until(lambda: not having("starting"), READY_S, every_s=0.1)
        for name in having("starting", "unhealthy", "Paused"):
            raise EngineError(f"{name} does not become healthy; see `docker compose logs {name}`")

    # -- proxies -----------------------------------------------------------------------------------

    @contextmanager
    def behind_proxies(
        self, may_damage: Sequence[str], say: Callable[[str], None]
    ) -> Iterator[Proxies]:
        """Lead all links through proxies and yield them; put everything back afterwards.

        If no service runs, the application is started. Otherwise, the services that run are used.
        It is refused if it names other servers than its own and `may_damage`.
        Also raises TargetError.
        """
        self._permit = HostAllowlist(may_damage)
        self._check()
        image = proxy_image(self.engine, say)
        say(f"putting proxies between the services of {self.project}")
        guardian = self._lock()
        with clean_up_on_error(guardian.close):
            self._start(guardian)
            yield self._interpose(guardian, image)
        guardian.close()

    def _lock(self) -> Guardian:
        """Return a guardian that keeps other runs away until it has put the application back."""
        name = f"straybit-{os.getuid()}-{self.project}-{crc32(self.engine.host.encode()):08x}.lock"
        with Path(gettempdir(), name).open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise EngineError(
                    f"another run of straybit uses {self.project}; wait until it has ended"
                ) from None
            return Guardian([lock.fileno()])

    def _start(self, guardian: Guardian) -> None:
        if self.engine.containers(f"{RUN}={self._run}"):
            raise EngineError(
                f"{self.project} has the proxies of another run; "
                "if that has ended, run `straybit sweep`"
            )
        self._was_up = bool(self._summaries("running", "paused", "restarting"))
        if not self._was_up:
            kept = (
                self.engine.ask(lambda api: api.volumes(), "volumes cannot be listed")["Volumes"]
                or ()
            )
            named = {volume.get("name") for volume in self.model.get("volumes", {}).values()}
            down = (
                ("down",)
                if any(volume["Name"] in named for volume in kept)
                else ("down", "--volumes")
            )
            end = self._compose(*(("stop",) if self._summaries() else down), *STOP)
            guardian.do(self._compose("up", "--detach"), undo=[end])
            self._find_files()
        self._await_health()

    def _interpose(self, guardian: Guardian, image: str) -> Proxies:
        running = self._summaries("running")
        counts = Counter(one["Labels"][SERVICE] for one in running)
        self.added = found = build_override(
            {
                "services": {
                    name: one for name, one in self.model["services"].items() if name in counts
                }
            },
            [
                link
                for link in {*self.connections(), *self.links()}
                if counts[link.caller] and counts[link.callee]
            ],
            image,
            exposed=self._exposed(),
            keepers={service for service, volumes in self.volumes().items() if volumes},
            labels={RUN: self._run, OWNER: this_owner()},
        )
        if not found.proxies:
            raise EngineError(
                "no running service calls another one or publishes a port; see `straybit links`"
            )
        up = (
            "up",
            "--no-deps",
            "--no-build",
            *STOP,
            *(f"--scale={name}={counts[name]}" for name in found.changed),
        )
        names = {one["Names"][0].lstrip("/"): one["Labels"][SERVICE] for one in running}
        others = [name for name, service in names.items() if service not in found.changed]
        again = [DockerCall(("start", *others))] if others and self._was_up else []
        again.append(self._compose(*up, "--wait" if self._was_up else "--no-start", *found.changed))
        guardian.do(
            self._compose("stop", *STOP, *found.changed), undo=again
        )  # it frees their ports
        guardian.do(
            self._compose("up", "--detach", "--no-deps", *found.proxies, added=found.text),
            undo=[
                DockerCall(("unpause", *names), may_fail=True),
                self._compose("stop", *STOP, *found.changed),
                Removal(self._run),
            ],
        )
        containers = self._containers()
        servers = [("127.0.0.1", containers.port(name, API)) for name in found.proxies]
        for name, server in zip(found.proxies, servers, strict=True):
            await_proxy(ProxyServer(*server), name, containers, budget_s=READY_S)
        guardian.do(self._compose(*up, "--detach", *found.changed, added=found.text))
        self._await_health()
        return Proxies(servers)

    def _compose(self, *arguments: str, added: str = "") -> ComposeCall:
        return ComposeCall(arguments, options=tuple(self._options), added=added, budget_s=BUILD_S)
