"""Find out which service of a compose application calls which; pure.

The model is what `docker compose config --format json` prints.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_address
from typing import Any

import msgspec

from straybit_faults.values import known_schemes

Model = Mapping[str, Any]
"""A compose application, or one of its services."""

_ABOUT_ADDRESS = re.compile(r"HOST|ADDR|URL|URI|SERVER|SERVICE|ENDPOINT|BROKER|BACKEND|UPSTREAM|NODE", re.I)
"""What the name of a setting says if its value may be a host without a port."""

_PORT_OF = re.compile(r"(?<=.)(?:HOSTNAME|HOST|ADDRESS|ADDR|SERVER)?$")
"""The end of a setting's name that the setting with the port does not have: `DB_HOST` and `DB_PORT`."""

_KEY = r"(?<![^;\s])(?i:{})\s*=\s*(?:tcp:)?"
"""The beginning of a part of a connection string, such as `Host=db;Port=5432` or `host=db port=5432`."""

_HOST = r"(?:\w[\w.-]*|\[[\da-fA-F:]+\])"
_URL = re.compile(
    rf"\b(?!file|s3|unix|sqlite)[a-z][\w+]*://(?:[^\s/]*@)?({_HOST}(?:(?::\d+)?,(?![\w+.-]*(?:=|://)){_HOST})*)"
)
"""The hosts of a URL, with commas between them. Another URL or an option after a comma is no host."""


class ComposeLink(msgspec.Struct, frozen=True, order=True):
    """Connections from the service `caller` to a port of the service `callee`."""

    caller: str
    callee: str
    port: int

    def __str__(self) -> str:
        return f"{self.caller} -> {self.callee}:{self.port}"


def find_links(model: Model, exposed: Mapping[str, Sequence[int]] = {}) -> dict[ComposeLink, str]:
    """Return the links that the settings of the services show, each with the reason.

    `exposed` has the ports that the image of each service exposes.
    """
    found: dict[ComposeLink, str] = {}
    usual = dict(reversed(known_schemes().values())).values()  # the first port of each protocol
    for caller, service in model["services"].items():
        if service.get("network_mode") == "host":
            continue
        for callee, other in model["services"].items():
            if (
                callee == caller
                or other.get("network_mode")
                or not networks_of(model, caller) & networks_of(model, callee)
            ):
                continue
            ports = sorted(ports_of(other, exposed.get(callee, ())), key=lambda port: port not in usual)
            links = dict(_addresses(service, names_of(callee, other, service.get("links", ())), ports))
            if not links and callee in service.get("depends_on", {}) and ports:
                links = {ports[0]: "depends_on"}
            found |= {ComposeLink(caller, callee, port): reason for port, reason in links.items()}
    return found


def owner_of(model: Model, name: str) -> str:
    """Return the service whose network a service uses: its own, unless `network_mode` names another one."""
    mode = model["services"][name].get("network_mode") or ""
    other = mode.removeprefix("service:")
    return owner_of(model, other) if mode.startswith("service:") and other in model["services"] else name


def networks_of(model: Model, name: str) -> frozenset[str]:
    """Return the networks that a service belongs to."""
    return frozenset(model["services"][owner_of(model, name)].get("networks") or ())


def names_of(name: str, service: Model, links: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the host names by which other services reach this one, including its aliases in a caller's `links`."""
    aliases = (
        alias for network in (service.get("networks") or {}).values() for alias in (network or {}).get("aliases", ())
    )
    own = (service.get("container_name"), service.get("hostname"))
    linked = (link.partition(":")[2] for link in links if link.startswith(f"{name}:"))
    return tuple(dict.fromkeys((name, *filter(None, own), *aliases, *linked)))


def ports_of(service: Model, exposed: Sequence[int] = ()) -> tuple[int, ...]:
    """Return the TCP ports on which a service listens, as far as its settings and its image tell."""
    told = [str(port) for port in service.get("expose", ())]
    declared = [int(port.partition("/")[0]) for port in told if port.partition("/")[0].isdigit() and "/udp" not in port]
    published = [port["target"] for port in service.get("ports", ()) if port.get("protocol", "tcp") == "tcp"]
    return tuple(dict.fromkeys((*exposed, *declared, *published)))


def settings_of(service: Model) -> dict[str, str]:
    """Return the variables of a service, and its command under the empty name."""
    words = " ".join(map(str, (*(service.get("entrypoint") or ()), *(service.get("command") or ()))))
    found = {"": words, **(service.get("environment") or {})}
    return {name: str(value).replace("$$", "$") for name, value in found.items() if value is not None}


def outside_hosts(model: Model) -> dict[str, str]:
    """Return the hosts that settings name and that are no services, each with the setting."""
    found: dict[str, str] = {}
    inside = {"localhost", "127.0.0.1", "0.0.0.0", "::1", "::"}
    for name, service in model["services"].items():
        inside |= {*names_of(name, service), *(link.rpartition(":")[2] for link in service.get("links", ()))}
        inside |= {(network or {}).get("ipv4_address", "") for network in (service.get("networks") or {}).values()}
        for key, value in settings_of(service).items():
            alone = re.findall(r"^([\w-]+\.[\w.-]+)(?::\d+)?$", value) if key.upper().endswith("HOST") else []
            alone += re.findall(_KEY.format("host|server") + r"([\w-]+\.[\w.-]+)", value)
            hosts = (host.strip("[]") for host in re.findall(rf"(?:^|,)({_HOST})", ",".join(_URL.findall(value))))
            found |= dict.fromkeys((*hosts, *alone), f"{key or 'the command'} of {name} names")
    return {host: setting for host, setting in found.items() if host not in inside}


def _addresses(service: Model, names: Sequence[str], known: Sequence[int]) -> Iterator[tuple[int, str]]:
    """Yield the ports of the host `names` that settings of a service mention, the last one being the surest."""
    settings = settings_of(service)
    plain = {name.upper().replace("_", ""): value for name, value in settings.items()}
    for name, value in settings.items():
        for found in _mentions(value, names):
            is_host = found.span("host") == (0, len(value)) and _ABOUT_ADDRESS.search(name)
            if not (found["port"] or found["scheme"] or found["user"] or found["key"] or is_host):
                continue
            beside = plain.get(_PORT_OF.sub("PORT", name.upper().replace("_", ""), count=1), "")
            if found["key"] and (inside := re.search(_KEY.format("port") + r"(\d+)", value)):
                beside = inside[1]
            port = (
                found["port"]
                or (beside if beside.isdigit() else "")
                or known_schemes().get(found["scheme"] or "", ("", 0))[1]
                or next(iter(known), 0)
            )
            if 0 < int(port) < 65_536:
                shown = found[0].replace(found["user"] or "@", "***@")  # the rest may have more secrets
                yield int(port), f"{name}={shown}" if name else f"command: {shown}"


def _mentions(text: str, names: Sequence[str]) -> Iterator[re.Match[str]]:
    host, key = "|".join(map(re.escape, names)), _KEY.format("host|server|data source")
    pattern = rf"(?:(?P<scheme>[a-z][a-z0-9]*)(?:\+\w+)?://)?(?P<user>[^\s/@,'\"]*@)?(?:(?<=[/@])|(?<![\w./-]))(?P<host>{host})(?:(?(key)[:,]|:)(?P<port>\d+))?(?![\w.-])"
    return re.finditer(rf"(?P<key>{key})?{pattern}(?![^\s/,;?'\"]*@)", text)  # before an @, it is the name of a user


def connections_in(tables: str) -> Iterator[tuple[str, int]]:
    """Yield the address and port at the other end of each connection that a container has opened.

    `tables` is the content of /proc/net/tcp and /proc/net/tcp6, which also list connections of the last minute.
    """
    rows = [line.split()[1:4] for line in tables.splitlines() if re.match(r"\s*\d+: ", line)]
    listening = {local.rpartition(":")[2] for local, _, state in rows if state == "0A"}
    for local, remote, _ in rows:
        address, _, port = remote.rpartition(":")
        if local.rpartition(":")[2] not in listening and int(port, 16):
            words = (bytes.fromhex(word)[::-1] for word in re.findall(".{8}", address))
            found = ip_address(b"".join(words).removeprefix(bytes(10) + b"\xff\xff"))
            if not found.is_loopback:
                yield str(found), int(port, 16)
