"""A real server tells a loss from the work of an application."""

import pytest

pytestmark = pytest.mark.fetched

KEYS = {f"order:{number}": number for number in range(6000)}


def test_what_the_application_removes_is_explained(driven, valkey):
    """A consumer may even take the only key of a database."""
    valkey.mset(KEYS)
    valkey.rpush("jobs", 1)
    valkey.move("jobs", 1)
    judge = driven(valkey.address, kind="redis").begin_trial()
    valkey.unlink(*list(KEYS)[:500])
    valkey.set("order:5000", "paid")
    valkey.select(1)
    valkey.lpop("jobs")
    assert judge() == {}


def test_one_lost_key_of_many_is_found(driven, valkey):
    """No command has removed it since the server's start. Another key takes its place."""
    valkey.mset(KEYS)
    judge = driven(valkey.address, kind="redis").begin_trial()
    valkey.rename("order:5999", "other")
    valkey.config_resetstat()
    assert judge() == {"db0": "has lost 1 of the 6,000 keys compared, which nothing explains"}


def test_a_flush_at_a_start_is_not_excused_by_other_deletions(driven, valkey):
    """The application writes one key again."""
    valkey.mset({"a": 1, "b": 2, "c": 3})
    judge = driven(valkey.address, kind="redis").begin_trial()
    valkey.flushdb()
    valkey.delete("lock")
    valkey.set("a", 1)
    assert judge() == {"db0": "has lost 2 of the 3 keys compared, which nothing explains"}


def test_a_value_that_is_too_long_counts_as_sampled(driven, valkey):
    """Only its length and its beginning are compared."""
    valkey.rpush("jobs", *range(2000))
    assert driven(valkey.address, kind="redis").watch()()["db0"].is_sample


def test_a_store_with_jobs_is_no_cache(driven, valkey):
    """A list shows that, and so does a client that has taken from one."""
    probe = driven(valkey.address, kind="redis").probe
    probe.put("own", b"value")
    valkey.set("page", 1)
    probe.require_no_jobs()
    valkey.rpush("jobs", 1)
    valkey.move("jobs", 1)
    with pytest.raises(OSError, match="queue"):
        probe.require_no_jobs()

    probe.remove_users_data()
    probe.require_no_jobs()
    assert (valkey.dbsize(), probe.get("own")) == (1, b"value")
    valkey.rpop("jobs")
    with pytest.raises(OSError, match="queue"):
        probe.require_no_jobs()
