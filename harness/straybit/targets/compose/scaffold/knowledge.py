"""What `init` knows about stores. Each TOML file in `targets/stores/` is one `KnownStore`.

Commands are Jinja templates. Besides a store's own variables, they can use these:
`program` and `service`, `client`, and `count` for the number of nodes that have the role.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from importlib.resources import files
from importlib.resources.abc import Traversable
from pathlib import PurePosixPath

import jinja2
import msgspec

from straybit.targets.compose.description.hints import S3Hint

RECOVERY_BUDGET_S = 30
PARTITION_S = 15

_TEMPLATES = jinja2.Environment(undefined=jinja2.StrictUndefined)
_TEMPLATES.filters["quote"] = shlex.quote


class DataFiles(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One kind of file, for a test of bit rot. `name` tells that from the tests of other kinds.

    `path` is an argument of `BitRot`. `check` is set if the node always logs such damage.
    """

    name: str = ""
    path: str = ""
    check: str = ""


class StoreRole(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One kind of node, with its commands for x-straybit, and `notes` on them for the user.

    A node has the first role whose `process` matches the start of a command line, without the
    program's folder, and whose `reply` is in the output of `login`. Named groups become variables.

    A role that keeps data has `files`. If even a stop may not write them, the command `flush` does.
    """

    name: str
    process: str
    login: str = ""
    reply: str = ""
    healthy: str = ""
    state: str = ""
    traffic: str = ""
    notes: dict[str, str] = {}
    files: tuple[DataFiles, ...] = ()
    flush: str = ""


class KnownStore(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A store. `group` names its nodes, and `writes` tells the user what its commands send.

    `kind` names its driver, which serves the roles that have `files`.
    The driver tries each of the `logins`, without the settings whose variables no node has.
    Its port is the variable `port`, or else in the first of the container's `port_variables`.
    `variables` are patterns for the command line, whose named groups replace the `defaults`.
    `client` becomes the first of the `clients` with which the command `login` succeeds.
    `s3_keys` is set if the store speaks S3. The first entry whose variables exist is tried.
    `message_check` is the one of the `checks` that logs a wrong checksum in a routine message,
    and `write_check` the one that logs a changed write.
    Set `is_linearizable` only if the store documents that for its driver's defaults.
    Set `replicates_one_log` only if all replicas of some data apply the same writes in one order.
    Raise `recovery_budget_s` and `partition_s` if the default timers of the store need more.
    """

    name: str
    group: str
    roles: tuple[StoreRole, ...]
    writes: str = ""
    kind: str = ""
    logins: tuple[dict[str, str], ...] = ()
    port_variables: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()
    defaults: dict[str, str] = {}
    clients: tuple[str, ...] = ("",)
    login: str = ""
    s3_keys: tuple[S3Hint, ...] | None = None
    checks: dict[str, str] = {}
    message_check: str = ""
    write_check: str = ""
    is_linearizable: bool = False
    replicates_one_log: bool = False
    recovery_budget_s: int = RECOVERY_BUDGET_S
    partition_s: int = PARTITION_S


class RoleMatch(msgspec.Struct, frozen=True):
    """A role that a container may have, and the variables for its commands."""

    store: KnownStore
    role: StoreRole
    variables: Mapping[str, object]

    def with_variables(self, **more: object) -> RoleMatch:
        """Return a copy that also has these variables."""
        return RoleMatch(self.store, self.role, {**self.variables, **more})

    def render(self, template: str) -> str:
        """Return a command. Raises jinja2.UndefinedError if it needs an unknown variable."""
        return _TEMPLATES.from_string(template).render(self.variables).strip()


@cache
def known_stores() -> tuple[KnownStore, ...]:
    """Return all stores, in the order of their files' names."""
    paths = sorted(files("straybit.targets.stores").iterdir(), key=lambda path: path.name)
    return tuple(_read_store(path) for path in paths if path.name.endswith(".toml"))


def _read_store(path: Traversable) -> KnownStore:
    try:
        return msgspec.toml.decode(path.read_bytes(), type=KnownStore)
    except msgspec.DecodeError as error:
        raise ValueError(f"stores/{path.name}: {error}") from None


def match_roles(command_lines: Sequence[str]) -> Iterator[RoleMatch]:
    """Yield the roles that a container with these processes may have."""
    for store in known_stores():
        for role in store.roles:
            for line in command_lines:
                program, space, arguments = line.partition(" ")
                short_line = PurePosixPath(program).name + space + arguments
                if re.match(role.process, short_line):
                    variables = {"program": program, **_variables_in(short_line, store)}
                    yield RoleMatch(store, role, variables)
                    break


def _variables_in(command_line: str, store: KnownStore) -> dict[str, str]:
    variables = dict(store.defaults)
    for pattern in store.variables:
        if match := re.search(pattern, command_line):
            variables |= match.groupdict()
    return variables
