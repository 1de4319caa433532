"""Lets these tests import `pages` and `snippets`,
and the runs of pytest that other tests use.
"""

import sys
from contextlib import closing
from pathlib import Path

import pytest

HERE = Path(__file__).parent
sys.path[:0] = [str(HERE), str(HERE.parent / "plugin")]


@pytest.fixture(scope="session")
def warm_pytest():
    """Runs pytest without waiting for its imports."""
    from warm_pytest import WarmPytest

    with closing(WarmPytest()) as warm:
        yield warm
