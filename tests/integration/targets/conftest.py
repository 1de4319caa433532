"""Targets and wires of these tests are imported by name, as a user's are."""

import sys
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from straybit.backends.processes.fork_server import LazyForkServer
from straybit.targets import start

sys.path.insert(0, str(Path(__file__).parent))


@pytest.fixture(scope="session")
def forks():
    """One fork server for all these tests,
    since it takes longer to start than most of them take.
    """
    with closing(LazyForkServer(start.PROGRAMS)) as forks:
        yield forks


@pytest.fixture
def start_target(forks):
    """Start a target with the shared fork server."""
    return partial(start.start_target, fork_server=forks.get())
