"""A cause is named only if the survey or the leaders show it."""

import pytest

from straybit.causes.changes import StoreFlag
from straybit.causes.wording import NOT_TRIED, describe_advice
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.leaders import Handover, find_handovers
from straybit.chaos.history.operations import Operation, Put, StoreLayout
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import NodeSurvey, StoreSurvey
from straybit.chaos.workload.values import make_key
from straybit.stores.catalog import facts_for
from straybit.targets.compose.evidence.causes import StoreCase
from straybit.targets.compose.store_drivers.driven_survey import with_files

SAFE = {"fsync": "on", "synchronous_commit": "on"}
SILENT = NodeSurvey(unseen={"settings": "denied"})


def node(settings=SAFE, **changes):
    return NodeSurvey(version="18.6", settings=settings | changes)


def explain(*nodes, kind="postgres", fault="PowerLoss", risk=Risk.LOST_WRITES, **evidence):
    by_name = dict(zip("ab", nodes, strict=False))
    survey = StoreSurvey(name="db", nodes=by_name, described=evidence.pop("described", {}))
    case = StoreCase(store=facts_for(kind), faults=[fault], survey=survey, **evidence)
    return "\n".join(describe_advice(case.explain([risk])))


def test_a_cause_has_its_value_and_its_node():
    """A setting that is safe gets no advice, even if another node is silent."""
    text = explain(SILENT, node(fsync="off"))
    assert text.startswith("Likely cause: `fsync` is off on b: ")
    assert "synchronous_commit" not in text


def test_each_unsafe_setting_is_named():
    """Correcting only one would not help."""
    assert explain(node(fsync="off", synchronous_commit="off")).count("Likely cause") == 2


def test_an_unread_setting_is_only_possible():
    """The node that has not answered may have it."""
    text = explain(node(), SILENT)
    assert text.startswith("Possible cause")
    assert "could not read `fsync`" in text


def test_safe_settings_point_to_a_bug():
    """A failover is the more likely cause, if there was one."""
    text = explain(node(), node(), handovers=[])
    assert "`fsync` is on for a, b" in text
    assert "bug in PostgreSQL 18.6" in text
    assert "To prevent" not in text
    text = explain(node(), node(), handovers=[Handover("a", "b", None)])
    assert "The lead moved from a to b" in text
    assert "bug" not in text


def test_only_the_documented_harm_is_called_documented():
    """A page on lost writes excuses no crash."""
    text = explain(node(synchronous_commit="off"), risk=Risk.CRASH)
    assert text.startswith('Cause of "crash": unknown')


def test_two_settings_must_be_unsafe_on_one_node():
    """Without a binary log, `sync_binlog` does not matter."""
    source = {"innodb_flush_log_at_trx_commit": "1", "log_bin": "ON", "sync_binlog": "1"}
    replica = node(source, log_bin="OFF", sync_binlog="0")
    assert "unknown" in explain(node(source), replica, kind="mysql")
    assert "`sync_binlog` is 10 on a:" in explain(node(source, sync_binlog="10"), kind="mysql")


@pytest.mark.parametrize(
    ("handovers", "wait", "cause", "remedy"),
    [
        ([], "0", "slow sync", "--appendfsync always"),
        ([Handover("a", "b", 3)], "0", "a and b both acknowledged", "WAIT 1"),
        ([Handover("a", "b", 3)], "1", "a and b both acknowledged", "No setting is known"),
    ],
)
def test_the_leaders_decide_between_the_disk_and_the_failover(handovers, wait, cause, remedy):
    """A client that waits already is not told to."""
    redis = node({"appendonly": "yes", "appendfsync": "everysec"})
    evidence = {"handovers": handovers, "described": {"wait_for_replicas": wait}}
    text = explain(redis, kind="redis", fault="Kill", **evidence)
    assert text.count("Likely cause") == 1
    assert cause in text.splitlines()[0]
    assert remedy in text.replace(f"{NOT_TRIED}\n", "").splitlines()[-2]
    assert "add `cache: true` to stores.db" in text.splitlines()[-1]


def test_a_flag_comes_with_the_step_that_keeps_the_keys():
    """Redis starts empty if it gets the flag first."""
    survey = StoreSurvey(name="db", nodes={"a": node({"appendonly": "no"})})
    case = StoreCase(store=facts_for("redis"), faults=["Kill"], services=["a"], survey=survey)
    (cause,) = case.explain([Risk.LOST_WRITES])
    programs = ("redis-server", "valkey-server")
    assert cause.remedy.changes == (StoreFlag("a", ("--appendonly", "yes"), programs),)
    (step,) = cause.remedy.steps
    assert (step.service, step.command) == ("a", "CONFIG SET appendonly yes")
    assert cause.remedy.text.startswith("run `CONFIG SET appendonly yes` on each running server")
    assert "Only then start each with `--appendonly yes`" in cause.remedy.text


def handovers_in(writers, *, is_sharded=False, only_leaders_write=True):
    """Each letter is the node that acknowledges a write, four times a second."""
    log = [
        Operation(
            node=name,
            request=Put(make_key(0, at), "v"),
            began=at / 4,
            ended=at / 4,
            invoked=at,
            completed=at,
        )
        for at, name in enumerate(writers, 1)
    ]
    layout = StoreLayout(writers=tuple("abc"), holders={"a": ("a", "b"), "c": ("c",)})
    nodes = {"a": NodeSurvey(is_sharded=is_sharded)}
    survey = StoreSurvey(name="", nodes=nodes, only_leaders_write=only_leaders_write)
    return find_handovers(TrialHistory(budgets={}, workloads=[layout], log=log), survey)


def test_two_leaders_must_write_to_one_shard_at_once():
    """A lead that moves and returns is no such case, nor is a store with several writers."""
    assert handovers_in("aaaa") == []
    assert handovers_in("aabbbbbbaa") == [Handover("a", "b", None)]
    assert handovers_in("ababab") == [Handover("a", "b", 0.75)]
    assert handovers_in("acacac", is_sharded=True) == []
    assert handovers_in("ababab", only_leaders_write=False) is None


@pytest.mark.parametrize(
    ("files", "value"),
    [
        ([], "2m"),
        (["# sync_interval: always"], "2m"),
        (["jetstream {\n  sync_interval: always,\n}"], "always"),
        (["include more.conf"], None),
        (["jetstream {sync_interval: $SYNC}"], None),
        ([""], None),
    ],
)
def test_a_default_counts_only_if_the_whole_file_is_known(files, value):
    """NATS tells this setting to no ordinary user."""
    answer = with_files(NodeSurvey(), facts_for("nats"), files)
    assert answer.settings.get("sync_interval") == value
    assert bool(answer.unseen) == (value is None)
