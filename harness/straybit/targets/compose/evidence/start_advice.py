"""What to say about a service that does not start on its own data. This module does no I/O."""

from __future__ import annotations

from straybit.causes.records import Advice, Defect
from straybit.causes.starts import no_start_on_own_data
from straybit.chaos.gaps import ALL_DATA, NO_START, format_acceptance


def describe_failed_start(name: str) -> str:
    """Return the sentence that says that a container does not start on its own data."""
    return f"{name} does not start on its own data, so it would stay down after a crash."


def explain_failed_start(name: str, failure: str) -> Defect:
    """Return the defect of a container that does not start on its own data.

    `failure` says how the container's copy has exited, with its log.
    """
    cause = no_start_on_own_data(name, acceptance=format_acceptance([ALL_DATA]))
    advice: list[Advice] = [*failure.splitlines(), cause]
    return Defect(sentence=describe_failed_start(name), risk=NO_START, advice=advice)
