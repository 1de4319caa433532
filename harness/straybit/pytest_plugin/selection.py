"""Record which tests a run has left out, so that a merged report can tell if a job is missing.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Iterable
from typing import Any

import pytest

from straybit.pytest_plugin.reports import is_reported

SELECTION = "straybit-selection"
"""The name under which `Selection` is registered."""
_REPEAT_STEP = "__pytest_repeat_step_number"
"""The parameter that pytest-repeat adds to a test."""


class Selection:
    """A plugin that notes the tests before any deselection, and just before pytest-split's."""

    def __init__(self, config: pytest.Config) -> None:
        self._collected: list[pytest.Item] = []
        self._before_split: list[pytest.Item] = []
        self._is_split = bool(config.getoption("splits", None))

    @pytest.hookimpl(wrapper=True, tryfirst=True, specname="pytest_collection_modifyitems")
    def pytest_note_collected(self, items: list[pytest.Item]) -> Generator[None, object, object]:
        """Remember all tests."""
        self._collected = list(items)
        return (yield)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        """Remember the tests that `-k`, `-m` and other plugins have left.

        pytest-split also asks to be last. It is, as long as it registers its hook after this one.
        """
        if self._is_split:
            self._before_split = list(items)

    def uses_straybit(self, session: pytest.Session) -> bool:
        """Return whether a test of this job, or of another job of its split, uses straybit."""
        return any(map(is_reported, [*session.items, *self._before_split]))

    def describe(self, session: pytest.Session) -> dict[str, Any]:
        """Return members of the journal's `Suite` as built-in types."""
        selected = set(session.items)
        collected = [item for item in self._collected if item in selected or is_reported(item)]
        return {
            "collected": [item.nodeid for item in collected],
            "before_split": [item.nodeid for item in self._before_split],
            "repeats": _find_repeats(self._collected),
        }


def _find_repeats(items: Iterable[pytest.Item]) -> dict[str, str]:
    """Return the id without its repetition for each test that pytest-repeat has multiplied."""
    repeats = {}
    for item in items:
        callspec = getattr(item, "callspec", None)
        if callspec is not None and _REPEAT_STEP in callspec.params:
            # It adds `3-10` as the last parameter. xdist may append a group.
            repetition = rf"{callspec.params[_REPEAT_STEP] + 1}-\d+](@[^]]*)?$"
            base, count = re.subn(rf"-{repetition}", "]", item.nodeid)
            repeats[item.nodeid] = base if count else re.sub(rf"\[{repetition}", "", item.nodeid)
    return repeats
