"""With two stores, a failure names the one that failed, whichever the fault has hit."""

import pytest

from straybit import Kill, TrialFailed
from straybit.causes.wording import describe_advice
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.trial.acceptance import history_behind, risks_behind
from straybit.report.console.accounts import account_for_trial
from straybit.report.console.failure import describe_finding, explain_error
from straybit.report.console.table import row_of
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.story import ReportedTest
from straybit.targets.compose.evidence.remedies import explain_history

from . import test_two_stores
from .test_two_stores import GROUPS, describe

cluster = test_two_stores.cluster
nodes = test_two_stores.nodes

ETCD = ["etcd --name a"]
POSTGRES = ["postgres -D /data"]
PROCESSES = dict.fromkeys(GROUPS["etcd"], ETCD) | dict.fromkeys(GROUPS["postgres"], POSTGRES)


class Failure:
    """What a user reads about a trial that kills `victim`, and calls `harm` meanwhile."""

    def __init__(self, cluster, victim, harm, *, available_within_s=None):
        trial = cluster.trial(Kill(victim))

        def play():
            with trial:
                trial.watch(1)
                harm()
                if available_within_s:
                    trial.expect_available(within_s=available_within_s)

        with pytest.raises(TrialFailed) as raised:
            play()
        self.error = raised.value
        self.headline, *self.details = explain_error(self.error).splitlines()
        data = (record_data(trial.history, zero=0),)
        accounts = (account_for_trial(trial.record, trial.history, None),)
        self.row = row_of(ReportedTest(test="a", accounts=accounts, data=data), "failed")
        self.totals = str(DataAmounts.of(data))

    def advice(self, processes=PROCESSES):
        history, risks = history_behind(self.error), risks_behind(self.error)
        advice = explain_history(history, risks, processes=processes, groups=GROUPS)
        return "\n".join(describe_advice(advice))


@pytest.fixture
def fail(cluster, nodes):
    with describe(cluster, nodes):
        yield lambda *arguments, **options: Failure(cluster, *arguments, **options)


def lose_a_write(nodes, *stores):
    def lose():
        for store in stores:
            follower, leader = (nodes[name].data for name in GROUPS[store])
            del leader[follower.popitem()[0]]

    return lose


def refuse_writes(node):
    return lambda: setattr(node, "is_read_only", True)


def test_a_loss_names_its_store(fail, nodes):
    """The fault has hit the other one."""
    failure = fail("gossip-1", lose_a_write(nodes, "postgres"))
    assert failure.headline.endswith("writes that postgres had acknowledged were missing.")
    assert failure.details[0].startswith("postgres: 1 of ")
    assert failure.row.data == "1 lost in postgres"
    assert failure.totals.endswith("1 lost; the harm was in postgres")
    assert "may be a bug in PostgreSQL" in failure.advice()
    assert "etcd" not in failure.advice()


def test_a_store_that_does_not_recover_is_named(fail, nodes):
    """The store that the fault has hit is back, and gets no blame."""
    failure = fail("gossip-1", refuse_writes(nodes["gossip-4"]))
    assert failure.headline.endswith("postgres did not fully recover.")
    assert "postgres: no write is acknowledged" in failure.details[0]
    assert failure.row.recovery == "incomplete in postgres"
    assert "may be a bug in PostgreSQL" in failure.advice()
    assert "etcd" not in failure.advice()


def test_a_missing_failover_names_its_store(fail, cluster):
    """The other store has taken writes all the time."""
    cluster.system.trials.unnamed = {}  # as in a test, so that the trial runs to its end
    failure = fail("gossip-4", tuple, available_within_s=1)
    assert failure.headline.endswith("no other node in postgres took over the writes in time.")
    assert failure.row.recovery.endswith("no failover in postgres")


def test_each_harm_has_its_own_store(fail, nodes):
    """One loses a write, and the other takes none any more."""
    harms = lose_a_write(nodes, "postgres"), refuse_writes(nodes["gossip-2"])
    failure = fail("gossip-3", lambda: [harm() for harm in harms])
    assert "postgres had acknowledged were missing and etcd did not fully" in failure.headline
    assert "Possible cause in postgres: a commit returns" in failure.advice()
    assert 'Cause of "no recovery" in etcd: unknown' in failure.advice()


def test_both_stores_get_advice_for_the_same_harm(fail, nodes):
    """Only the store that was killed has a known cause."""
    failure = fail("gossip-3", lose_a_write(nodes, "etcd", "postgres"))
    assert failure.row.data == "2 lost in etcd and postgres"
    assert "Possible cause in postgres" in failure.advice()
    assert 'Cause of "lost writes" in etcd: unknown' in failure.advice()


def test_a_kill_in_one_store_does_not_explain_a_loss_in_its_twin(fail, nodes):
    """Both run the same software."""
    failure = fail("gossip-1", lose_a_write(nodes, "postgres"))
    advice = failure.advice(dict.fromkeys(PROCESSES, POSTGRES))
    assert advice.startswith('Cause of "lost writes" in postgres: unknown')


def test_a_known_store_gets_no_blame_for_an_unknown_one(fail, nodes):
    """It was only the one that the fault has hit."""
    failure = fail("gossip-3", lose_a_write(nodes, "etcd"))
    assert failure.advice(dict.fromkeys(GROUPS["postgres"], POSTGRES)) == ""


def test_a_lost_write_of_the_workload_is_no_loss_of_own_data(fail, nodes):
    """The short answer ranks it by that."""
    finding = describe_finding(fail(GROUPS["etcd"][0], lose_a_write(nodes, "postgres")).error)
    assert "lost writes" in finding.workload_risks
