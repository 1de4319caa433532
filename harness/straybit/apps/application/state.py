"""The rows in all stores of an application. Start at `open_state`."""

from __future__ import annotations

import glob
import shlex
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial
from pkgutil import resolve_name
from typing import NamedTuple

from straybit.apps.application.session import ApplicationSession
from straybit.apps.application.store_places import ContainerPlaces, LocalPlaces, StorePlaces
from straybit.backends import clean_up_on_error
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.state.readers.command import CommandReader
from straybit.engine.state.readers.sqlite import SqliteReader
from straybit.engine.state.rows import RowChange, RowReader, StoreError
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.names import suggest_alternatives
from straybit_faults.operation import ServerRole
from straybit_faults.server_errors.s3 import is_s3_request
from straybit_faults.wire import Direction

_S3_READER = "straybit.engine.state.readers.s3:S3Reader"
"""S3 has no wire of its own that could name it."""


class _Server(NamedTuple):
    name: str
    port: int
    kind: str
    reader: str


class ApplicationState:
    """Follows the rows of all stores. Any thread may use it, but only one at a time.

    `stores` has the services that are read, and `commands` those with a `state` command.
    `unread` has, for each other store, a sentence with the setting that helps.
    """

    def __init__(self, description: Description, places: StorePlaces) -> None:
        self.stores: set[str] = set()
        self.commands = set(description.state)
        self.unread: dict[str, str] = {}
        self._excluded = description.exclude
        self._readers: list[RowReader] = []
        self._pending: list[RowChange] = []
        self._resources = ExitStack()
        self._resources.callback(places.close)

    def add(self, store: str, reader: RowReader) -> None:
        """Follow another store, and close its reader at the end."""
        self.stores.add(store)
        self._readers.append(reader)
        self._resources.callback(reader.close)

    def changes(self) -> list[RowChange]:
        """Return what has changed since the last call that succeeded. Raises StoreError."""
        for reader in self._readers:
            self._pending += reader.changes()
        changes, self._pending = self._pending, []
        return [change for change in changes if not self.is_excluded(change.store, change.table)]

    def is_excluded(self, store: str, table: str) -> bool:
        """Return whether the user has excluded a table."""
        return any(fnmatchcase(table, pattern) for pattern in self._excluded.get(store, ()))

    def exclusion_for(self, store: str, table: str) -> str:
        """Return the option that excludes just this table; nothing if the table has no name."""
        return shlex.join(["--exclude", f"{store}={glob.escape(table)}"]) if table else ""

    def close(self) -> None:
        """Disconnect from all stores."""
        self._resources.close()


def open_state(
    session: ApplicationSession, messages: Iterable[CapturedMessage], say: Callable[[str], None]
) -> ApplicationState:
    """Announce the stores that `messages` show or the user has named, and read them once.

    Raises StoreError if a `state` command or an SQLite file fails, since the user has named it.
    """
    description = session.description
    services = session.services
    places = LocalPlaces(session.servers) if services is None else ContainerPlaces(services)
    servers = _find_servers(session, messages)
    files = {
        name: path for name, path in description.sqlite.items() if name not in description.state
    }
    if services is None:
        _check_exclusions(description, [server.name for server in session.servers])

    sources = [f"{server.name} ({server.kind})" for server in servers if server.reader]
    sources += [f"{name} ({path})" for name, path in files.items()]
    sources += [f"{name} (its `state` command)" for name in description.state]
    if sources:
        say(f"Reading the data of {', '.join(sources)}. Only changes are saved, secrets masked.")

    state = ApplicationState(description, places)
    with clean_up_on_error(state.close):
        for name, command in description.state.items():
            state.add(name, CommandReader(name, partial(places.run, name, command)))
        for name, path in files.items():
            state.add(name, _open_file(name, path, places, state))
        for server, requests in servers.items():
            try:
                state.add(server.name, _open_server(server, requests, places, state))
            except StoreError as error:
                state.unread[server.name] = str(error)
                say(str(error))
    state.stores -= state.unread.keys()  # a service may have two servers
    return state


def _find_servers(
    session: ApplicationSession, messages: Iterable[CapturedMessage]
) -> dict[_Server, list[CapturedMessage]]:
    """Return the requests to each store that has no `state` command."""
    proxies = session.traffic.server.proxies()
    servers: dict[_Server, list[CapturedMessage]] = defaultdict(list)
    for message in messages:
        _, name = link_ends(message.link)
        if name in session.description.state:
            continue
        if message.protocol.role is ServerRole.STORE:
            kind, reader = message.wire, message.protocol.row_reader
        elif is_s3_request(message):
            kind, reader = "s3", _S3_READER
        else:
            continue
        port = int(proxies[message.link].upstream.rpartition(":")[2])
        requests = servers[_Server(name, port, kind, reader)]
        if message.direction is Direction.UP:
            requests.append(message)
    return dict(sorted(servers.items()))


def _check_exclusions(description: Description, servers: Sequence[str]) -> None:
    known = [*servers, *description.state, *description.sqlite]
    for name in description.exclude:
        if name not in known:
            suggestion = suggest_alternatives(name, known, "there are")
            raise StoreError(f"--exclude: there is no store {name!r}; {suggestion}")


def _open_file(name: str, path: str, places: StorePlaces, state: ApplicationState) -> RowReader:
    return SqliteReader(
        name,
        places.resolve(name, path),  # the log is beside the target of a link
        read_file=partial(places.read_file, name),
        is_excluded=partial(state.is_excluded, name),
    )


def _open_server(
    server: _Server,
    requests: Sequence[CapturedMessage],
    places: StorePlaces,
    state: ApplicationState,
) -> RowReader:
    name, port, kind, reader = server
    advice = f"Print its data with --state {name}=COMMAND."
    if not reader:
        raise StoreError(f"{name} is not read: straybit has no reader for {kind}. {advice}")
    try:
        open_reader: Callable[..., RowReader] = resolve_name(reader)
    except ImportError as error:
        raise StoreError(f"{name} is not read: {error}. {advice}") from None
    is_excluded = partial(state.is_excluded, name)
    access = replace(places.access(name, port), requests=requests, is_excluded=is_excluded)
    try:
        return open_reader(access)
    except StoreError:
        raise
    except Exception as error:  # a driver may raise anything if a server only imitates its store
        reason = f"its driver raised {type(error).__name__}"
        raise StoreError(f"{name} is not read: {reason}. {advice}") from error
