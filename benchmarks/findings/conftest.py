"""Repeat findings in other people's stores: `make findings`.

A failure means that a result did not show this time, and need not be a defect of straybit.
"""

import pytest
from user_project import project  # noqa: F401 - a fixture

from straybit.backends.containers.engine import find_engine


@pytest.fixture(scope="session")
def docker_engine():
    """Fail at once if there is no engine."""
    find_engine().close()
