"""Host and port in the format of Toxiproxy's API."""

from __future__ import annotations

import ipaddress
import re
import socket

LOCALHOST = ("127.0.0.1", "::1")


def resolve(host: str) -> tuple[str, ...]:
    """Resolve a host name to its numeric addresses, in the order to try them.

    Raises OSError, UnicodeError.
    """
    found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    return tuple(dict.fromkeys(str(one[4][0]) for one in found))


def known_addresses(upstream: str) -> tuple[str, ...]:
    """Return the numeric addresses of an upstream, or nothing if a name server has to be asked."""
    host = upstream.rpartition(":")[0]
    if host in ("", "localhost"):
        return LOCALHOST
    host, _ = parse_address(upstream)
    return (host,) if is_numeric(host) else ()


def parse_address(text: str) -> tuple[str, int]:
    """Parse `host:port`, `[::1]:port` or `:port`; `localhost` and an empty host mean 127.0.0.1.

    Raises ValueError.
    """
    host, colon, port = text.rpartition(":")
    if not colon:
        raise ValueError(f"address {text}: missing port in address; give HOST:PORT")
    if not (port.isascii() and port.isdigit()) or int(port) > 65_535:
        raise ValueError(f"address {text}: invalid port; give a number up to 65535")
    host = host.removeprefix("[").removesuffix("]")
    return ("127.0.0.1" if host in ("", "localhost") else host), int(port)


def format_address(host: str, port: int) -> str:
    """Return an address in the form that `parse_address` reads."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def is_numeric(host: str) -> bool:
    """Return whether `host` is an IP address."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def is_safe_name(host: str, server: str) -> bool:
    """Return whether clients of `server`, an IP address, may call it by this host name.

    A web page can make its own name point to this machine (DNS rebinding),
    and so reach a server on loopback.
    Names without a dot, such as those of containers, cannot belong to a web page.
    """
    return re.fullmatch(r"[\w-]+", host) is not None or not ipaddress.ip_address(server).is_loopback


def family_of(host: str) -> socket.AddressFamily:
    """Return the address family of a numeric host."""
    return socket.AF_INET6 if ":" in host else socket.AF_INET
