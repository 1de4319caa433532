"""The marker `with_writes`, for the tests that only make sense with writes through an application.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

import pytest

from straybit.apps.scan.pytest.options import setting
from straybit.pytest_plugin.suite_target import locate_target

MARKER = "with_writes"
_FIXTURE = "straybit_clients"


def pytest_configure(config: pytest.Config) -> None:
    """Register the pytest marker `with_writes`, for tests that write through the application."""
    purpose = "run this test only if the description has `write`, or there are straybit_clients"
    config.addinivalue_line("markers", f"{MARKER}: {purpose}")


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(
    collector: pytest.Module | pytest.Class,
) -> Generator[None, object, object]:
    """Leave out the tests marked `with_writes` if straybit cannot write through the application.

    They are not collected, so they don't count as skipped. Each run lists such writes as not
    tested.
    """
    made = yield
    items = made if isinstance(made, list) else ()
    if any(item.get_closest_marker(MARKER) for item in items) and not _has_writes(collector):
        return [item for item in items if not item.get_closest_marker(MARKER)]
    return made


def _has_writes(collector: pytest.Module | pytest.Class) -> bool:
    from straybit.targets.compose.description.copy_key import may_have_writes  # noqa: PLC0415 - only for such a test

    config = collector.config
    own = config.pluginmanager.get_plugin("straybit")
    owners = [collector.obj, collector.module, *config.pluginmanager.get_plugins()]
    if any(hasattr(owner, _FIXTURE) for owner in owners if owner is not own):
        return True
    name = setting(config, "target")
    is_file = name.lower().endswith((".yaml", ".yml"))
    return not is_file or may_have_writes(Path(locate_target(config, name)))
