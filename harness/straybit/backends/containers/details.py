"""What the engine says about a container, as records. This module does no I/O.

The records have only the members that straybit uses, under the names of the Engine API.
Engines differ in which empty members they leave out or send as null, so each has a default.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

import msgspec
from msgspec import field


class _Record(msgspec.Struct, frozen=True, rename="pascal"):
    pass


class Network(_Record, frozen=True):
    """A container's place in one network. Its addresses are empty unless it runs."""

    ipv4_address: str = field(default="", name="IPAddress")
    ipv6_address: str = field(default="", name="GlobalIPv6Address")
    aliases: tuple[str, ...] = ()


class HostPort(_Record, frozen=True):
    """An address at which a port is published. An empty part is left to the engine."""

    host_ip: str = ""
    host_port: str = ""


class NetworkSettings(_Record, frozen=True):
    """A container's networks by name, and its published ports by names such as `80/tcp`."""

    networks: dict[str, Network] = {}
    ports: dict[str, tuple[HostPort, ...]] = {}


class Mount(_Record, frozen=True):
    """A mount point of a container. Only a volume has a name."""

    type: str = ""
    name: str = ""
    source: str = ""
    destination: str = ""
    is_writable: bool = field(default=False, name="RW")


class VolumeOptions(_Record, frozen=True):
    """`subpath` is the folder of a volume that is mounted; empty for all of it."""

    subpath: str = ""


class RequestedMount(_Record, frozen=True):
    """A mount as the container's creator asked for it."""

    source: str = ""
    target: str = ""
    read_only: bool = False
    volume_options: VolumeOptions = VolumeOptions()


class RestartPolicy(_Record, frozen=True):
    """When the engine starts a container again, such as `on-failure`."""

    name: str = ""
    maximum_retry_count: int = 0

    @property
    def is_set(self) -> bool:
        """Whether there is any. Each also starts a container after a power failure."""
        return self.name not in ("", "no")


class LogConfig(_Record, frozen=True):
    """A logging driver and its options."""

    type: str = ""
    config: dict[str, str] = {}

    @property
    def is_readable(self) -> bool:
        """Whether `docker logs` works. For a remote driver, it reads a local cache."""
        if self.type in ("json-file", "local", "journald"):
            return True
        return self.type != "none" and self.config.get("cache-disabled") != "true"


class HostConfig(_Record, frozen=True):
    """The settings that depend on the host. A summary has only `network_mode`."""

    network_mode: str = ""
    pid_mode: str = ""
    ipc_mode: str = ""
    auto_remove: bool = False
    init: bool = False
    readonly_rootfs: bool = False
    restart_policy: RestartPolicy = RestartPolicy()
    port_bindings: dict[str, tuple[HostPort, ...]] = {}
    tmpfs: dict[str, str] = {}
    mounts: tuple[RequestedMount, ...] = ()
    log_config: LogConfig = field(default_factory=LogConfig)
    pids_limit: int = 0
    """How many processes and threads it may have; 0 or -1 for any number."""
    memory: int = 0
    """Its limit in bytes, or 0."""


class Healthcheck(_Record, frozen=True):
    """A health check. `test` begins with `CMD`, `CMD-SHELL` or `NONE`, if there is one."""

    test: tuple[str, ...] = ()
    timeout_ns: int = field(default=0, name="Timeout")


class Config(_Record, frozen=True):
    """The settings of a container, including those from its image."""

    image: str = ""
    hostname: str = ""
    user: str = ""
    labels: dict[str, str] = {}
    working_dir: str = ""
    env: tuple[str, ...] = ()
    entrypoint: tuple[str, ...] | str = ()
    cmd: tuple[str, ...] | str = ()
    shell: tuple[str, ...] = ()
    stop_timeout: int | None = None
    stop_signal: str | int = ""
    exposed_ports: dict[str, object] = {}
    healthcheck: Healthcheck = Healthcheck()

    @property
    def environment(self) -> dict[str, str]:
        """The value of each variable."""
        assignments = (text.partition("=") for text in self.env)
        return {variable: value for variable, _, value in assignments}

    @property
    def starts_as_root(self) -> bool:
        """Whether its first process is root's. That may change to another user."""
        return self.user.partition(":")[0] in ("", "0", "root")

    @property
    def command(self) -> tuple[str, ...]:
        """The program and its arguments. Podman may give a single word as a string."""
        words: list[str] = []
        for part in filter(None, (self.entrypoint, self.cmd)):
            words += [part] if isinstance(part, str) else part
        return tuple(words)


class HealthResult(_Record, frozen=True):
    """One run of a health check."""

    output: str = ""


class Health(_Record, frozen=True):
    """The engine's verdict: `starting`, `healthy` or `unhealthy`; empty without a health check."""

    status: str = ""
    log: tuple[HealthResult, ...] = ()


class ContainerState(_Record, frozen=True):
    """The state of a container. `running` is also true while it is paused or restarting."""

    status: str = ""
    running: bool = False
    paused: bool = False
    restarting: bool = False
    oom_killed: bool = field(default=False, name="OOMKilled")
    pid: int = 0
    exit_code: int = 0
    started_at: str = ""
    health: Health = Health()

    @property
    def started_unix(self) -> float:
        """The time of its last start, on the engine's clock."""
        return datetime.fromisoformat(self.started_at).timestamp()


class ListedPort(_Record, frozen=True):
    """A port that a container exposes. `public_port` is 0 unless it is published."""

    private_port: int = 0
    public_port: int = 0
    type: str = ""


class _Container(_Record, frozen=True):
    """The members that a summary and the details have in common."""

    id: str = ""
    image: str = ""
    host_config: HostConfig = field(default_factory=HostConfig)
    network_settings: NetworkSettings = field(default_factory=NetworkSettings)
    mounts: tuple[Mount, ...] = ()

    @property
    def addresses(self) -> set[str]:
        """Its IP addresses."""
        addresses = set()
        for network in self.network_settings.networks.values():
            addresses |= {network.ipv4_address, network.ipv6_address}
        return addresses - {""}

    @property
    def volumes(self) -> list[str]:
        """The names of its volumes."""
        return [mount.name for mount in self.mounts if mount.type == "volume"]


class ContainerSummary(_Container, frozen=True):
    """An entry in the list of containers. `image` is the name that it was created from.

    `state` is one word, such as `running`, and `status` a text such as `Up 2 hours (healthy)`.
    """

    names: tuple[str, ...] = ()
    labels: dict[str, str] = {}
    state: str = ""
    status: str = ""
    ports: tuple[ListedPort, ...] = ()

    @property
    def name(self) -> str:
        """Its own name. The other `names` come from `links`, and have two parts."""
        return min(self.names, key=lambda name: name.count("/"), default="").lstrip("/")


class ContainerDetails(_Container, frozen=True):
    """A container as `docker inspect` describes it. `image` is an id."""

    listed_name: str = field(default="", name="Name")
    state: ContainerState = ContainerState()
    restart_count: int = 0
    """How often its restart policy has started it again."""
    created: str = ""
    config: Config = field(default_factory=Config)

    @property
    def name(self) -> str:
        """Its name, without the leading slash."""
        return self.listed_name.lstrip("/")

    @property
    def created_unix(self) -> float:
        """When the engine has created it."""
        return datetime.fromisoformat(self.created).timestamp()


# Unlike `msgspec.convert`, these are safe to use from several threads the first time.
_SUMMARY_DECODER = msgspec.json.Decoder(ContainerSummary)
_DETAILS_DECODER = msgspec.json.Decoder(ContainerDetails)


def parse_summary(reply: Mapping[str, object]) -> ContainerSummary:
    """Return an entry of the engine's list as a record. Raises msgspec.ValidationError."""
    return _SUMMARY_DECODER.decode(msgspec.json.encode(_without_nulls(reply)))


def parse_details(reply: Mapping[str, object]) -> ContainerDetails:
    """Return the result of an inspection as a record. Raises msgspec.ValidationError."""
    return _DETAILS_DECODER.decode(msgspec.json.encode(_without_nulls(reply)))


def _without_nulls(value: object, key: str = "") -> object:
    """Leave out the members that are null. A network still counts if it has no settings."""
    if isinstance(value, list):
        return [_without_nulls(item) for item in value if item is not None]
    if not isinstance(value, Mapping):
        return value
    if key == "Networks":
        return {name: _without_nulls(network or {}) for name, network in value.items()}
    return {name: _without_nulls(item, name) for name, item in value.items() if item is not None}
