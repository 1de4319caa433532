"""`straybit disrupt` on examples/shop, with its defect and with the switch that fixes it."""

from pathlib import Path

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

SHOP = Path(__file__).parents[3] / "examples" / "shop"


def test_a_lost_reply_loses_an_order(start_application):
    """The order that BRPOP removed is reported as lost, and the shop works afterwards."""
    shop = start_application(SHOP, ACK="no")
    before = shop.containers()

    # A larger budget would only prolong the wait: lost data outweighs a slow recovery.
    answer = shop.disrupt("--only", "BRPOP reply lost")

    (finding,) = answer.findings
    assert (finding["caller"], finding["callee"]) == ("worker", "queue")
    assert (finding["fault"], finding["verdict"]) == ("reply lost", "lost")
    assert shop.containers() == before
    assert shop.takes_orders()


def test_acknowledged_orders_survive_lost_replies(start_application):
    """With ACK=yes, an order is billed once if the worker misses it, or misses the insert's reply."""
    shop = start_application(SHOP, ACK="yes")

    only = ["--only", "BLMOVE reply lost", "--only", "INSERT reply lost"]
    answer = shop.disrupt(*only, "--budget", "30s")

    assert [disruption["verdict"] for disruption in answer.disruptions] == ["survived"] * 2
    assert shop.takes_orders()


@pytest.mark.proof
@pytest.mark.timeout(1800)
def test_the_fixed_shop_has_no_finding(start_application):
    """With ACK=yes, no fault on any message gives a finding."""
    shop = start_application(SHOP, ACK="yes")

    answer = shop.disrupt("--budget", "15s", "--time", "25m")

    assert answer.findings == []
    assert "survived" in answer.verdicts
