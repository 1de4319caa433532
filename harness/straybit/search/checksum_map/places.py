"""The kinds of message and of file, by names that are the same in every run; pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import identity_pattern
from straybit.search.checksum_map.roles import Roles
from straybit.targets.compose.network.traffic import link_nodes
from straybit_faults.attach.link_set import PORT_SEPARATOR, UDP_PREFIX
from straybit_faults.flip import Link
from straybit_faults.toxics.transports import DATAGRAM
from straybit_faults.wire import Direction

_GENERATED = re.compile(
    r"""
      (?<=/)[0-9a-f]{1,3}(?=/)                                  # a folder named by a hash's start
    | (?<![^\W_])(?:[^\W_]*\d[^\W_]*|[a-f]{4,})(?![^\W_])       # a number or an id
    """,
    re.VERBOSE | re.IGNORECASE,
)


@dataclass(frozen=True, kw_only=True)
class MessagePlace:
    """One kind of message from the role `caller` to a port of `callee`, or back.

    `sort` is the first word of the messages' identity, and `identity` a pattern for that.
    """

    caller: str
    callee: str
    port: int
    is_udp: bool = False
    direction: Direction = Direction.UP
    wire: str
    kind: str
    sort: str = ""
    identity: str | None = field(default=None, compare=False)

    @property
    def is_unknown(self) -> bool:
        """Whether no wire reads its protocol, so that it stands for all that travels this way."""
        return self.wire in ("turns", DATAGRAM)

    @property
    def link(self) -> Link:
        """The link for its flips."""
        port = f"{UDP_PREFIX}{self.port}" if self.is_udp else self.port
        return Link(self.caller, f"{self.callee}{PORT_SEPARATOR}{port}")

    @property
    def roles(self) -> tuple[str, ...]:
        """The roles at its ends, each once."""
        return tuple(dict.fromkeys([self.caller, self.callee]))

    @property
    def medium(self) -> str:
        """The transport and the port."""
        return f"{'UDP' if self.is_udp else 'TCP'} {self.port or 'to a client port'}"

    @property
    def what(self) -> str:
        """The kind of message, for people."""
        is_reply = self.direction is Direction.DOWN
        if self.wire == DATAGRAM:
            return "datagrams"
        if self.is_unknown:
            return "replies" if is_reply else "requests"
        name = f"{self.kind} {self.sort}".strip()
        return f"{name} (reply)" if is_reply and self.kind != "reply" else name


@dataclass(frozen=True)
class FilePlace:
    """The files of a role whose paths match the pattern `what`."""

    role: str
    what: str
    medium = "on disk"

    @property
    def roles(self) -> tuple[str, ...]:
        """The only role."""
        return (self.role,)


Place = MessagePlace | FilePlace


def where_is(place: Place) -> str:
    """Return the link or the disk of a place, such as `gossip, UDP 7946`."""
    return f"{' to '.join(place.roles)}, {place.medium}"


def name_of(place: Place) -> str:
    """Return the name of a place in baselines and for `--repeat`."""
    return f"{where_is(place)}: {place.what}"


def place_of(message: CapturedMessage, roles: Roles, tcp_ports: Mapping[str, int]) -> MessagePlace:
    """Return the place of a message. `tcp_ports` has the port of each link."""
    caller, callee = map(roles.of, link_nodes(message.link))
    identity = identity_pattern(message)
    if identity and re.search(r"\d", identity):  # it is an id, and no kind
        identity = None
    return MessagePlace(
        caller=caller,
        callee=callee,
        port=tcp_ports[message.link] if message.udp_port is None else message.udp_port,
        is_udp=message.udp_port is not None,
        direction=message.direction,
        wire=message.wire,
        kind=message.kind,
        sort=(identity or "").removesuffix(" *").removeprefix(message.kind),
        identity=identity,
    )


def file_pattern(path: str) -> str:
    """Return a path with `*` for its numbers and ids, such as `/data/*/*.log`."""
    return re.sub(r"\*(?:[-_.]\*)+", "*", _GENERATED.sub("*", path))
