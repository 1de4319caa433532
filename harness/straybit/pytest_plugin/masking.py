"""Mask the known secrets in what pytest reports of a test with a cluster.

The terminal, JUnit and other plugins all read the same report. In xdist, only the worker that
ran the test knows the secrets.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import Any

import pytest

from straybit.pytest_plugin.reports import REPEAT, is_reported

_TEXTS = ("longrepr", "sections", "wasxfail", "user_properties", REPEAT)
"""The members of a report that have a traceback, captured output, a reason or a command."""
_STRUCTURE = ("type", "style")
"""The members of a traceback whose words pytest must read back, such as `short`."""


@pytest.hookimpl(wrapper=True, tryfirst=True)  # after everything has been added
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Mask known secrets in pytest's report of a test, and keep its traceback's structure."""
    report = yield
    if not is_reported(item):
        return report
    from straybit.quoting import gate  # noqa: PLC0415 - only for tests that use straybit

    config = item.config
    data = config.hook.pytest_report_to_serializable(config=config, report=report)
    masked = {name: _mask_texts(data[name], gate.mask_known) for name in _TEXTS if name in data}
    if changed := {name: value for name, value in masked.items() if value != data[name]}:
        safe = config.hook.pytest_report_from_serializable(config=config, data=data | changed)
        for name in changed:
            setattr(report, name, getattr(safe, name))
    return report


def _mask_texts(value: Any, mask: Callable[[str], str]) -> Any:  # noqa: ANN401 - built-in types
    if isinstance(value, str):
        return mask(value)
    if isinstance(value, list | tuple):
        return type(value)(_mask_texts(item, mask) for item in value)
    if isinstance(value, dict):
        texts = {key: item for key, item in value.items() if key not in _STRUCTURE}
        return value | {key: _mask_texts(item, mask) for key, item in texts.items()}
    return value
