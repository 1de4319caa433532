"""The advice for nodes that have no traffic apart from a rare heartbeat."""

from contextlib import closing
from pathlib import Path

import pytest

from straybit import BitFlip, InvalidTrial
from straybit.targets.reference.clusters import Clusters

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def straybit_systems(docker_engine):
    """Stop the containers after this module, and not only at the end of the session."""
    with closing(Clusters()) as systems:
        yield systems


@pytest.fixture
def straybit_target():
    return Path(__file__).with_name("heartbeats.yaml")


def test_a_flip_on_the_wrong_link_is_told_where_the_heartbeat_goes(cluster, monkeypatch):
    """The baseline runs alone are too short to see it."""
    monkeypatch.setattr(cluster, "sent_within_s", 0.5)
    with pytest.raises(InvalidTrial) as raised, cluster.trial(BitFlip("b:a", value="19.99")):
        pass
    assert '  BitFlip("peers:peers", value="19.99")' in str(raised.value).splitlines()
