"""What a real Valkey tells a survey, and how its role decides about a write."""

import pytest
import servers

from straybit.chaos.history.survey import NodeRole
from straybit.stores.driver import FollowerError
from straybit.targets.compose.store_drivers.driven_survey import describe_gaps

pytestmark = pytest.mark.fetched


def test_a_login_without_config_gets_a_note(driven, valkey):
    """What INFO shows still counts, and straybit's own keys do not."""
    valkey.execute_command("ACL SETUSER shop on >poppy-3Kd8 ~* +@all -config")
    store = driven(valkey.address, kind="redis", user="shop", password="poppy-3Kd8")
    store.probe.add("own", b"value")

    survey = store.survey()

    node = survey.nodes["a"]
    assert (node.settings, node.role, survey.datasets) == (
        {"appendonly": "no", "role": "primary"},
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


def test_a_watch_sees_each_type_and_spares_what_expires(driven, valkey):
    """A refusal of the server does not bring the name of a key into a report."""
    changes = [
        "SET text {}",
        "HSET hash field {}",
        "SADD set {}",
        "ZADD ranks {} member",
        "LPUSH list {}",
        "XADD stream * field {}",
        "SET session {} EX 600",
    ]
    for command in changes:
        valkey.execute_command(command.format(1))
    valkey.mset({"kept": 1, "deleted": 1})
    compare = driven(valkey.address, kind="redis").watch()
    for command in changes:
        valkey.execute_command(command.format(2))
    valkey.delete("deleted")

    change = compare()["db0"]
    assert (change.sampled, change.kept, change.changed, change.missing) == (8, 1, 6, 1)

    valkey.execute_command("ACL SETUSER shop on >poppy-3Kd8 ~straybit_* +@all")
    limited = driven(valkey.address, kind="redis", user="shop", password="poppy-3Kd8")
    assert limited.watch()()["db0"].why_unread == "a: the user may not read all keys"
