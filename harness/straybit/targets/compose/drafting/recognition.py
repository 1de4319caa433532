"""Find the containers in which a known store runs, and a client that can log in to each."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from jinja2 import UndefinedError

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S
from straybit.stores.logins import search_configs
from straybit.stores.roles import RoleMatch, match_roles
from straybit.targets.compose.containers.configs import find_configs
from straybit.targets.compose.containers.health import MAX_COMMANDS_AT_ONCE
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.description.mistakes import first_programs
from straybit.targets.compose.system.first_try import missing_programs

START_TIMEOUT_S = 30.0
"""How long to repeat each step that fails, since the cluster may still be forming."""
RETRY_INTERVAL_S = 1.0


@dataclass(frozen=True)
class KnownNode:
    """A container of a known store. `error` says why no client can log in to it."""

    match: RoleMatch
    error: str = ""

    def command(self, template: str) -> str:
        """Fill in a command template for a store's node.

        Return "" if the template needs the output of a login that has failed.
        """
        try:
            return self.match.render(template)
        except UndefinedError:
            if self.error:
                return ""
            raise


def recognise_nodes(services: ComposeServices) -> dict[str, KnownNode]:
    """Return the nodes of known stores, by container. Raises BackendError."""
    services.forget_finished()
    services.list_processes()
    matches = {name: list(match_roles(lines)) for name, lines in services.processes.items()}
    candidates = {name: roles for name, roles in matches.items() if roles}
    nodes: dict[str, KnownNode | None] = {}

    def without_login() -> list[str]:
        failed = [name for name, node in nodes.items() if node and node.error]
        return failed if nodes else list(candidates)

    def log_in_to_rest() -> list[str]:
        names = without_login()
        logins = [partial(_choose_role, services, name, candidates[name]) for name in names]
        nodes.update(zip(names, LIVE.together(logins, at_once=MAX_COMMANDS_AT_ONCE), strict=True))
        return without_login()

    await_no_problems(log_in_to_rest, LIVE, START_TIMEOUT_S, every_s=RETRY_INTERVAL_S)
    return {name: node for name, node in nodes.items() if node}


def _choose_role(
    services: ComposeServices, name: str, candidates: Sequence[RoleMatch]
) -> KnownNode | None:
    """Find out which role a store's container has, such as server or sentinel, by logging in.

    The first of the `candidates` that fits counts. Return None if the store answers, but runs in a
    way that no role describes.
    """
    for candidate in candidates:
        configs = find_configs(services, candidate.store, [name])
        if search_configs(candidate.role.not_in_config, services.login_source(name), configs):
            continue
        config_file = next(reversed(configs), "/dev/null")
        match = candidate.with_variables(
            service=service_of(name), count=1, keepers=1, config_file=config_file
        )
        node, output = _log_in(services, name, match)
        if node.error:
            return node
        if reply := re.search(match.role.reply, output):
            return KnownNode(node.match.with_variables(**reply.groupdict()))
    return None


def _log_in(services: ComposeServices, name: str, match: RoleMatch) -> tuple[KnownNode, str]:
    """Log in to a store's container with each command-line client until one works.

    Return the node with that client, and the output of the login.
    """
    login = match.role.login or match.store.login
    if not login:
        return KnownNode(match), ""
    clients = [match.render(client) for client in match.store.clients]
    programs = {program for client in clients for program in first_programs(client)}
    missing = missing_programs(services, name, programs)
    installed = [client for client in clients if missing.isdisjoint(first_programs(client))]
    failures = []
    for client in installed or clients:
        with_client = match.with_variables(client=client)
        command = UserCommand("login", with_client.render(login), OPERATION_TIMEOUT_S)
        try:
            return KnownNode(with_client), services.shells.run(name, command)
        except BackendError as error:
            failures.append(KnownNode(with_client, str(error)))
    return failures[0], ""
