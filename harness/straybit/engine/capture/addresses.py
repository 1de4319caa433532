"""Addresses of servers in settings, such as `postgresql://db:5432/shop` or `host=db port=5432`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from straybit.inputs.advice import option
from straybit.quoting.gate import quote_address
from straybit_faults.values import known_schemes

_NAME = r"(?:\w[\w.-]*|\[[\da-fA-F:.]+\])"
"""A host name or an IP address."""
_SERVER = rf"(?P<host>{_NAME})(?::(?P<port>\d{{1,5}}))?"
_URL = re.compile(
    r"(?:(?:j|r2)dbc:(?=\w+:))?(?:(?P<scheme>[a-z]\w*)[\w+.:-]*://(?:[^/?#]*@)?)?"
    rf"{_SERVER}(?=[/?#;]|$)"
)
_GO_MYSQL = re.compile(rf"(?:.*@)?tcp\({_SERVER}\)(?=[/?]|$)")
"""The form of Go's driver for MySQL: `user:password@tcp(host:port)/database`."""
_KEY = r"(?<![^;\s])(?P<key>(?i:{}))\s*=\s*'?(?i:tcp:)?"
"""The start of a setting as in libpq (`host=db port=5432`) and .NET (`Server=db,1433`)."""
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

Another URL or an option after a comma is not a host.
"""

_ADDRESS_WORDS = re.compile(
    r"HOST|ADDR|URL|URI|SERVER|SERVICE|ENDPOINT|BROKER|BACKEND|UPSTREAM|NODE", re.I
)
"""Words in the name of a variable whose value may be a host without a port."""
_HOST_SUFFIX = re.compile(r"(?<=.)(?:HOSTNAME|HOST|ADDRESS|ADDR|SERVER)?$")
"""The part of a host variable's name that is PORT in its port variable: HOST in DB_HOST."""
_HOST_OR_PORT_WORDS = re.compile(r"HOST_?NAME|HOST|ADDRESS|ADDR|SERVER|PORT|(?<![A-Z])IP(?![A-Z])")
"""Words that distinguish the name of a host variable from the name of its port variable."""


class _Place(NamedTuple):
    """A part of a setting that names the server. `form` is a template for another address."""

    start: int
    stop: int
    form: str


class _Server(NamedTuple):
    """A server, and the places in a setting that name it."""

    host: str
    port: int
    places: list[_Place]


def parse_server_address(text: str) -> tuple[str, int]:
    """Return host and port of a URL, of HOST:PORT, or of a driver's connection string.

    Raises ValueError.
    """
    host, port, _ = _parse(text)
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
        address = parse_server_address(f"{settings[host]}:{settings[port]}")
        paired[host] = address
        paired[port] = address
    return {name: paired.get(name) or parse_server_address(text) for name, text in settings.items()}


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
        missing = option("through", "PORT_VARIABLE")
        raise ValueError(f"{unpaired_hosts[-1]} has no port. Also pass {missing}.")
    if len(unpaired_ports) > len(unpaired_hosts):
        missing = option("through", "HOST_VARIABLE")
        raise ValueError(f"{unpaired_ports[-1]} has no host. Also pass {missing}.")

    # Variables with unrelated names are paired in the order in which they were given.
    pairs.extend(zip(unpaired_hosts, unpaired_ports, strict=True))
    return pairs


def _server_name(variable: str) -> str:
    """Return a variable's name without the word for host or port: `DB2` for `DB_HOST_2`."""
    name = _HOST_OR_PORT_WORDS.sub("", variable.upper())
    return re.sub(r"[\W_]", "", name)


def with_address(text: str, address: tuple[str, int]) -> str:
    """Return `text` with its host and port replaced.

    `text` may also be a bare host or a bare port. Raises ValueError.
    """
    host, port = address
    if text.isdecimal():
        return str(port)
    if _is_bare_host(text):
        return host

    _, _, places = _parse(text)
    for place in sorted(places, reverse=True):  # from the end, so that the offsets stay valid
        text = text[: place.start] + place.form.format(host=host, port=port) + text[place.stop :]
    return text


def hosts_in(variable: str, text: str) -> Iterator[str]:
    """Yield every host that a setting names.

    Outside a URL, only a name with a dot counts as a host.
    """
    for hosts in _HOST_LIST.findall(text):
        yield from (host.strip("[]") for host in re.findall(rf"(?:^|,)({_NAME})", hosts))
    if call := _GO_MYSQL.match(text):
        yield call["host"].strip("[]")
    if variable.upper().endswith("HOST"):
        yield from re.findall(r"^([\w-]+\.[\w.-]+)(?::\d+)?$", text)
    for _, host in re.findall(_KEY.format(_HOST_KEYS) + r"([\w-]+\.[\w.-]+)", text):
        yield host


def find_ports(
    names: Sequence[str], settings: Mapping[str, str], default: int
) -> Iterator[tuple[int, str]]:
    """Yield each port that the settings give for a host with one of these names.

    Each port comes with the part of the setting that mentions the host.
    """
    by_plain_name = {_plain_name(variable): value for variable, value in settings.items()}
    for variable, value in settings.items():
        for mention in _mentions(value, names):
            if not _is_address(mention, variable):
                continue
            port_variable = _HOST_SUFFIX.sub("PORT", _plain_name(variable), count=1)
            port = _port_of(mention, by_plain_name.get(port_variable, ""), default)
            if not _is_valid_port(port):
                continue

            # Only the mention is shown, because the rest of the setting may hold secrets.
            excerpt = mention[0].replace(mention["user"] or "@", "***@").replace("'", "")
            source = f"{variable}=" if variable else "command: "
            yield port, source + excerpt


def _plain_name(variable: str) -> str:
    return variable.upper().replace("_", "")


def _is_valid_port(port: int) -> bool:
    return 0 < port < 65_536


def _mentions(text: str, names: Sequence[str]) -> Iterator[re.Match[str]]:
    """Find each of these host names in `text`, with the scheme, user, key and port around it."""
    any_name = "|".join(map(re.escape, names))
    key = _KEY.format(f"{_HOST_KEYS}|data source")
    address = (
        r"(?:(?P<scheme>[a-z][a-z0-9]*)(?:\+\w+)?://)?(?P<user>[^\s/@,'\"]*@)?(?:(?<=[/@])|"
        rf"(?<![\w./-]))(?P<host>{any_name})(?:(?(key)[:,]|:)(?P<port>\d+))?(?![\w.-])"
    )
    not_a_user_name = r"(?![^\s/,;?'\"]*@)"
    return re.finditer(rf"(?:{key})?{address}{not_a_user_name}", text)


def _is_address(mention: re.Match[str], variable: str) -> bool:
    """Return whether a host name is used as an address, and not as, say, a database's name."""
    if mention["port"] or mention["scheme"] or mention["user"] or mention["key"]:
        return True
    is_whole_value = mention["host"] == mention.string
    return is_whole_value and _ADDRESS_WORDS.search(variable) is not None


def _port_of(mention: re.Match[str], port_variable_value: str, default: int) -> int:
    """Return the port that belongs to the mention of a host."""
    if mention["port"]:
        return int(mention["port"])
    if mention["key"]:
        port_setting = re.search(_KEY.format("port") + r"(?P<port>\d+)", mention.string)
        if port_setting:
            return int(port_setting["port"])
    if port_variable_value.isdigit():
        return int(port_variable_value)
    return _default_port(mention["scheme"]) or default


def _default_port(scheme: str | None) -> int:
    """Return the port of URLs without a port; 0 if no wire knows the scheme."""
    _, port = known_schemes().get(scheme or "", ("", 0))
    return port


def _parse(text: str) -> _Server:
    """Return the server in a URL or a connection string. Raises ValueError."""
    for server in (_parse_url(text), _parse_connection_string(text)):
        if server is not None and _is_valid_port(server.port):
            return server
    raise ValueError(
        f"{quote_address(text)!r} is neither HOST:PORT nor a URL or connection string with one "
        "host and a port"
    )


def _parse_url(text: str) -> _Server | None:
    match = _URL.match(text) or _GO_MYSQL.match(text)
    if match is None:
        return None

    if match["port"] is None:
        scheme = match["scheme"] if match.re is _URL else "mysql"
        port = _default_port(scheme)
        end = match.end("host")
    else:
        port = int(match["port"])
        end = match.end("port")
    place = _Place(match.start("host"), end, "{host}:{port}")
    return _Server(match["host"].strip("[]"), port, [place])


def _parse_connection_string(text: str) -> _Server | None:
    host_settings = {match["key"].lower(): match for match in _SETTING.finditer(text)}
    port_setting = host_settings.pop("port", None)
    if not host_settings:
        return None

    # libpq connects to `hostaddr` if it has both.
    host_setting = host_settings.get("hostaddr") or next(iter(host_settings.values()))
    if host_setting["port"]:  # as in `Server=db,1433`; the group includes the separator
        port = int(host_setting["port"][1:])
        port_place = _Place(host_setting.start("port") + 1, host_setting.end("port"), "{port}")
    elif port_setting is not None:
        if not port_setting["value"].isdigit():
            return None
        port = int(port_setting["value"])
        port_place = _Place(*port_setting.span("value"), "{port}")
    elif "host" in host_settings or "hostaddr" in host_settings:
        # Only PostgreSQL's drivers use these keys, so the default port is known.
        port = _default_port("postgres")
        separator = ";" if ";" in text else " "
        port_place = _Place(len(text), len(text), separator + "port={port}")
    else:
        return None

    host_places = [_Place(*match.span("value"), "{host}") for match in host_settings.values()]
    return _Server(host_setting["value"], port, [*host_places, port_place])
