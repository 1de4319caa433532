"""Parse `stores` in x-straybit. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

import msgspec

from straybit.quoting import gate
from straybit.stores.catalog import driver_for, known_kinds
from straybit.stores.settings import SECRETS, StoreSettings
from straybit.targets.compose.description import forms
from straybit.targets.compose.description.errors import DescriptionError, dotted, shown
from straybit_faults.names import suggest_alternatives

EXAMPLE = "{cache: {kind: redis, nodes: [redis-1, redis-2]}}"

_Groups = Mapping[str, Sequence[str]]


def parse_stores(values: object) -> dict[str, StoreSettings]:
    """Parse the `stores` section of a description, without expanding groups. Raises TargetError."""
    if not isinstance(values, dict) or not all(isinstance(one, dict) for one in values.values()):
        message = f"`stores` needs the settings of each store. Write `stores: {EXAMPLE}`."
        raise DescriptionError(message, ["stores"])
    return {name: parse_store(name, settings) for name, settings in values.items()}


def parse_store(name: str, values: Mapping[str, object]) -> StoreSettings:
    """Parse the settings of one store in a description.

    Raises TargetError, which never quotes a secret.
    """
    path = ["stores", name]
    given = {key: value for key, value in values.items() if value is not None}
    _learn_secrets(given)
    given["kind"] = kind = _kind_of(given, path)
    if isinstance(given.get("nodes"), str):
        given["nodes"] = [given["nodes"]]
    settings_type = driver_for(kind).settings_type
    given = forms.fields_as_meant(given, settings_type, path)
    settings = msgspec.convert(given, settings_type, strict=False)
    if (settings.certificate or settings.key) and not settings.tls:
        message = f"{dotted(path)} has a `certificate` or a `key`, so it needs `tls: true`."
        raise DescriptionError(message, path)
    return settings


def _learn_secrets(given: Mapping[str, object]) -> None:
    secrets = [str(given.get(key, "")) for key in SECRETS]
    secrets.append(str(given.get("user", "")).partition(":")[2])  # etcd takes NAME:PASSWORD
    for secret in secrets:
        if "$" not in secret:
            gate.learn_secret(secret)


def _kind_of(given: Mapping[str, object], path: Sequence[str]) -> str:
    kind = str(given.get("kind") or "").lower()
    kinds = known_kinds()
    if kind not in kinds:
        problem = f"has the unknown kind {shown(kind)!r}" if kind else "needs a `kind`"
        raise DescriptionError(
            f"{dotted(path)} {problem}; {suggest_alternatives(kind, kinds, 'there are')}. "
            "Describe any other store with `write` and `read`.",
            [*path, "kind"],
        )
    return kind


def implied_groups(
    stores: Mapping[str, StoreSettings], groups: _Groups, services: Collection[str]
) -> dict[str, tuple[str, ...]]:
    """Return the `groups` that a description's `stores` imply: each store's name and services.

    A store whose name is already that of a group or a service implies none.
    """
    return {
        name: _services_in(settings.nodes, groups)
        for name, settings in stores.items()
        if settings.nodes and name not in groups and name not in services
    }


def with_services(stores: Mapping[str, StoreSettings], groups: _Groups) -> dict[str, StoreSettings]:
    """Return the stores of a description with each group in their `nodes` expanded to services.

    A store without `nodes` has the service or group of its own name.
    """
    return {
        name: msgspec.structs.replace(store, nodes=_services_in(store.nodes or [name], groups))
        for name, store in stores.items()
    }


def _services_in(names: Sequence[str], groups: _Groups) -> tuple[str, ...]:
    return tuple(dict.fromkeys(service for name in names for service in groups.get(name, [name])))


def find_mistakes(
    stores: Mapping[str, StoreSettings], groups: _Groups, services: Collection[str]
) -> Iterator[DescriptionError]:
    """Yield an error for each store in a description that names the wrong services as its nodes."""
    owners: dict[str, str] = {}
    for name, store in stores.items():
        path = ["stores", name]
        for problem in _find_problems(name, store, groups, services):
            yield DescriptionError(f"{dotted(path)}{problem}", path)
        for service in store.nodes:
            if (owner := owners.setdefault(service, name)) != name:
                both = f"{shown(owner)} and {shown(name)}"
                yield DescriptionError(
                    f"{shown(service)} is in the stores {both}. Choose one.", path
                )


def _find_problems(
    name: str, store: StoreSettings, groups: _Groups, services: Collection[str]
) -> Iterator[str]:
    """Yield an error message for each mistake in the settings of one store in a description.

    Each message lacks its beginning, which is the store's key, such as `stores.db`.
    """
    if name == "S3":
        yield " has the name of the store behind `s3`. Rename it."
    if name not in groups and name not in services:
        yield " needs `nodes`, with the services that keep its data."
    elif not set(store.nodes) <= set(groups.get(name, [name])):
        yield " has the name of other services than its `nodes`. Rename it."
    for service in store.port if isinstance(store.port, dict) else ():
        if service not in store.nodes:
            yield f".port names {shown(service)}, which is none of its `nodes`."
    if store.proxies and not driver_for(store.kind).takes_proxies:
        yield f".proxies cannot work: the clients of {store.kind} connect to each node themselves."
    for service in store.proxies:
        if service in store.nodes:
            yield f".proxies names {shown(service)}, which is one of its `nodes`."
        elif service not in services:
            suggestion = suggest_alternatives(service, list(services), "there are")
            yield f".proxies: there is no service {shown(service)!r}; {suggestion}"
