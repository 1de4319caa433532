"""The logins that a known store may have in some containers.

`init` needs references to their places, and the readers of an application's data need the values.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from straybit.stores.facts import KnownStore
from straybit.stores.references import LoginSource, UnresolvedError, resolve
from straybit.stores.settings import SECRETS

_CONFIG = "file:CONFIG"
_ACCOUNT = "ACCOUNT"
MAX_ACCOUNTS = 4

_Login = Mapping[str, str | Sequence[str]]


def configs_in(command_lines: str, store: KnownStore) -> list[str]:
    """Return the paths of the store's configuration files that these lines name."""
    if not store.config:
        return []
    return list(dict.fromkeys(re.findall(store.config, command_lines)))


def search_configs(pattern: str, source: LoginSource, configs: Sequence[str]) -> list[str]:
    """Return all that a pattern finds in a container's files. An empty one finds nothing."""
    if not pattern:
        return []
    return re.findall(pattern, "\n".join(map(source.read_file, configs)), re.MULTILINE)


def with_configs(text: str, configs: Sequence[str]) -> list[str]:
    """Return a reference once for each configuration file, if it refers to one."""
    if _CONFIG not in text:
        return [text]
    return [text.replace(_CONFIG, f"file:{path}") for path in configs]


def find_logins(
    store: KnownStore, sources: Sequence[LoginSource], configs: Sequence[str]
) -> list[dict[str, str]]:
    """Return the settings to try, in the order of the store's facts. The last are no settings."""
    logins: list[dict[str, str]] = []
    names = [name for source in sources for name in search_configs(store.accounts, source, configs)]
    accounts = list(dict.fromkeys(names))[:MAX_ACCOUNTS]
    for login in _with_accounts([*store.logins, {}], accounts):
        choices = {
            key: list(existing_places(texts, sources, configs)) for key, texts in login.items()
        }
        logins += [settings for settings in _combine(choices) if settings not in logins]
    return logins


def resolve_logins(store: KnownStore, container: LoginSource) -> Iterator[dict[str, str]]:
    """Yield the values of each login that a reader may try, in the order of the store's facts."""
    source = container.lenient()
    configs = configs_in(" ".join(source.command), store)
    for login in find_logins(store, [source], configs):
        yield {key: resolve(text, [source]) for key, text in login.items()}
    for password in _literal_passwords(store.literal_passwords, source, configs):
        yield {"password": password}


def resolve_s3_keys(store: KnownStore, container: LoginSource) -> Iterator[tuple[str, str]]:
    """Yield each access key that a container of this store may have, with its secret."""
    source = container.lenient()
    configs = configs_in(" ".join(source.command), store)
    for keys in store.s3_keys or ():
        if keys.anonymous:
            continue
        access_keys = with_configs(keys.access_key, configs)
        secret_keys = with_configs(keys.secret_key, configs)
        for access_key, secret_key in zip(access_keys, secret_keys, strict=True):
            with suppress(UnresolvedError):
                yield resolve(access_key, [source]), resolve(secret_key, [source])


def _literal_passwords(pattern: str, source: LoginSource, configs: Sequence[str]) -> Iterator[str]:
    if not pattern:
        return
    texts = [*source.command, *source.environment.values(), *map(source.read_file, configs)]
    for text in (*texts, shlex.join(source.command)):
        for match in re.finditer(pattern, text, re.MULTILINE):
            yield from filter(None, match.groups())


def _with_accounts(logins: Sequence[_Login], accounts: Sequence[str]) -> Iterator[_Login]:
    for login in logins:
        if _ACCOUNT not in login.values():
            yield login
            continue
        for name in accounts:
            yield {
                key: [text.replace(_ACCOUNT, name) for text in _as_list(texts)]
                for key, texts in login.items()
            }


def _as_list(texts: str | Sequence[str]) -> Sequence[str]:
    return [texts] if isinstance(texts, str) else texts


def existing_places(
    texts: str | Sequence[str], sources: Sequence[LoginSource], configs: Sequence[str]
) -> Iterator[str]:
    """Yield those of these references that have a value in some container."""
    for text in _as_list(texts):
        for reference in with_configs(text, configs):
            try:
                if resolve(reference, sources):
                    yield reference
            except UnresolvedError:
                continue


def _combine(choices: Mapping[str, Sequence[str]]) -> list[dict[str, str]]:
    """Take each place of a secret, with the first of every other setting."""
    first = {key: texts[0] for key, texts in choices.items() if texts}
    for key in choices.keys() & SECRETS:
        return [first | {key: text} for text in choices[key]]
    return [first]
