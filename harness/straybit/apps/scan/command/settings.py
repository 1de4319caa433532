"""The options of `straybit check -- COMMAND`, checked before the command first runs."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from straybit.apps.scan.baseline import StoredCheckBaseline
from straybit.engine.capture.addresses import addresses_of, parse_server_address
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.experiment.command import require_program
from straybit.target import Address
from straybit_faults.flip import Flip


@dataclass(frozen=True)
class Servers:
    """The server that `--to` names, and those in the variables that `--through` names."""

    named: Address | None
    by_variable: dict[str, Address]

    @property
    def addresses(self) -> list[Address]:
        """The addresses of all of them."""
        named = [] if self.named is None else [self.named]
        return [*named, *self.by_variable.values()]


@dataclass(frozen=True, kw_only=True)
class CommandSettings:
    """What to run, and how to check it.

    `words` is the command. `arguments` are those of `straybit check`, as reports show them.
    `repeat` is a single flip to run instead of random ones.
    """

    words: tuple[str, ...]
    arguments: tuple[str, ...]
    servers: Servers
    state: str | None
    ignore: tuple[re.Pattern[str], ...]
    is_test: bool
    flips: int
    time_s: float | None
    timeout_s: float | None
    seed: int
    repeat: Flip | None
    baseline: StoredCheckBaseline | None


def find_servers(
    words: Sequence[str], to: str | None, through: Iterable[str], allowlist: HostAllowlist
) -> Servers:
    """Return the servers of a command. Raises ValueError if the command cannot be checked."""
    named = None if to is None else parse_server_address(to)
    servers = Servers(named, addresses_of(through, os.environ))
    if not servers.addresses:
        raise ValueError(
            "name the server: --to HOST:PORT, or --through VARIABLE if COMMAND reads it from there"
        )
    if named is not None and not any("{port}" in word for word in words):
        raise ValueError(
            "COMMAND must name the server as {host} and {port}, so that it connects to the proxy"
        )
    require_program(words[0])
    allowlist.require(host for host, _ in servers.addresses)
    return servers
