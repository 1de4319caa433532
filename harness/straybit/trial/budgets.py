"""Time limits for the phases of a trial, in seconds."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

BUDGETS: dict[str, float] = {"detected": 2.0, "recovered": 5.0, "staged": 15.0}
"""`detected` counts from sending the flip, `recovered` from the revert,
`staged` from the restore's first stage.
"""

_DURATION = re.compile(r"(?P<number>\d+(\.\d+)?) ?(?P<unit>ms|s|)")
_FORM = re.compile(rf"(?P<name>[a-z]+)={_DURATION.pattern}")


def parse_budget(text: str) -> tuple[str, float]:
    """Parse `recovered=5s` or `detected=800ms`; a number without a unit is in seconds.

    Raises ValueError.
    """
    found = _FORM.fullmatch(text.strip())
    if found is None or found["name"] not in BUDGETS:
        raise ValueError(
            f"budget {text!r} is not NAME=SECONDS with NAME one of {', '.join(BUDGETS)}, "
            "as recovered=5s"
        )
    seconds = float(found["number"]) / (1000 if found["unit"] == "ms" else 1)
    if seconds <= 0:
        raise ValueError(f"budget {text!r} must be more than 0")
    return found["name"], seconds


def budgets_with(changes: Iterable[str] | Mapping[str, float] = ()) -> dict[str, float]:
    """Return the default budgets, updated with `changes`.

    A duration without a name sets all. Raises ValueError.
    """
    parsed = changes if isinstance(changes, Mapping) else dict(map(parse_budget, _named(changes)))
    if unknown := sorted(parsed.keys() - BUDGETS.keys()):
        raise ValueError(f"unknown budget {', '.join(unknown)}; choose from {', '.join(BUDGETS)}")
    return {**BUDGETS, **parsed}


def _named(changes: Iterable[str]) -> Iterator[str]:
    """Yield each change with a name:
    `10ms` stands for `detected=10ms`, `recovered=10ms` and `staged=10ms`.
    """
    for text in changes:
        if _DURATION.fullmatch(text.strip()):
            yield from (f"{name}={text.strip()}" for name in BUDGETS)
        else:
            yield text


def wait_for(budgets: Mapping[str, float], name: str) -> float:
    """Return how long to wait for a phase.

    A tight budget does not shorten this, so that its time can be measured.
    """
    return max(budgets[name], BUDGETS[name])


def format_budgets(budgets: Mapping[str, float]) -> list[str]:
    """Return the budgets that are not the default, each as `parse_budget` accepts it."""
    return [
        f"{name}={_plain(value)}s"
        for name, value in sorted(budgets.items())
        if BUDGETS.get(name) != value
    ]


def options_of(backend: str, seed: int, budgets: Mapping[str, float]) -> list[str]:
    """Return the options that all replay commands share."""
    words = [word for text in format_budgets(budgets) for word in ("--budget", text)]
    return ["--backend", backend, "--seed", str(seed), *words]


def _plain(value: float) -> str:
    """Format a number without an exponent, which `parse_budget` does not accept."""
    return f"{value:.6f}".rstrip("0").rstrip(".")
