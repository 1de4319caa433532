"""Five tests on the shop. Run `pytest` in this folder; pytest.ini names the compose file."""

from order import billed, place

from straybit import BitFlip, Kill, Pause, Restart, Toxic

DAMAGED_PRICE = BitFlip("web:queue", value="19.99")


def test_a_damaged_price_is_noticed(cluster):
    """The worker compares the checksum."""
    with cluster.trial(DAMAGED_PRICE) as trial:
        trial.expect_detected(within_s=2)
    trial.expect_outcome("DETECTED")
    trial.expect_recovered(within_s=10)


def test_a_slow_database_does_no_harm(cluster):
    """The invoice only comes later."""
    with cluster.trial(Toxic("latency", "worker:db", latency=100)) as trial:
        trial.expect_outcome("MASKED")


def test_a_bad_load_balancer_shows_a_wrong_price(cluster):
    """A hole: nothing protects the bytes between the shop and its customer."""
    with cluster.trial(
        Toxic("setbyte", "test:web", direction="down", text="19.99", byte=0, value=ord("7"))
    ) as trial:
        trial.expect_outcome("SILENT")
    assert "79.99" in trial.record.why


def test_an_order_that_waited_for_a_killed_worker_is_checked(cluster):
    """The checksum stays with the order in the queue."""
    with cluster.trial(DAMAGED_PRICE) as trial:
        with cluster.fault(Kill("worker")):
            place()
        trial.expect_detected(by="worker", within_s=10)


def test_an_order_outlasts_a_paused_worker_and_a_restart(cluster):
    """The order waits in the queue, and its invoice in the database.

    This is no trial, whose `reset` would delete the invoice. Only the assertion judges it.
    """
    with cluster.fault(Pause("worker")):
        order = place()
    with cluster.fault(Restart("web")):
        assert billed(order) == 19.99
