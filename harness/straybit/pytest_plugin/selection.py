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
    """A pytest plugin that records which tests were collected before any was deselected.

    It also records those that were left just before pytest-split chose its share.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._collected: list[pytest.Item] = []
        self._before_split: list[pytest.Item] = []
        self._is_split = bool(config.getoption("splits", None))

    @pytest.hookimpl(wrapper=True, tryfirst=True, specname="pytest_collection_modifyitems")
    def pytest_note_collected(self, items: list[pytest.Item]) -> Generator[None, object, object]:
        """Remember all collected tests, before `-k`, `-m` or any plugin deselects some."""
        self._collected = list(items)
        return (yield)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        """Remember the tests that remain after `-k`, `-m` and other plugins have deselected some.

        pytest-split also asks to be last. It is, as long as it registers its hook after this one.
        """
        if self._is_split:
            self._before_split = list(items)

    def uses_straybit(self, session: pytest.Session) -> bool:
        """Return whether any test that this pytest run has selected uses straybit.

        The tests that pytest-split has given to other CI jobs count, too.
        """
        return any(map(is_reported, [*session.items, *self._before_split]))

    def describe(self, session: pytest.Session) -> dict[str, Any]:
        """Return the ids of the tests that pytest has collected, to save with the run's results.

        They include the tests before pytest-split took its share, and pytest-repeat's repetitions.
        The dictionary has fields of `Suite`, as built-in types.
        """
        selected = set(session.items)
        collected = [item for item in self._collected if item in selected or is_reported(item)]
        return {
            "collected": [item.nodeid for item in collected],
            "before_split": [item.nodeid for item in self._before_split],
            "repeats": _find_repeats(self._collected),
        }


def _find_repeats(items: Iterable[pytest.Item]) -> dict[str, str]:
    """Map the id of each repetition that pytest-repeat has made to the id of the original test."""
    repeats = {}
    for item in items:
        callspec = getattr(item, "callspec", None)
        if callspec is not None and _REPEAT_STEP in callspec.params:
            # It adds `3-10` as the last parameter. xdist may append a group.
            repetition = rf"{callspec.params[_REPEAT_STEP] + 1}-\d+](@[^]]*)?$"
            base, count = re.subn(rf"-{repetition}", "]", item.nodeid)
            repeats[item.nodeid] = base if count else re.sub(rf"\[{repetition}", "", item.nodeid)
    return repeats
