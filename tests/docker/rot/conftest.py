"""What the tests of bit rot share. By default, `cluster` is the pair of nodes in planted/."""

from contextlib import closing
from pathlib import Path

import pytest

from straybit import Compose
from straybit.targets.reference.clusters import Clusters


@pytest.fixture(scope="module")
def straybit_systems(docker_engine):
    """Stop the containers after each module, so that other tests do not find them."""
    with closing(Clusters()) as systems:
        yield systems


@pytest.fixture
def straybit_target():
    return Compose(Path(__file__).with_name("planted") / "compose.yaml")


@pytest.fixture
def straybit_budgets():
    return {"detected": 1.0, "recovered": 6.0}
