"""These tests run a copy of a project of their own."""

from contextlib import contextmanager

import pytest
from outside import leftovers
from user_project import project  # noqa: F401 - a fixture

from straybit.targets.compose.target import Compose, start_compose


@pytest.fixture
def copy_of(project, monkeypatch):  # noqa: F811 - the same fixture
    """A function that runs a copy during a block, in which `project.run` leads to that."""
    monkeypatch.chdir(project.folder)

    @contextmanager
    def running():
        with start_compose(Compose(project.compose_file), seed=0) as system:
            yield system.backend

    yield running
    assert not leftovers(project)
