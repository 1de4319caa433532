"""Parse `stores` in x-straybit. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence

import msgspec

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.targets.stores.catalog import KINDS, driver_for
from straybit.targets.stores.settings import SECRETS, TEXTS, StoreSettings
from straybit_faults.names import suggest_alternatives

EXAMPLE = "{cache: {kind: redis, nodes: [redis-1, redis-2]}}"

_Groups = Mapping[str, Sequence[str]]


def parse_stores(values: object) -> dict[str, StoreSettings]:
    """Return the stores as they are written. Raises TargetError."""
    if not isinstance(values, dict) or not all(isinstance(one, dict) for one in values.values()):
        raise TargetError(f"`stores` needs the settings of each store. Write `stores: {EXAMPLE}`.")
    return {name: parse_store(name, settings) for name, settings in values.items()}


def parse_store(name: str, values: Mapping[str, object]) -> StoreSettings:
    """Return the settings of one store. Raises TargetError, which never quotes a secret."""
    place = f"stores.{name}"
    kind = str(values.get("kind") or "").lower()
    if kind not in KINDS:
        problem = f"has the unknown kind {kind!r}" if kind else "needs a `kind`"
        raise TargetError(
            f"{place} {problem}; {suggest_alternatives(kind, KINDS, 'there are')}. "
            "Describe any other store with `write` and `read`."
        )
    settings_type = driver_for(kind).settings_type
    known = settings_type.__struct_fields__
    given = {key: _as_meant(key, value) for key, value in values.items() if value is not None}
    for key in given:
        if key not in known:
            suggestion = suggest_alternatives(key, known, "its keys are")
            raise TargetError(f"{place} has no key {key!r}; {suggestion}.")
    for key in given.keys() & SECRETS:
        if "$" not in (secret := str(given[key])):
            gate.learn_secret(secret)
    try:
        # Not strict, because compose turns `port: ${PORT}` into text.
        settings = msgspec.convert(given | {"kind": kind}, settings_type, strict=False)
    except msgspec.ValidationError as error:
        raise TargetError(_explain(place, str(error), settings_type)) from None
    if (settings.certificate or settings.key) and not settings.tls:
        raise TargetError(f"{place} has a `certificate` or a `key`, so it needs `tls: true`.")
    return settings


def _as_meant(key: str, value: object) -> object:
    if key in TEXTS:
        return str(value) if type(value) is int else value
    if key == "nodes":
        return [value] if isinstance(value, str) else value
    # Among words, a number that compose has made a text would count as an unknown word.
    return int(value) if isinstance(value, str) and value.isdecimal() else value


def _explain(place: str, error: str, settings_type: type[StoreSettings]) -> str:
    problem, _, path = error.partition(" - at `$.")
    key = re.match(r"\w*", path)[0]  # type: ignore[index]  # it always matches
    choices = f" Write the default, {text}." if (text := settings_type.durability.get(key)) else ""
    return f"{place}.{key}: {problem}.{choices}"


def implied_groups(
    stores: Mapping[str, StoreSettings], groups: _Groups, services: Collection[str]
) -> dict[str, tuple[str, ...]]:
    """Return a group for each store that is not named after a group or a service."""
    return {
        name: _services_in(settings.nodes, groups)
        for name, settings in stores.items()
        if settings.nodes and name not in groups and name not in services
    }


def with_services(stores: Mapping[str, StoreSettings], groups: _Groups) -> dict[str, StoreSettings]:
    """Replace each group in `nodes` by its services. Without `nodes`, a store's name says which."""
    return {
        name: msgspec.structs.replace(store, nodes=_services_in(store.nodes or [name], groups))
        for name, store in stores.items()
    }


def _services_in(names: Sequence[str], groups: _Groups) -> tuple[str, ...]:
    return tuple(dict.fromkeys(service for name in names for service in groups.get(name, [name])))


def find_mistakes(
    stores: Mapping[str, StoreSettings], groups: _Groups, services: Collection[str]
) -> Iterator[str]:
    """Yield a sentence for each store whose nodes cannot be right."""
    owners: dict[str, str] = {}
    for name, store in stores.items():
        if name == "S3":
            yield "stores.S3 has the name of the store behind `s3`. Rename it."
        if name not in groups and name not in services:
            yield f"stores.{name} needs `nodes`, with the services that keep its data."
        elif not set(store.nodes) <= set(groups.get(name, [name])):
            yield f"stores.{name} has the name of other services than its `nodes`. Rename it."
        for service in store.port if isinstance(store.port, dict) else ():
            if service not in store.nodes:
                yield f"stores.{name}.port names {service}, which is none of its `nodes`."
        for service in store.nodes:
            if owners.setdefault(service, name) != name:
                yield f"{service} is in the stores {owners[service]} and {name}. Choose one."
