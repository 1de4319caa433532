"""Find the logins that an application or a store was given."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from urllib.parse import parse_qsl, unquote

from straybit.stores.catalog import facts_for
from straybit.stores.logins import resolve_logins
from straybit.stores.references import LoginSource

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


def server_logins(
    kind: str, server: LoginSource, *, default_user: str = ""
) -> Iterator[StoreLogin]:
    """Yield the logins that a store's facts find in its container.

    The one with neither a user nor a password is left out: each reader has its own place for that.
    """
    for values in resolve_logins(facts_for(kind), server):
        user, password = values.get("user", ""), values.get("password", "")
        if user or password:
            yield StoreLogin(user or default_user, password, source=values.get("auth_source", ""))


def client_variable(client: LoginSource, *names: str) -> str:
    """Return the first of these variables that has a value, whatever the case of its name."""
    return client.lenient().first_variable(*map(str.upper, names))


def logins_for(hosts: Collection[str], client: LoginSource) -> Iterator[StoreLogin]:
    """Yield the logins that a client has for a server with these names, and for no other."""
    for name in client.environment:
        plain_name = re.sub("_+FILE$", "", name)
        variable = plain_name if _HOST_SUFFIX.search(plain_name) else name
        parts = _parse_address(client_variable(client, variable))
        if _first(parts, ("host", "server")) in hosts:
            yield login_in(variable, client)


def login_in(variable: str, client: LoginSource) -> StoreLogin:
    """Return the login in an address, or beside it: DB_USER and DB_PASSWORD go with DB_HOST."""
    parts = _parse_address(client_variable(client, variable))
    prefix = _HOST_SUFFIX.sub("", variable)
    if prefix == variable:  # as in REDMINE_DB_POSTGRES
        prefix = variable[: variable.rfind("_") + 1]

    def find(keys: Collection[str]) -> str:
        siblings = [prefix + key for key in keys] if prefix else []
        return _first(parts, keys) or client_variable(client, *siblings)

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
