"""Scenarios that reproduce published incidents. To add one, list it in `SCENARIOS`."""

from __future__ import annotations

from pkgutil import resolve_name

import msgspec

from straybit.report.demo_runs import COMPARISON
from straybit.search.scenarios.scenario import Scenario
from straybit_faults.names import suggest_alternatives

__all__ = ["COMPARISON", "SCENARIOS", "Scenario", "find_scenario", "load_scenario"]

SCENARIOS = {
    "june-2008": "straybit.search.scenarios.june_2008.play:JUNE_2008",
    "june-2008-bits": "straybit.search.scenarios.june_2008.play:JUNE_2008_BITS",
    "july-2008": "straybit.search.scenarios.july_2008.play:JULY_2008",
    "flip-under-latency": "straybit.search.scenarios.bad_links:FLIP_UNDER_LATENCY",
    "flip-during-reset": "straybit.search.scenarios.bad_links:FLIP_DURING_RESET",
    "restore-over-slow-links": "straybit.search.scenarios.bad_links:RESTORE_OVER_SLOW_LINKS",
}
"""The module and attribute of each scenario, which is imported only when it is needed."""


def find_scenario(name: str) -> Scenario:
    """Return the scenario of that name. Raises ValueError, which lists the known names."""
    if name not in SCENARIOS:
        hint = suggest_alternatives(name, SCENARIOS, "choose from")
        raise ValueError(f"there is no scenario {name!r}; {hint}")
    scenario: Scenario = resolve_name(SCENARIOS[name])
    return scenario


def load_scenario(text: str) -> Scenario:
    """Return the scenario of that name, or the one that a Python file defines.

    Raises ValueError.
    """
    if not text.endswith(".py"):
        return find_scenario(text)
    import runpy  # noqa: PLC0415 - only for a user's own file

    try:
        namespace = runpy.run_path(text)
    except OSError as error:
        raise ValueError(f"cannot read {text}: {error.strerror}") from None
    except Exception as error:
        raise ValueError(f"{text} cannot be loaded: {type(error).__name__}: {error}") from None

    scenarios = [value for value in namespace.values() if isinstance(value, Scenario)]
    if len(scenarios) != 1:
        raise ValueError(
            f"{text} defines {len(scenarios)} scenarios; "
            "decorate exactly one function with @scenario"
        )
    return msgspec.structs.replace(scenarios[0], source=text)
