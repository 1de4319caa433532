"""A lost message fails this test, without an assertion."""

from straybit import Kill


def test_a_kill_loses_no_message(cluster):
    with cluster.trial(Kill("broker")) as trial:
        trial.watch(1)
    trial.expect_recovered()
    trial.expect_no_duplicates()
    trial.expect_in_order()
