"""The causes that turn the clean stop of a container into a kill."""

from __future__ import annotations

from straybit.causes.changes import InitProcess
from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy


def signal_not_passed_on(
    service: str, node: str, *, signal: str, shell: str, server: str, is_behind_init: bool
) -> Cause:
    """Return the cause for a node whose shell keeps the stop signal from its server."""
    role = "the main process" if is_behind_init else "PID 1"
    return Cause(
        kind=CauseKind.SIGNAL_NOT_PASSED_ON,
        services=(service,),
        evidence=(
            f"In {node}, the shell `{shell}` is {role}, and does not pass {signal} "
            f"on to `{server}`, so every stop kills that."
        ),
        remedy=Remedy(f"start `{server}` with `exec` in that script or command."),
    )


def signal_not_handled(service: str, node: str, *, signal: str, program: str) -> Cause:
    """Return the cause for a node whose PID 1 has no handler for the stop signal."""
    init = InitProcess(service)
    return Cause(
        kind=CauseKind.SIGNAL_NOT_HANDLED,
        services=(service,),
        evidence=(
            f"In {node}, `{program}` is PID 1 and has no handler for {signal}, "
            "so it never gets that signal."
        ),
        remedy=Remedy(f"let it handle {signal}, or give {service} `{init.setting}`.", (init,)),
    )
