"""What to say about a service that does not start on its own data. This module does no I/O."""

from __future__ import annotations

from straybit.chaos.gaps import ALL_DATA, NO_START, Defect, format_acceptance
from straybit.chaos.history.advice import AsideLine, CauseLine, RemedyLine


def describe_failed_start(name: str) -> str:
    """Return the sentence about the container of that name."""
    return f"{name} does not start on its own data, so it would stay down after a crash."


def explain_failed_start(name: str, failure: str) -> Defect:
    """Return the defect. `failure` says how the container's copy has exited, with its log."""
    acceptance = format_acceptance([ALL_DATA])
    advice = [
        *failure.splitlines(),
        CauseLine(f"{name} starts without data, but not on the files that it has now."),
        RemedyLine(
            f"don't restart {name} yet. While it still runs, take a backup, "
            "and correct what the log of its copy complains about."
        ),
        AsideLine(f"To test an empty copy instead, write `{acceptance}` in x-straybit."),
    ]
    return Defect(sentence=describe_failed_start(name), risk=NO_START, advice=advice)
