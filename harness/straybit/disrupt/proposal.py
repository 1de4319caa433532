"""Propose `state` commands for the tables and keys that a test has written.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from pkgutil import resolve_name

from straybit.capture.messages import CapturedMessage
from straybit.targets.compose.traffic import link_ends
from straybit_faults.operation import OperationKind
from straybit_faults.wire import Direction

_PASSING = re.compile(r"session|cache|lock|token|csrf|heartbeat", re.IGNORECASE)
"""Names of data that is no result of an order."""


def propose_state(run: Iterable[CapturedMessage]) -> dict[str, str]:
    """Return a command for each database, which runs in a container of its official image."""
    requests = defaultdict(list)
    for message in run:
        # A consumer may have asked for its job before the run began.
        is_wanted = (
            message.direction is Direction.UP or message.operation.kind is OperationKind.FETCH
        )
        if is_wanted and not _PASSING.search(message.operation.resource):
            requests[link_ends(message.link)[1], message.wire].append(message)
    commands = {}
    for (service, _), messages in requests.items():
        if place := messages[0].protocol.state_command:
            commands[service] = resolve_name(place)(messages)
    return {service: command for service, command in commands.items() if command}


def as_yaml(commands: dict[str, str]) -> str:
    """Return the lines for a compose file, in which `$$` is a dollar sign."""
    lines = ["x-straybit:", "  state:"]
    for service, command in commands.items():
        lines += [f"    {service}: >-", f"      {command.replace('$', '$$')}"]
    return "\n".join(lines)
