"""Tests for 0.1 that bring their own traffic, create trials themselves,
or look into the cluster.
"""

import pytest
from straybit.workload.s3_clients import Reply

from straybit.compat.own_traffic import today
from straybit.compat.traffic import Answer


def test_earlier_calls_and_fixtures_work(play):
    """One test for each way in which a test for 0.1 reached the cluster."""
    result = play(
        """
        import pytest
        from straybit import BitFlip, Trial
        from straybit.testing import Trials
        from straybit.traffic import Traffic, traffic_for

        F = FLIP

        class Mine(Traffic):
            steps = closed = 0

            def step(self):
                self.steps += 1
                self.inner.step()

            def answers(self):
                return self.inner.answers()

            def scan(self):
                return self.inner.scan()

            def close(self):
                self.closed += 1

        class TestWorkload:
            @pytest.fixture
            def straybit_workload(self):
                return Mine()

            def test_own_traffic(self, cluster, straybit_workload):
                straybit_workload.inner = traffic_for(cluster, F.link, name="mine")
                with cluster.trial(F) as trial:
                    trial.expect_detected(by="gossip-crc", within_s=5)
                assert straybit_workload.steps

        def test_a_trial_takes_the_cluster(cluster):
            with Trial(cluster, F, id="mine") as trial:
                trial.expect_detected(by="gossip-crc", within_s=5)
            assert trial.record.id == "mine"

        def test_a_trial_takes_traffic_and_a_probe(cluster):
            asked, mine = [], Mine()
            mine.inner = traffic_for(cluster, F.link, name="mine")
            with Trial(cluster, F, traffic=mine, steady=lambda cluster: asked.append(cluster) or ()) as trial:
                trial.expect_detected(by="gossip-crc", within_s=5)
            assert mine.steps and asked[0] is cluster
            with Trials(cluster, id="x")(F):
                pass

        def test_the_cluster_answers(cluster):
            control = cluster.control("gossip-1")
            assert control.exchange("gossip-2").ok
            assert control.frames().next >= len(control.frames(0).frames) > 0
            assert [*cluster.originated()] == [*cluster.originated(fresh=False)] == ["gossip-1", "gossip-2", "gossip-3"]
            assert cluster.disagreements(versions=True) == cluster.disagreements(versions=False) == ()
            assert cluster.driver.wait_until(lambda: True, 1)
            with cluster.watch_host() as watch:
                assert watch.stalled is False
        """
    )
    result.assert_outcomes(passed=4)


class Store:
    """Traffic that only has the methods of 0.1."""

    def __init__(self):
        self.told = []

    def step(self):
        self.told += [
            Answer("PUT /b/1", Reply(True), "right"),
            Answer("GET /b/1", Reply(True), "wrong"),
            Answer("GET /b/2", Reply(False, 200, noticed_by="client:checksum"), "error"),
            Answer("GET /b/3", Reply(False, 0), "error"),
        ]

    def answers(self):
        return tuple(self.told)

    def scan(self):
        return (Answer("GET /b/1", Reply(False, 404), "lost"),)


def test_earlier_answers_keep_their_meaning():
    """Each answer is returned once, and counts as wrong, noticed or lost as it did in 0.1."""
    traffic = today(Store())
    for _ in range(2):
        right, wrong, noticed, lost = traffic.step()
        assert (right.request, right.wrong, right.noticed_by, right.lost) == (
            "PUT /b/1",
            "",
            "",
            False,
        )
        assert (wrong.wrong, wrong.lost) == (
            "was answered with other bytes than were written",
            False,
        )
        assert (noticed.noticed_by, noticed.wrong, noticed.lost) == ("client:checksum", "", False)
        assert lost.lost
    assert [answer.wrong for answer in traffic.reread()] == ["was answered as if it were not there"]


@pytest.mark.parametrize("methods", [{}, {"answers": lambda _: (), "scan": lambda _: None}])
def test_traffic_needs_no_answers(methods):
    """Traffic may return no answers, like most traffic between servers."""
    traffic = today(type("Quiet", (), {"step": lambda _: None, **methods})())
    assert ([*traffic.step()], [*traffic.reread()]) == ([], [])


def test_todays_traffic_is_left_alone():
    """Traffic that already has `reread` is used as it is, without an adapter."""
    own = type("Own", (), {"step": lambda _: (), "reread": lambda _: ()})()
    assert today(own) is own
    assert today(None) is None
