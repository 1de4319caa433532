"""The logins and the databases that an application uses in Redis."""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit.engine.state.stores.access import StoreAccess
from straybit.engine.state.stores.logins import ServiceSettings, StoreLogin

_REQUIREPASS = re.compile(
    r"""(?:^[ \t]*|--)requirepass[ \t]+(?:"([^"]*)"|'([^']*)'|(\S+))""", re.MULTILINE
)


def redis_logins(access: StoreAccess) -> Iterator[StoreLogin]:
    """Yield the server's own password, the logins of its clients, and no login at all."""
    for password in filter(None, _server_passwords(access.settings)):
        yield StoreLogin(password=password)
    for words in _arguments(access, "AUTH"):
        if words:
            yield StoreLogin(words[0] if len(words) > 1 else "", words[-1])
    for words in _arguments(access, "HELLO"):
        for option, user, password in zip(words, words[1:], words[2:], strict=False):
            if option.upper() == "AUTH":
                yield StoreLogin(user, password)
    for login in access.logins:
        yield StoreLogin(login.user, login.password)
    yield StoreLogin()


def databases_in_use(access: StoreAccess) -> set[int]:
    """Return the numbers of the databases that the application selects, or has in its settings."""
    numbers = [login.database or "0" for login in access.logins]
    for words in _arguments(access, "SELECT"):
        numbers += words
    return {int(number) for number in numbers if number.isdecimal()} or {0}


def _server_passwords(server: ServiceSettings) -> Iterator[str]:
    for option, value in zip(server.command, server.command[1:], strict=False):
        if option == "--requirepass":
            yield value
    yield server.get("REDIS_PASSWORD", "VALKEY_PASSWORD", "REDISCLI_AUTH")
    paths = re.findall(r"/\S+\.conf\b", " ".join(server.command))
    options = server.get("REDIS_ARGS", "VALKEY_EXTRA_FLAGS")
    for text in (*server.command, options, *map(server.read_file, paths)):
        yield from map("".join, _REQUIREPASS.findall(text))


def _arguments(access: StoreAccess, command: str) -> Iterator[list[str]]:
    """Yield the arguments of each request with this command."""
    for request in access.requests:
        if request.identity.partition(" ")[0].upper() == command:
            # The count comes first, and then the length and the text of each word.
            yield request.data.decode(errors="replace").split("\r\n")[4::2]
