"""Try a description once, and name all of its mistakes before the first test."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.steady import await_no_problems
from straybit.stores.driver import LoginError, UnsupportedServerError
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description import blanks
from straybit.targets.compose.description.description import Description, description_as_written
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mistakes import find_conflicts, first_programs, refuse
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.system.host import ComposeHost

INSTALL_TIMEOUT_S = 5.0
"""How long a container may take to get a program, which its own command may be installing."""
REJECTION_TIMEOUT_S = 15.0
"""How long a node may reject the login."""
LOGIN_INTERVAL_S = 0.3

_PRINT_MISSING = 'for program in {}; do command -v "$program" >/dev/null || echo "$program"; done'


def check_text(model: Model, description: Description, *, skips_blanks: bool) -> dict[str, str]:
    """Check a description for the mistakes that show without any container.

    Raise TargetError with all of them. Return a message for each service that stays untested
    because its description still has a blank.
    """
    as_written = description_as_written(model)
    untested = blanks.find_untested(as_written, description.groups)
    mistakes = []
    if not (
        skips_blanks and blanks.is_worth_starting(blanks.without_services(description, untested))
    ):
        mistakes += [line for _, line in blanks.find_blanks(as_written)]
    refuse([*mistakes, *find_conflicts(as_written)])
    return untested


def try_description(host: ComposeHost, *, skips_blanks: bool) -> None:
    """Check a description against the running containers; raise TargetError with all its mistakes.

    This finds only the mistakes that show before the nodes are healthy, such as a missing program
    or a wrong login.
    """
    missing = await_no_problems(
        partial(_find_missing_programs, host.services), LIVE, INSTALL_TIMEOUT_S, every_s=1.0
    )
    without_keys = _find_blank_keys(host)
    if without_keys and skips_blanks and _leave_out(host, without_keys):
        without_keys = {}
    refuse([*without_keys.values(), *missing])
    failures = (_await_login(store, host.services.start_timeout_s) for store in host.driven)
    refuse(list(filter(None, failures)))


def _await_login(store: DrivenStore, timeout_s: float) -> str:
    """Wait until a driver can log in to all nodes of its store; return why it cannot, or "".

    A one-off job may still be creating the user.
    """
    began = LIVE.now()
    errors: dict[str, OSError] = {}

    def is_decided() -> bool:
        nonlocal errors
        errors = store.try_login()
        is_rejected = any(
            isinstance(error, LoginError | UnsupportedServerError) for error in errors.values()
        )
        return not errors or (is_rejected and LIVE.now() - began > REJECTION_TIMEOUT_S)

    LIVE.wait_until(is_decided, timeout_s, every_s=LOGIN_INTERVAL_S)
    return store.explain_login(errors) if errors else ""


def _find_blank_keys(host: ComposeHost) -> dict[str, str]:
    """Return an error message for each S3 endpoint whose credentials are still placeholders.

    A test server may really use those words as its credentials, so an endpoint is only reported if
    a request with them fails.
    """
    endpoints = host.s3_endpoints
    words = " and ".join(blanks.BLANK_KEYS)
    return {
        service: f"`s3` of {service} still has {words}; replace these words"
        for service, endpoint in endpoints.by_service.items()
        if endpoint.keys == blanks.BLANK_KEYS and endpoints.probe([service])
    }


def _leave_out(host: ComposeHost, endpoints: Mapping[str, str]) -> bool:
    """Exclude S3 endpoints without credentials from the tests; return whether that was possible.

    The storage servers behind them are excluded, too. Nothing is excluded if that would leave
    nothing to test.
    """
    description = host.services.description
    untested: dict[str, str] = {}
    for service, line in endpoints.items():
        behind = {service} | {callee for caller, callee in host.calls() if caller == service}
        behind.update(
            *(group for group in description.groups.values() if behind.intersection(group))
        )
        untested |= dict.fromkeys(sorted(behind - description.driven.keys()), line)
    rest = blanks.without_services(description, untested)
    if not blanks.is_worth_starting(rest):
        return False
    host.services.description = rest
    host.untested |= untested
    for service in description.s3.keys() & untested:
        del host.s3_endpoints.by_service[service]
    return True


def missing_programs(
    services: ComposeServices, container: str, programs: Collection[str]
) -> set[str]:
    """Return those of the given programs that are known not to be installed in a container."""
    script = _PRINT_MISSING.format(shlex.join(sorted(programs)))
    with suppress(BackendError):  # it does not run yet, or has no shell
        return set(services.shell(container, script).split()).intersection(programs)
    return set()


def _find_missing_programs(services: ComposeServices) -> Iterator[str]:
    keys_by_program: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for key, commands in services.description.commands.items():
        for container, command in services.by_container(commands).items():
            for program in set(first_programs(command)):
                keys_by_program[container][program].append(key)

    containers_by_use = defaultdict(list)
    for container, keys in keys_by_program.items():
        for program in sorted(missing_programs(services, container, keys)):
            containers_by_use[program, *keys[program]].append(container)

    for (program, *keys_of_program), containers in containers_by_use.items():
        users = " and ".join(f"`{key}`" for key in keys_of_program)
        yield f"there is no program {program} in {', '.join(containers)}, for {users}"
