"""What to say about a service that does not start on its own data. This module does no I/O."""

from __future__ import annotations

from straybit.causes.records import Advice, Defect
from straybit.causes.starts import no_start_on_own_data
from straybit.chaos.gaps import ALL_DATA, NO_START, format_acceptance


def describe_failed_start(name: str) -> str:
    """Return the message that a container fails to start on its own existing data."""
    return f"{name} does not start on its own data, so it would stay down after a crash."


def explain_failed_start(name: str, failure: str) -> Defect:
    """Return the reported defect that a container cannot start on its existing data, with advice.

    `failure` says how the container's copy has exited, with its log.
    """
    cause = no_start_on_own_data(name, acceptance=format_acceptance([ALL_DATA]))
    advice: list[Advice] = [*failure.splitlines(), cause]
    return Defect(sentence=describe_failed_start(name), risk=NO_START, advice=advice)
