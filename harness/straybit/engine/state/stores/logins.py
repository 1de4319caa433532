"""Find the logins that an application or a store was given. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from urllib.parse import parse_qsl, unquote

_URL = re.compile(
    r"(?:[\w+:.-]+://|(?=.*@tcp\())"  # Go's driver for MySQL has no scheme
    r"(?:(?P<user>[^:/]*)(?::(?P<password>.*))?@)?"
    r"(?:tcp\()?(?P<host>\[[^\]]*\]|[^:/?,)]*)[^/?]*"
    r"(?:/(?P<database>[^?]*))?(?:\?(?P<query>.*))?"
)
_PAIR = re.compile(r"(\w+(?: id)?)\s*=\s*(?:'([^']*)'|([^;\s]*))", re.IGNORECASE)
"""A setting in a connection string of libpq or .NET."""
_HOST_SUFFIX = re.compile(r"(?:HOSTNAME|HOST|ADDRESS|ADDR|SERVER|URL|URI|DSN)$", re.IGNORECASE)

_USER_KEYS = ("user", "username", "user id", "uid")
_PASSWORD_KEYS = ("password", "passwd", "pass", "pwd")
_DATABASE_KEYS = ("database", "dbname", "db", "name")


@dataclass(frozen=True)
class StoreLogin:
    """A login. Each part may be empty. `source` is the database that has the user, in MongoDB."""

    user: str = ""
    password: str = field(default="", repr=False)
    database: str = ""
    source: str = ""


@dataclass(frozen=True)
class ServiceSettings:
    """The variables and the command of a service. `read_file` returns "" for a missing file."""

    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    command: tuple[str, ...] = field(default=(), repr=False)
    read_file: Callable[[str], str] = lambda _: ""

    def get(self, *names: str) -> str:
        """Return the first of these variables that is set, directly or by `NAME_FILE`."""
        variables = {name.upper(): value for name, value in self.environment.items()}
        for name in map(str.upper, names):
            if value := variables.get(name):
                return value
            if path := variables.get(f"{name}_FILE") or variables.get(f"{name}__FILE"):
                return self.read_file(path).rstrip("\r\n")
        return ""


def logins_for(hosts: Collection[str], client: ServiceSettings) -> Iterator[StoreLogin]:
    """Yield the logins that a client has for a server with these names, and for no other."""
    for name in client.environment:
        plain_name = re.sub("_+FILE$", "", name)
        variable = plain_name if _HOST_SUFFIX.search(plain_name) else name
        parts = _parse_address(client.get(variable))
        if _first(parts, ("host", "server")) in hosts:
            yield login_in(variable, client)


def login_in(variable: str, client: ServiceSettings) -> StoreLogin:
    """Return the login in an address, or beside it: DB_USER and DB_PASSWORD go with DB_HOST."""
    parts = _parse_address(client.get(variable))
    prefix = _HOST_SUFFIX.sub("", variable)
    if prefix == variable:  # as in REDMINE_DB_POSTGRES
        prefix = variable[: variable.rfind("_") + 1]

    def find(keys: Collection[str]) -> str:
        siblings = [prefix + key for key in keys] if prefix else []
        return _first(parts, keys) or client.get(*siblings)

    source = parts.get("authsource", "")
    return StoreLogin(find(_USER_KEYS), find(_PASSWORD_KEYS), find(_DATABASE_KEYS), source)


def _parse_address(text: str) -> dict[str, str]:
    if url := _URL.fullmatch(text):
        options = {name.lower(): value for name, value in parse_qsl(url["query"] or "")}
        return options | {name: unquote(part) for name, part in url.groupdict().items() if part}
    pairs = {name.lower(): quoted or plain for name, quoted, plain in _PAIR.findall(text)}
    return pairs or {"host": text.partition(":")[0]}


def _first(parts: Mapping[str, str], keys: Collection[str]) -> str:
    return next((parts[key] for key in keys if key in parts), "")
