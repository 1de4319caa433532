"""What an entry of `stores` in x-straybit says. Each driver adds its own settings."""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Annotated, ClassVar, Literal, NamedTuple, Self

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.load import MAX_MEGABYTES

DEFAULT = "default"
"""The value of a setting that the driver leaves to the server."""
AUTO = "auto"
"""The value of a setting that follows the user's weakest data."""
SECRETS = ("password", "token")
TEXTS = (*SECRETS, "user", "database", "vhost", "auth_source", "certificate", "key")
"""The settings that may refer to a place in a node's container, such as `$PASSWORD`."""

Count = Annotated[int, msgspec.Meta(ge=0)]
Port = Annotated[int, msgspec.Meta(ge=1, le=65_535)]


class Choice(NamedTuple):
    """A value for a setting. Among several, the one with the lowest `strength` is taken."""

    value: object
    strength: float


class StoreSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A store of the description. `nodes` are the services that keep its data.

    `port` is inside the containers, and may differ by service.
    With `host: localhost`, the driver connects from within each node's own network.
    With `tls`, it verifies no certificate. `certificate` and `key` are the paths of its own
    PEM files in the container.
    `rate` fixes the writes a second, and `max_megabytes` limits their data in one run.
    `may_reach` names the publications, subscribers and the like that may get its writes.
    `proxies` has the port for writes of each balancer or pooler in front of it, by service.
    With `check_own_data`, each trial compares the user's data, too.
    `exempt` has the names of the datasets that may be lost, with `*` for any text.
    With `cache`, it may lose any of its data, but must not change any.
    With `skip`, it is left untested.
    """

    kind: str
    nodes: tuple[str, ...] = ()
    port: Port | dict[str, Port] | None = None
    host: Literal["", "localhost"] = ""
    tls: bool = False
    certificate: str = ""
    key: str = ""
    rate: Count | None = None
    max_megabytes: Annotated[float, msgspec.Meta(gt=0)] = MAX_MEGABYTES
    may_reach: tuple[str, ...] = ()
    proxies: dict[str, Port] = {}
    check_own_data: bool = False
    exempt: tuple[str, ...] = ()
    cache: bool = False
    skip: bool = False

    default_port: ClassVar[int]
    login_names: ClassVar[tuple[str, ...]] = ("user", "password")
    """The settings to check if a node rejects the login."""
    durability: ClassVar[Mapping[str, str]] = {}
    """The settings that decide what an answer promises, each with its other values."""
    followers: ClassVar[tuple[str, ...]] = ()
    """Those of them that can be `auto`, and then get their values from `copy_from`."""

    def __repr__(self) -> str:
        return f"{type(self).__name__}(nodes={self.nodes})"  # a traceback must show no password

    def for_nodes(self, count: int) -> Self:
        """Return the settings with those defaults filled in that depend on the number of nodes."""
        return self

    def copy_from(self, dataset: Dataset) -> Mapping[str, Choice]:
        """Return the values of the `followers` that would make straybit's data like a dataset."""
        return {}

    def is_exempt(self, name: str) -> bool:
        """Return whether the dataset of a name may be lost."""
        return any(name == pattern or fnmatchcase(name, pattern) for pattern in self.exempt)

    def port_of(self, service: str) -> int:
        """Return the port on which a service listens."""
        port = self.port.get(service) if isinstance(self.port, dict) else self.port
        return port or self.default_port

    def texts(self) -> dict[str, str]:
        """Return the settings that may refer to a container, by name."""
        return {name: getattr(self, name) for name in TEXTS if name in self.__struct_fields__}
