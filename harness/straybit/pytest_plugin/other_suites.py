"""Skip collecting drafted tests in a run that is not meant for them, such as a plain `pytest`.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import os
import shlex
from pathlib import Path

import pytest

from straybit.pytest_plugin.suite_target import is_other_suite

_LEFT_OUT: pytest.StashKey[set[Path]] = pytest.StashKey()


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Keep pytest from collecting tests that `straybit init` drafted for another application.

    That is any application but the one that this run is configured to test. pytest does not call
    this hook for a folder that the user has named.
    """
    if not is_other_suite(config, collection_path):
        return None
    config.stash.setdefault(_LEFT_OUT, set()).add(collection_path)
    return True


def pytest_report_collectionfinish(config: pytest.Config) -> list[str]:
    """Tell the user how to run each suite from `straybit init` that pytest has not collected."""
    paths: set[Path] = config.stash.get(_LEFT_OUT, set())
    start = config.invocation_params.dir
    folders = sorted(shlex.quote(os.path.relpath(path, start)) for path in paths)
    return [f"straybit: {one} is left out; run it with `straybit test {one}`" for one in folders]
