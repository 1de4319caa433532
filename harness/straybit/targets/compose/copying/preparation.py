"""Run the commands of `prepare` on a new copy."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from straybit.backends import BackendError
from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.callers.serving import await_pages
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.copying.addresses import setting
from straybit.waiting import waiting_for

VARIABLE = "PREPARED"
TIMEOUT_S = 300.0
MAX_OUTPUT_BYTES = 32 * 1024
"""How much `prepare` may print. Each later command gets its output as a variable."""


@contextmanager
def prepared(services: ComposeServices, commands: Mapping[str, str]) -> Iterator[None]:
    """Run the description's `prepare` commands on a new copy, and pass their output on.

    All commands that run during the block get that output in an environment variable. Raises
    TargetError and BackendError.
    """
    if commands:
        await_servers(services, services.start_timeout_s)
        await_pages(services, 0.0)  # a page may fail until the commands have run
    outputs: list[str] = []
    for name, text in commands.items():
        outputs.append(_run(services, name, text))
        output = "\n".join(filter(None, outputs))
        if len(output.encode()) > MAX_OUTPUT_BYTES or "\0" in output:
            raise TargetError(
                f"`prepare` may print {MAX_OUTPUT_BYTES // 1024} KiB of text, which later commands "
                f"get as $${VARIABLE}. Send the rest to /dev/null."
            )
        services.variables = {VARIABLE: output}
    with setting(services.variables):
        yield


def _run(services: ComposeServices, name: str, text: str) -> str:
    command = UserCommand("prepare", text, TIMEOUT_S, hides_warnings=True)
    try:
        with waiting_for("`prepare` to finish", TIMEOUT_S):
            output = services.run(name, command).strip()
    except BackendError as error:
        raise TargetError(f"{str(error).rstrip('.')}.") from None
    gate.learn_secret(output)  # it is often a token
    return output
