"""Addresses of servers inside settings such as `postgresql://me@db:5432/shop`
or `host=db port=5432`; pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from straybit.passwords import without_password
from straybit_faults.values import known_schemes

_NAME = r"(?:\w[\w.-]*|\[[\da-fA-F:.]+\])"
"""A host name or an IP address."""
_SERVER = rf"(?P<host>{_NAME})(?::(?P<port>\d{{1,5}}))?"
_URL = re.compile(
    r"(?:(?:j|r2)dbc:(?=\w+:))?(?:(?P<scheme>[a-z]\w*)[\w+.:-]*://(?:[^/?#]*@)?)?"
    rf"{_SERVER}(?=[/?#;]|$)"
)
_CALL = re.compile(rf"(?:.*@)?tcp\({_SERVER}\)(?=[/?]|$)")
"""The form of Go's driver for MySQL: `user:password@tcp(host:port)/database`."""
_KEY = r"(?<![^;\s])(?P<key>(?i:{}))\s*=\s*'?(?i:tcp:)?"
"""The beginning of a setting in the forms of libpq (`host=db port=5432`)
and .NET (`Server=db,1433`).
"""
_HOST_KEYS = "host|hostaddr|server"
_SETTING = re.compile(
    _KEY.format(f"{_HOST_KEYS}|data source|port")
    + r"(?P<value>[\w.-]+|[^;,\s'/]+)(?P<port>[,:]\d+)?(?=[;\s']|$)"
)
_HOST_LIST = re.compile(
    rf"\b(?!file|s3|unix|sqlite)[a-z][\w+]*://(?:[^\s/]*@)?({_NAME}(?:(?::\d+)?,(?![\w+.-]*(?:=|"
    rf"://)){_NAME})*)"
)
"""The hosts of a URL, with commas between them.

Another URL or an option after a comma is no host.
"""

_ABOUT_ADDRESS = re.compile(
    r"HOST|ADDR|URL|URI|SERVER|SERVICE|ENDPOINT|BROKER|BACKEND|UPSTREAM|NODE", re.I
)
"""Words in the name of a variable whose value may be a host without a port."""
_PORT_OF = re.compile(r"(?<=.)(?:HOSTNAME|HOST|ADDRESS|ADDR|SERVER)?$")
"""The end of a variable's name that the variable with the port does not have:
`DB_HOST` and `DB_PORT`.
"""
_HOST_OR_PORT_WORDS = re.compile(r"HOST_?NAME|HOST|ADDRESS|ADDR|SERVER|PORT|(?<![A-Z])IP(?![A-Z])")
"""Words by which the names of a server's host variable and port variable differ."""


class _Place(NamedTuple):
    """A part of a setting that names the server. `form` says how to write another address there."""

    start: int
    stop: int
    form: str


def address_in(text: str) -> tuple[str, int]:
    """Return host and port of a URL, of HOST:PORT, or of a driver's connection string.

    Raises ValueError.
    """
    host, port, _ = _parts(text)
    return host, port


def addresses_of(
    variables: Iterable[str], environment: Mapping[str, str]
) -> dict[str, tuple[str, int]]:
    """Return the server that each environment variable names. Raises ValueError.

    A host and a port in separate variables are paired by name: DB_HOST goes with DB_PORT.
    """
    settings = {}
    for variable in variables:
        if variable not in environment:
            raise ValueError(
                f"the environment variable {variable} is not set; set it to the server's address"
            )
        settings[variable] = environment[variable]

    hosts = [name for name, text in settings.items() if _is_bare_host(text)]
    ports = [name for name, text in settings.items() if text.isdecimal()]
    paired = {}
    for host, port in _pair_variables(hosts, ports):
        address = address_in(f"{settings[host]}:{settings[port]}")
        paired[host] = address
        paired[port] = address
    return {name: paired.get(name) or address_in(text) for name, text in settings.items()}


def _is_bare_host(text: str) -> bool:
    return re.fullmatch(_NAME, text) is not None and not text.isdecimal()


def _pair_variables(hosts: Sequence[str], ports: Sequence[str]) -> list[tuple[str, str]]:
    """Pair each host variable with a port variable. Raises ValueError if one is left over."""
    pairs = []
    unpaired_hosts = []
    unpaired_ports = list(ports)
    for host in hosts:
        matches = [port for port in unpaired_ports if _server_name(port) == _server_name(host)]
        if matches:
            pairs.append((host, matches[0]))
            unpaired_ports.remove(matches[0])
        else:
            unpaired_hosts.append(host)

    if len(unpaired_hosts) > len(unpaired_ports):
        raise ValueError(f"{unpaired_hosts[-1]} has no port. Also pass --through PORT_VARIABLE.")
    if len(unpaired_ports) > len(unpaired_hosts):
        raise ValueError(f"{unpaired_ports[-1]} has no host. Also pass --through HOST_VARIABLE.")

    # Variables with unrelated names are paired in the order in which they were given.
    pairs.extend(zip(unpaired_hosts, unpaired_ports, strict=True))
    return pairs


def _server_name(variable: str) -> str:
    """Return a variable's name without the word for host or port: `DB2` for `DB_HOST_2`."""
    name = _HOST_OR_PORT_WORDS.sub("", variable.upper())
    return re.sub(r"[\W_]", "", name)


def with_address(text: str, address: tuple[str, int]) -> str:
    """Return `text` with another host and port; it may be only one of them. Raises ValueError."""
    if text.isdecimal() or re.fullmatch(_NAME, text):
        return str(address[text.isdecimal()])
    _, _, places = _parts(text)
    for place in sorted(places, reverse=True):
        text = text[: place.start] + place.form.format(*address) + text[place.stop :]
    return text


def hosts_in(variable: str, text: str) -> Iterator[str]:
    """Yield every host that a setting names.

    Outside a URL, only a name with a dot counts as a host.
    """
    for hosts in _HOST_LIST.findall(text):
        yield from (host.strip("[]") for host in re.findall(rf"(?:^|,)({_NAME})", hosts))
    if call := _CALL.match(text):
        yield call["host"].strip("[]")
    if variable.upper().endswith("HOST"):
        yield from re.findall(r"^([\w-]+\.[\w.-]+)(?::\d+)?$", text)
    yield from (
        host for _, host in re.findall(_KEY.format(_HOST_KEYS) + r"([\w-]+\.[\w.-]+)", text)
    )


def find_ports(
    names: Sequence[str], settings: Mapping[str, str], default: int
) -> Iterator[tuple[int, str]]:
    """Yield each port at which the settings name a host with one of these names,
    and the words that do so.
    """
    plain = {name.upper().replace("_", ""): value for name, value in settings.items()}
    for name, value in settings.items():
        for found in _mentions(value, names):
            is_host = found.span("host") == (0, len(value)) and _ABOUT_ADDRESS.search(name)
            if not (found["port"] or found["scheme"] or found["user"] or found["key"] or is_host):
                continue
            beside = plain.get(_PORT_OF.sub("PORT", name.upper().replace("_", ""), count=1), "")
            if found["key"] and (
                inside := re.search(_KEY.format("port") + r"(?P<port>\d+)", value)
            ):
                beside = inside["port"]
            port = int(
                found["port"]
                or (beside if beside.isdigit() else _usual_port(found["scheme"]) or default)
            )
            if 0 < port < 65_536:
                # Only the match is shown: the rest may have more secrets.
                shown = found[0].replace(found["user"] or "@", "***@").replace("'", "")
                yield port, f"{name}={shown}" if name else f"command: {shown}"


def _mentions(text: str, names: Sequence[str]) -> Iterator[re.Match[str]]:
    host, key = "|".join(map(re.escape, names)), _KEY.format(f"{_HOST_KEYS}|data source")
    pattern = (
        r"(?:(?P<scheme>[a-z][a-z0-9]*)(?:\+\w+)?://)?(?P<user>[^\s/@,'\"]*@)?(?:(?<=[/@])|"
        rf"(?<![\w./-]))(?P<host>{host})(?:(?(key)[:,]|:)(?P<port>\d+))?(?![\w.-])"
    )
    return re.finditer(
        rf"(?:{key})?{pattern}(?![^\s/,;?'\"]*@)", text
    )  # before an @, it is the name of a user


def _usual_port(scheme: str | None) -> int:
    """Return the port of URLs without a port; 0 if no wire knows the scheme."""
    return known_schemes().get(scheme or "", ("", 0))[1]


def _parts(text: str) -> tuple[str, int, list[_Place]]:
    for host, port, places in (*_in_url(text), *_in_settings(text)):
        if 0 < port < 65_536:
            return host, port, places
    raise ValueError(
        f"{without_password(text)!r} is neither HOST:PORT nor a URL or connection string with one "
        "host and a port"
    )


def _in_url(text: str) -> Iterator[tuple[str, int, list[_Place]]]:
    if found := _URL.match(text) or _CALL.match(text):
        usual = _usual_port(found["scheme"] if found.re is _URL else "mysql")
        stop = found.end("host") if found["port"] is None else found.end("port")
        yield (
            found["host"].strip("[]"),
            int(found["port"] or usual),
            [_Place(found.start("host"), stop, "{}:{}")],
        )


def _in_settings(text: str) -> Iterator[tuple[str, int, list[_Place]]]:
    found = {each["key"].lower(): each for each in _SETTING.finditer(text)}
    port = found.pop("port", None)
    if not found:
        return
    hosts = [_Place(*each.span("value"), "{}") for each in found.values()]
    host = found.get("hostaddr", next(iter(found.values())))
    if host["port"]:
        yield (
            host["value"],
            int(host["port"][1:]),
            [*hosts, _Place(host.start("port") + 1, host.end("port"), "{1}")],
        )
    elif port is not None:
        if port["value"].isdigit():
            yield host["value"], int(port["value"]), [*hosts, _Place(*port.span("value"), "{1}")]
    elif (
        "host" in found or "hostaddr" in found
    ):  # PostgreSQL's drivers call it so; others have other usual ports
        separator = ";" if ";" in text else " "
        yield (
            host["value"],
            _usual_port("postgres"),
            [*hosts, _Place(len(text), len(text), f"{separator}port={{1}}")],
        )
