"""Addresses of servers inside settings such as `postgresql://me@db:5432/shop` or `host=db port=5432`; pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from straybit.passwords import without_password
from straybit_faults.values import known_schemes

_HOST = r"(?P<host>\[[\da-fA-F:.]+\]|[\w.-]+)"
_URL = re.compile(
    rf"(?:(?:j|r2)dbc:(?=\w+:))?(?:(?P<scheme>[a-z]\w*)[\w+.:-]*://(?:[^/?#]*@)?)?{_HOST}(?::(?P<port>\d{{1,5}}))?(?=[/?#;]|$)"
)
_CALL = re.compile(rf"(?:.*@)?tcp\({_HOST}(?::(?P<port>\d{{1,5}}))?\)(?=[/?]|$)")
"""The form of Go's driver for MySQL: `user:password@tcp(host:port)/database`."""
_KEYS = re.compile(
    r"(?:^|[;\s])(?P<key>host|hostaddr|server|data source|port)\s*=\s*'?(?:tcp:)?"
    r"(?P<value>[\w.-]+|[^;,\s'/]+)(?P<port>[,:]\d+)?(?=[;\s']|$)",
    re.IGNORECASE,
)
"""One setting in the forms of libpq (`host=db port=5432`) and .NET (`Server=db,1433`, `Host=db:5432`)."""


class _Place(NamedTuple):
    """A part of a setting that names the server. `form` says how to write another address there."""

    start: int
    stop: int
    form: str


def address_in(text: str) -> tuple[str, int]:
    """Return host and port of a URL, of HOST:PORT, or of a driver's connection string. Raises ValueError."""
    host, port, _ = _parts(text)
    return host, port


def addresses_in(settings: Mapping[str, str]) -> dict[str, tuple[str, int]]:
    """Return the server that each setting names. Raises ValueError.

    A host and a port in settings of their own, such as PGHOST and PGPORT, belong together.
    """
    hosts = [name for name, text in settings.items() if re.fullmatch(_HOST, text) and not text.isdecimal()]
    ports = [name for name, text in settings.items() if text.isdecimal()]
    if len(hosts) != len(ports):
        lonely, what = (hosts[-1], "port") if len(hosts) > len(ports) else (ports[-1], "host")
        raise ValueError(f"{lonely} does not name the {what}: also add --through with the variable that does")
    found = {}
    for host, port in zip(hosts, ports, strict=True):
        found[host] = found[port] = address_in(f"{settings[host]}:{settings[port]}")
    return {name: found.get(name) or address_in(text) for name, text in settings.items()}


def addresses_of(variables: Iterable[str], environment: Mapping[str, str]) -> dict[str, tuple[str, int]]:
    """Return the server that each environment variable names. Raises ValueError."""
    try:
        return addresses_in({variable: environment[variable] for variable in variables})
    except KeyError as error:
        raise ValueError(
            f"the environment variable {error.args[0]} is not set; set it to the server's address"
        ) from None


def with_address(text: str, address: tuple[str, int]) -> str:
    """Return `text` with another host and port; it may be only one of them. Raises ValueError."""
    if text.isdecimal() or re.fullmatch(_HOST, text):
        return str(address[text.isdecimal()])
    _, _, places = _parts(text)
    for place in sorted(places, reverse=True):
        text = text[: place.start] + place.form.format(*address) + text[place.stop :]
    return text


def _usual_port(scheme: str | None) -> int:
    """Return the port of URLs without a port; 0 if no wire knows the scheme."""
    return known_schemes().get(scheme or "", ("", 0))[1]


def _parts(text: str) -> tuple[str, int, list[_Place]]:
    for host, port, places in (*_in_url(text), *_in_settings(text)):
        if 0 < port < 65_536:
            return host, port, places
    raise ValueError(
        f"{without_password(text)!r} is neither HOST:PORT nor a URL or connection string with one host and a port"
    )


def _in_url(text: str) -> Iterator[tuple[str, int, list[_Place]]]:
    found, usual = _URL.match(text), 0
    if found is not None:
        usual = _usual_port(found["scheme"])
    else:
        found, usual = _CALL.match(text), _usual_port("mysql")
    if found is not None:
        stop = found.end("host") if found["port"] is None else found.end("port")
        yield found["host"].strip("[]"), int(found["port"] or usual), [_Place(found.start("host"), stop, "{}:{}")]


def _in_settings(text: str) -> Iterator[tuple[str, int, list[_Place]]]:
    found = {each["key"].lower(): each for each in _KEYS.finditer(text)}
    port = found.pop("port", None)
    if not found:
        return
    hosts = [_Place(*each.span("value"), "{}") for each in found.values()]
    host = found.get("hostaddr", next(iter(found.values())))
    if host["port"]:
        yield host["value"], int(host["port"][1:]), [*hosts, _Place(host.start("port") + 1, host.end("port"), "{1}")]
    elif port is not None:
        if port["value"].isdigit():
            yield host["value"], int(port["value"]), [*hosts, _Place(*port.span("value"), "{1}")]
    elif "host" in found or "hostaddr" in found:  # PostgreSQL's drivers call it so; others have other usual ports
        separator = ";" if ";" in text else " "
        yield host["value"], _usual_port("postgres"), [*hosts, _Place(len(text), len(text), f"{separator}port={{1}}")]
