"""Set the variables and ports through which this process and its children reach a sealed copy."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, nullcontext, suppress
from functools import partial

from straybit.backends.containers.forwarder import PortForwarder
from straybit.backends.containers.route import HOST
from straybit.backends.containers.variables import overriding
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import Model, published_ports
from straybit_faults.proxy.address import format_address


def address_variable(service: str, port: int) -> str:
    """Return the environment variable with a service port's address, like STRAYBIT_WEB_8000."""
    return re.sub(r"[^A-Z0-9]", "_", f"straybit_{service}_{port}".upper())


def address_variables(model: Model) -> dict[str, tuple[str, int]]:
    """Map each address variable for tests, such as STRAYBIT_WEB_8000, to its service and port.

    There is one such environment variable for each port that a service publishes.
    """
    return {
        address_variable(name, port): (name, port)
        for name, service in model["services"].items()
        for port in published_ports(service)
    }


def copy_addresses(services: ComposeServices) -> dict[str, str]:
    """Return the environment variables that give tests the address of each port of a copy.

    An example is STRAYBIT_WEB_8000, for port 8000 of the service `web`.
    """
    places = address_variables(services.application.model)
    return {
        variable: format_address(*services.published(name, port))
        for variable, (name, port) in places.items()
        if name in services.names
    }


@contextmanager
def leading_to(copy: ApplicationCopy, services: ComposeServices) -> Iterator[None]:
    """Point the user's commands at a copy during the block, through environment variables.

    The variables name the copy's compose project and the addresses of its ports. With `copy:
    false`, the commands expect the original's published ports. Those are then forwarded to the
    copy, too, unless the original is running.
    """
    of_compose = {"COMPOSE_FILE": str(copy.file), "COMPOSE_PROJECT_NAME": copy.project}
    takes_ports = not (services.description.copy or copy.original.summaries(*STARTED))
    with (
        overriding(of_compose),
        setting(copy_addresses(services)),
        _on_original_ports(services) if takes_ports else nullcontext(),
    ):
        yield


@contextmanager
def setting(variables: Mapping[str, str]) -> Iterator[None]:
    """Set environment variables of this process during the block."""
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            os.environ.pop(name, None)
        os.environ.update(before)


@contextmanager
def _on_original_ports(services: ComposeServices) -> Iterator[None]:
    """Forward the compose file's published ports from localhost to the copy, if they are free."""
    with ExitStack() as stack:
        for name, service in services.application.model["services"].items():
            for port in service.get("ports") or ():
                outer = str(port.get("published") or "")
                if outer.isdigit() and port.get("protocol", "tcp") == "tcp":
                    with suppress(OSError):
                        forwarder = stack.enter_context(closing(PortForwarder(HOST, int(outer))))
                        forwarder.forward_to(partial(services.routes.current, name, port["target"]))
        yield
