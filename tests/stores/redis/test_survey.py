"""What a real Valkey tells a survey, and how its role decides about a write."""

import pytest
import servers

from straybit.chaos.history.survey import NodeRole
from straybit.stores.driver import FollowerError
from straybit.targets.compose.evidence.driven_survey import describe_gaps

pytestmark = pytest.mark.fetched


def test_a_login_without_config_gets_a_note(driven, valkey):
    """What INFO shows still counts, and straybit's own keys do not."""
    valkey.execute_command("ACL SETUSER shop on >poppy-3Kd8 ~* +@all -config")
    store = driven(valkey.address, kind="redis", user="shop", password="poppy-3Kd8")
    store.probe.add("own", b"value")

    survey = store.survey()

    node = survey.nodes["a"]
    assert (node.settings, node.role, survey.datasets) == (
        {"appendonly": "no"},
        NodeRole.LEADER,
        (),
    )
    assert "could not read all settings of a" in "".join(describe_gaps(survey))


def test_a_writable_replica_gets_no_write(driven, valkey):
    """Its acknowledgement would count as a failover."""
    valkey.config_set("replica-read-only", "no")
    valkey.replicaof("127.0.0.1", servers.free_port())

    with pytest.raises(FollowerError):
        driven(valkey.address, kind="redis").probe.add("own", b"value")

    assert valkey.dbsize() == 0
