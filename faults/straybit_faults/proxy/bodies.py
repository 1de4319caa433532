"""Requests to the API and its answers, as records and JSON objects."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, Any, TypeVar, get_origin

import msgspec

from straybit_faults.proxy.address import format_address, is_numeric, parse_address, resolve
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Armed
from straybit_faults.wire import Direction

T = TypeVar("T")
Json = dict[str, Any]
Natural = Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
LeaseTime = Annotated[float, msgspec.Meta(gt=0, le=86_400)]
"""Seconds, up to one day; anything that should stay longer needs no lease."""

MAX_NAMES = 64
"""Maximum number of host names to listen on in one call; IP addresses are not limited."""

DIRECTIONS = {"upstream": Direction.UP, "downstream": Direction.DOWN}


class ToxicBody(msgspec.Struct, kw_only=True):
    """A toxic in a client's request; see `Armed` for straybit's additions."""

    type: str = ""
    name: str = ""
    stream: str = "downstream"
    toxicity: float = 1.0
    attributes: dict[str, Any] = {}
    source: str | None = None
    connections: list[int] | None = None
    lease_s: LeaseTime | None = None
    flip: str = ""


class ToxicPatch(msgspec.Struct, kw_only=True):
    """Changes to a toxic; even an empty update renews its lease."""

    toxicity: float | None = None
    attributes: dict[str, Any] = {}


class ProxyBody(msgspec.Struct, kw_only=True):
    """A proxy in a client's request; omitted attributes keep their values or get the defaults."""

    name: str = ""
    listen: str = ""
    upstream: str = ""
    enabled: bool | None = None
    protocol: str | None = None
    wire: str | None = None
    toxics: list[ToxicBody] = []
    lease_s: LeaseTime | None = None


class TrafficQuery(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The query of GET /traffic.

    It selects traffic from number `since` on, and receipts from number `receipts` on.
    """

    since: Natural = 0
    receipts: Natural = 0


class EventQuery(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The query of GET /events."""

    since: Natural = 0
    follow: bool = False


class ReceiptQuery(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The query of GET /receipts; omitted parameters match everything."""

    proxy: str | None = None
    toxic: str | None = None
    connection: int | None = None
    delivered: bool | None = None
    since: Natural = 0

    def wants(self, receipt: Receipt) -> bool:
        """Return whether the query selects `receipt`, which is numbered `since` or later."""
        return (
            self.proxy in (None, receipt.proxy)
            and self.toxic in (None, receipt.toxic)
            and self.connection in (None, receipt.connection)
            and self.delivered in (None, receipt.delivered is not None)
        )


_JSON = msgspec.json.Decoder()


def read_body(text: bytes, kind: type[T]) -> T:
    """Decode JSON as Go does: keys in any case, and null treated as missing.

    Raises ApiError 400.
    """
    try:
        value = _as_go_reads(_JSON.decode(text))
        if value is None:
            value = [] if get_origin(kind) is list else {}
        return msgspec.convert(value, kind)
    except (ValueError, msgspec.DecodeError, RecursionError) as error:
        raise ApiError.bad_body(error) from error


def look_up_hosts(bodies: Iterable[ProxyBody]) -> None:
    """Replace host names to listen on with addresses; this blocks until a name server answers.

    Raises ApiError.
    """
    left = MAX_NAMES
    for body in bodies:
        try:
            host, port = parse_address(body.listen)
        except ValueError:  # the server reports an invalid address later
            continue
        if is_numeric(host):
            continue
        left -= 1
        if left < 0:
            raise ApiError.bad_body(f"more than {MAX_NAMES} hosts to look up; give addresses")
        try:
            body.listen = format_address(resolve(host)[0], port)
        except (OSError, UnicodeError) as error:  # UnicodeError: not a valid host name
            why = error.strerror if isinstance(error, OSError) else error
            raise ApiError(500, f"listen: lookup {host}: {why}") from error


def read_query(query: Mapping[str, str], kind: type[T]) -> T:
    """Decode the query of a URL. Raises ApiError 400."""
    try:
        return msgspec.convert(dict(query), kind, strict=False)
    except msgspec.ValidationError as error:
        raise ApiError(400, f"bad query: {error}") from error


def _as_go_reads(value: object) -> object:
    if isinstance(value, dict):
        return {
            key.casefold(): _as_go_reads(item) for key, item in value.items() if item is not None
        }
    return [_as_go_reads(item) for item in value] if isinstance(value, list) else value


def describe_proxy(proxy: Proxy) -> Json:
    """Return a proxy as JSON."""
    return {
        "name": proxy.name,
        "listen": proxy.listen,
        "upstream": proxy.upstream,
        "enabled": proxy.enabled,
        "toxics": describe_toxics(proxy),
        **_drop_unset(
            lease_s=proxy.lease_s,
            protocol=None if proxy.protocol == "tcp" else proxy.protocol,
            wire=proxy.wire.name
            if proxy.wire is not None
            else "auto"
            if proxy.recognises
            else None,
        ),
    }


def describe_toxics(proxy: Proxy) -> list[Json]:
    """Return a proxy's toxics as JSON: upstream ones first, then in the order they were added."""
    return [
        describe_toxic(proxy, one)
        for way in Direction
        for one in proxy.armed.values()
        if one.direction is way
    ]


def describe_toxic(proxy: Proxy, armed: Armed[Any]) -> Json:
    """Return a toxic as JSON.

    `unread` counts the connections on which it may not find its message, by reason.
    """
    return {
        "attributes": armed.attributes.to_dict(),
        "name": armed.name,
        "type": armed.kind,
        "stream": armed.stream,
        "toxicity": armed.toxicity,
        **_drop_unset(
            matched=armed.matched,
            unread=proxy.unread(armed) or None,
            source=armed.source and str(armed.source),
            connections=armed.connections and sorted(armed.connections),
            lease_s=armed.lease_s,
        ),
    }


def _drop_unset(**values: object) -> Json:
    return {name: value for name, value in values.items() if value is not None}
