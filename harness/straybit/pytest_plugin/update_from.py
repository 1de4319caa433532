"""With `--straybit-update-from`, run only the tests that rehearse an update.

Every copy then begins with the earlier revision, so any other test would pass or fail for that.
Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import pytest

from straybit.apps.scan.pytest.options import setting
from straybit.pytest_plugin.reports import CLUSTER_FIXTURE

_REHEARSAL = "rehearse_update"


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """With `--straybit-update-from`, keep only the cluster tests that upgrade the application.

    Tests without a cluster are kept, too. Raises UsageError if no test rehearses an upgrade.
    """
    if not setting(config, "update-from"):
        return
    from straybit.pytest_plugin.fault_names import uses_name  # noqa: PLC0415 - only with this option

    with_cluster = [item for item in items if CLUSTER_FIXTURE in getattr(item, "fixturenames", ())]
    others = [item for item in with_cluster if not uses_name(item, _REHEARSAL)]
    if len(others) == len(with_cluster):
        raise pytest.UsageError(
            f"--straybit-update-from needs a test that calls cluster.{_REHEARSAL}(). "
            "`straybit init` drafts one."
        )
    config.hook.pytest_deselected(items=others)
    items[:] = [item for item in items if item not in others]
