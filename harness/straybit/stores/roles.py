"""Recognise a known store, and the role of one of its nodes, by the node's processes."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import PurePosixPath

import jinja2
import msgspec

from straybit.stores.catalog import known_stores
from straybit.stores.facts import KnownStore, StoreRole

_TEMPLATES = jinja2.Environment(undefined=jinja2.StrictUndefined)
_TEMPLATES.filters["quote"] = shlex.quote

_EMULATOR = re.compile(r"\[?rosetta\]?|qemu-(?!system)\w+(-static)?|\w+-binfmt-P")
"""The programs that Linux starts in place of one for another processor."""


class RoleMatch(msgspec.Struct, frozen=True):
    """A role that a node may have, and the variables for its commands."""

    store: KnownStore
    role: StoreRole
    variables: Mapping[str, object]

    def with_variables(self, **more: object) -> RoleMatch:
        """Return a copy that also has these variables."""
        return RoleMatch(self.store, self.role, {**self.variables, **more})

    def render(self, template: str) -> str:
        """Return a command. Raises jinja2.UndefinedError if it needs an unknown variable."""
        return _TEMPLATES.from_string(template).render(self.variables).strip()


def match_roles(command_lines: Sequence[str]) -> Iterator[RoleMatch]:
    """Yield the roles that a node with these processes may have."""
    for store in known_stores():
        for role in store.roles:
            for line in map(without_emulator, command_lines):
                program, space, arguments = line.partition(" ")
                short_line = PurePosixPath(program).name + space + arguments
                if re.match(role.process, short_line):
                    variables = {"program": program, **_variables_in(short_line, store)}
                    yield RoleMatch(store, role, variables)
                    break


def without_emulator(command_line: str) -> str:
    """Return the command line that a process would have without Rosetta or QEMU.

    The emulator gets the path of the program, and usually its first argument, which repeats that.
    """
    first, _, emulated = command_line.partition(" ")
    if not (emulated and _EMULATOR.fullmatch(PurePosixPath(first).name)):
        return command_line
    path, _, arguments = emulated.partition(" ")
    repeated, _, others = arguments.partition(" ")
    if PurePosixPath(repeated).name == PurePosixPath(path).name:
        arguments = others
    return f"{path} {arguments}".rstrip()


def store_in(command_lines: Sequence[str]) -> KnownStore | None:
    """Return the store that one of these processes belongs to."""
    return next((match.store for match in match_roles(command_lines)), None)


def has_process(pattern: str, command_lines: Iterable[str]) -> bool:
    """Return whether a pattern is in one of these lines. An empty one always is."""
    return not pattern or any(re.search(pattern, line) for line in command_lines)


def _variables_in(command_line: str, store: KnownStore) -> dict[str, str]:
    variables = dict(store.defaults)
    for pattern in store.variables:
        if match := re.search(pattern, command_line):
            variables |= match.groupdict()
    return variables
