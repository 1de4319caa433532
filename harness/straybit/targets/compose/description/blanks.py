"""Take the services with blanks out of a description, so that the others can be tested. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from straybit.stores.settings import SECRETS
from straybit.targets.compose.description.description import Description

BLANK_COMMAND = "COMMAND"
BLANK_KEYS = ("KEY", "SECRET")
BLANK_SECRETS = {name: name.upper() for name in SECRETS}
"""The placeholder that `straybit init` writes for each secret, for the user to replace."""


def find_blanks(as_written: Description) -> Iterator[tuple[str, str]]:
    """Yield each blank that is left in a drafted description: its owner, and a message about it.

    The owner is a service, a group or a store.
    """
    if as_written.traffic == BLANK_COMMAND:
        yield "", f"`traffic` is still {BLANK_COMMAND}; replace that word"
    for key, commands in as_written.commands.items():
        for name, command in commands.items():
            if command == BLANK_COMMAND:
                yield name, f"`{key}` of {name} is still {BLANK_COMMAND}; replace that word"
    for name, store in as_written.stores.items():
        for key, word in store.texts().items() & BLANK_SECRETS.items():
            yield name, f"stores.{name}.{key} is still {word}; replace that word"
        if store.skip:
            yield name, f"stores.{name} has `skip: true`; make the store work, and remove that line"


def find_untested(as_written: Description, groups: Mapping[str, Collection[str]]) -> dict[str, str]:
    """Return a message for each service whose part of the description still has a blank."""
    untested: dict[str, str] = {}
    for name, line in find_blanks(as_written):
        for service in groups.get(name, [name]):
            untested.setdefault(service, line)
    return untested


def without_services(description: Description, services: Collection[str]) -> Description:
    """Return a description without any commands, driver or S3 settings for the given services."""
    by_key: dict[str, Mapping[str, Any]] = {**description.commands, "s3": description.s3}
    changes = {
        key: {service: value for service, value in values.items() if service not in services}
        for key, values in by_key.items()
        if values
    }
    stores = {
        name: one for name, one in description.stores.items() if set(one.nodes).isdisjoint(services)
    }
    callers = {
        name: caller
        for name, caller in description.callers.items()
        if name not in services and caller.requests.keys() <= stores.keys()
    }
    return replace(description, stores=stores, callers=callers, **changes)


def is_worth_starting(rest: Description) -> bool:
    """Return whether a description is still usable without the services that have blanks.

    It is if its commands come in complete pairs, `traffic` is no blank, and tests can still detect
    harm. `rest` is the description without those services.
    """
    has_pairs = bool(rest.write) == bool(rest.read) and bool(rest.put) == bool(rest.get)
    can_see = rest.has_store or bool(rest.state or rest.callers)
    return has_pairs and rest.traffic != BLANK_COMMAND and can_see
