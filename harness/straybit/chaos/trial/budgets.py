"""Time limits for the phases of a trial, in seconds."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from straybit.chaos.errors import UnknownCheckError
from straybit.inputs.units import is_duration, parse_duration

BUDGETS: dict[str, float] = {"detected": 2.0, "recovered": 5.0, "staged": 15.0}
"""The default budgets.

`detected` counts from sending the flip, `recovered` from the revert,
and `staged` from the first stage of the restore.
"""


def parse_budget(text: str) -> tuple[str, float]:
    """Parse a time budget, such as `recovered=1m`, into its name and its seconds.

    A number without a unit is in seconds. Raises ValueError.
    """
    name, _, duration = text.strip().partition("=")
    if name not in BUDGETS or not is_duration(duration):
        raise ValueError(
            f"budget {text!r} is not NAME=SECONDS with NAME one of {', '.join(BUDGETS)}, "
            "such as recovered=5s or detected=500ms"
        )
    seconds = parse_duration(duration, allow_zero=True)
    if seconds == 0:
        raise ValueError(f"budget {text!r} must be more than 0")
    return name, seconds


def budgets_with(changes: Iterable[str] | Mapping[str, float] = ()) -> dict[str, float]:
    """Return the default budgets, updated with `changes`.

    A duration without a name sets all budgets. Raises ValueError.
    """
    if not isinstance(changes, Mapping):
        changes = dict(parse_budget(text) for text in _expand_bare_durations(changes))
    if unknown := sorted(changes.keys() - BUDGETS.keys()):
        raise ValueError(f"unknown budget {', '.join(unknown)}; choose from {', '.join(BUDGETS)}")
    return {**BUDGETS, **changes}


def _expand_bare_durations(changes: Iterable[str]) -> Iterator[str]:
    """Expand a time budget that names no phase into the same budget for every phase.

    For example, `10ms` becomes `detected=10ms`, `recovered=10ms` and `staged=10ms`.
    """
    for text in changes:
        if is_duration(text):
            yield from (f"{name}={text.strip()}" for name in BUDGETS)
        else:
            yield text


def wait_for(budgets: Mapping[str, float], name: str, slow_motion: int = 1) -> float:
    """Return the timeout in seconds for awaiting an event with a budget, such as a recovery.

    The wait is never shorter than the default budget, so that an overrun can still be measured.
    """
    return max(budgets[name], BUDGETS[name] * slow_motion)


def format_budgets(budgets: Mapping[str, float]) -> list[str]:
    """Format the time budgets that differ from their defaults as text, such as `recovered=9s`."""
    return [
        f"{name}={_format_seconds(value)}s"
        for name, value in sorted(budgets.items())
        if BUDGETS.get(name) != value
    ]


def replay_options(backend: str, seed: int, budgets: Mapping[str, float]) -> list[str]:
    """Return the command-line options that replay a trial with the same seed and budgets.

    They include `backend`, which is empty for a user's own system.
    """
    options = ["--backend", backend] if backend else []
    options += ["--seed", str(seed)]
    for budget in format_budgets(budgets):
        options += ["--budget", budget]
    return options


def _format_seconds(value: float) -> str:
    """Format a number without an exponent or trailing zeros."""
    return f"{value:.6f}".rstrip("0").rstrip(".")


def to_seconds(within_s: float | str) -> float:
    """Convert a time limit, given as a number or as text such as `"10ms"`, to seconds.

    Raises ValueError for text that is not a duration.
    """
    if not isinstance(within_s, str):
        return within_s
    try:
        return parse_duration(within_s)
    except ValueError as error:
        raise ValueError(f'{error}. Write within_s=0.01 or within_s="10ms".') from None


def find_budget(budget: str, budgets: Mapping[str, float]) -> float:
    """Return the seconds of a time budget, given by its name or as a duration such as `"2s"`.

    Raises UnknownCheckError if it is neither.
    """
    if budget in budgets:
        return budgets[budget]
    if isinstance(budget, str) and is_duration(budget):
        return to_seconds(budget)
    raise UnknownCheckError(
        f"there is no budget {budget!r}; choose from {', '.join(budgets)}, "
        "or pass a time such as within_s=0.01"
    )
