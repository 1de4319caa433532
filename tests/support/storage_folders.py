"""Fixtures that give a storage node a folder."""

import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from straybit.backends.folders import data_folder


@pytest.fixture(scope="session")
def folders(tmp_path_factory):
    """A folder in memory if there is room, since a store syncs every write."""
    home = data_folder(tmp_path_factory.mktemp("storage"), keep=False)
    yield home
    shutil.rmtree(home)


@pytest.fixture
def folder(folders):
    """An empty folder for the data of one test."""
    with TemporaryDirectory(dir=folders) as name:
        yield Path(name)
