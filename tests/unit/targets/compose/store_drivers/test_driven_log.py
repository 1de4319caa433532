"""What the output of a node proves about its log and its full copies."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.workload.connections.store import Store
from straybit.stores.capabilities import LogDriver
from straybit.stores.catalog import driver_for, known_stores
from straybit.targets.compose.store_drivers.driven_log import DrivenLog

FACTS = {store.kind: store.full_copy for store in known_stores() if store.full_copy}
SYNCED = "MASTER <-> REPLICA sync: Finished with success"
COMPACTED = "etcdserver: compacted raft log at 95001"


def log_of(kind, *lines, without_log=(), is_temporary=True, window_end=None):
    """The node `a` has logged one line a second, and `b` only the first."""
    output = {"a": list(enumerate(lines)), "b": list(enumerate(lines[:1]))}
    services = SimpleNamespace(
        log=output.get, clock=SimpleNamespace(from_unix=float), without_log=lambda: without_log
    )
    driver = Mock(driver_for(kind), log_size=lambda: None, window_end=lambda: window_end)
    store = Store(kind, dict.fromkeys(output, ()), lambda *_: driver)
    return DrivenLog(store, FACTS[kind], services=services, is_temporary=is_temporary)


@pytest.mark.parametrize("kind", FACTS)
def test_each_store_with_these_facts_has_a_driver_for_them(kind):
    """A pattern for a dropped log also needs the one for a start."""
    assert issubclass(driver_for(kind), LogDriver)
    assert FACTS[kind].greeting or not FACTS[kind].dropped


def test_a_receipt_is_new_and_from_the_node_itself():
    """A copy that has only begun is none."""
    log = log_of("redis", "Full resync from master: 5e1f:14", f"1:S * {SYNCED}")
    assert log.find_receipt("a", since=0.5).text == SYNCED
    assert log.find_receipt("a", since=1.5) is None
    assert log.find_receipt("b", since=0) is None


@pytest.mark.parametrize(
    ("kind", "line"),
    [
        ("etcd", COMPACTED),
        ("etcd", '{"msg":"compacted Raft logs","compact-index":95001}'),
        ("consul", "agent.server.raft: compacting logs: from=1 to=95001"),
    ],
)
def test_a_compaction_counts_only_if_it_passes_the_mark(kind, line):
    """The line names how far it went."""
    assert log_of(kind, line).has_dropped("a", 95_000)
    assert not log_of(kind, line).has_dropped("a", 95_001)


def test_a_compaction_from_before_a_start_does_not_count():
    """The node's disk may have been rolled back."""
    assert not log_of("etcd", COMPACTED, "snapshot count = 100000").has_dropped("a", 1)


@pytest.mark.parametrize(
    ("line", "start"), [('"snapshot-catchup-entries":8000', 12_000), ("a later line", 15_000)]
)
def test_a_window_needs_no_line_about_a_compaction(line, start):
    """It has the default size if the output no longer shows the start of the node."""
    log = log_of("etcd", line, window_end=20_000)
    assert log.has_dropped("a", start - 1)
    assert not log.has_dropped("a", start)


def test_a_window_proves_nothing_while_the_node_postpones_its_compactions():
    """etcd does that for 30 s after it has sent a snapshot, such as that of the test before."""
    lines, ends = [], iter([20_000, 20_300, 20_400, 20_501])
    driver = Mock(driver_for("etcd"), window_end=lambda: next(ends))
    services = SimpleNamespace(log=lambda _: lines, clock=SimpleNamespace(from_unix=float))
    store = Store("etcd", {"a": ()}, lambda *_: driver)
    log = DrivenLog(store, FACTS["etcd"], services=services, is_temporary=True)

    for second, log_end in enumerate([20_200, 20_500]):
        lines.append((second, f"{second}: skip compaction since there is an inflight snapshot"))
        driver.log_end.return_value = log_end
        assert not log.has_dropped("a", 1)
    assert not log.has_dropped("a", 1)
    assert log.has_dropped("a", 1)


def test_only_the_size_of_a_window_decides_on_the_draft():
    """The interval of the snapshots does not matter then."""
    greeting = '"snapshot-count":{},"snapshot-catchup-entries":{}'
    assert log_of("etcd", greeting.format(100_000, 5000), window_end=0).why_not_drafted() == ""
    long_log = log_of("etcd", greeting.format(1000, 50_000), window_end=0)
    assert "--snapshot-catchup-entries" in long_log.why_not_drafted()


def test_a_test_is_drafted_only_for_a_short_log_with_evidence():
    """The reason says what to change."""
    assert log_of("etcd", "snapshot count = 10000").why_not_drafted() == ""
    assert "--snapshot-count" in log_of("etcd", '"snapshot-count":100000').why_not_drafted()
    assert "output of a lacks" in log_of("redis", "a warning").why_not_drafted()


def test_a_missing_log_is_an_error_before_any_filler():
    """In etcd, the peers need one, too."""
    log_of("redis", without_log=["b"]).require_possible(["a"])
    with pytest.raises(UnsupportedError, match="outrun_log needs the log of b"):
        log_of("etcd", without_log=["b"]).require_possible(["a"])


def test_a_users_own_node_must_be_able_to_repair_itself():
    """A standby of PostgreSQL is not."""
    log_of("redis", is_temporary=False).require_possible(["a"])
    with pytest.raises(UnsupportedError, match="may leave a behind for good.*`copy: false`"):
        log_of("postgres", is_temporary=False).require_possible(["a"])
