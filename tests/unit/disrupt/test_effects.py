"""How often an order has happened, judged by the lines of a state."""

import itertools
import random
import uuid

import pytest

from straybit.disrupt.changes import StateChange
from straybit.disrupt.effects import EffectModel, Extent, OrderSample
from straybit.disrupt.orders import Promise
from straybit.disrupt.recovery import RecoveryBounds
from straybit.disrupt.verdicts import OrderFacts, rule_on


class Books:
    """A state that grows. Each method is one write of an order."""

    def __init__(self):
        self.random = random.Random(0)
        self.serials = itertools.count(1)
        self.rows, self.counters = [], {}

    def state(self):
        counters = (f"{name}{value}" for name, value in self.counters.items())
        return {"db": "\n".join([*self.rows, *counters])}

    def invoice(self, price="19.99", status="paid"):
        token = uuid.UUID(int=self.random.getrandbits(128))
        name = " ".join(self.random.choices(["Ann", "Bo", "Cy", "Di", "Ed", "Flo"], k=2))
        second = self.random.randrange(10, 60)
        self.rows.append(
            f"invoice|{next(self.serials)}|{token}|{name}|{price}|{status}|2026-01-01 10:00:{second}"
        )

    def add(self, name, amount):
        self.counters[name] = self.counters.get(name, 0) + amount


def effect_of(usual, disrupted, sent=lambda: {"price": "19.99"}, later_orders=0):
    """Learn what `usual` does, and return the effect of `disrupted`."""
    books, samples = Books(), []
    usual(books, sent())
    for _ in range(3):
        before, data = books.state(), sent()
        usual(books, data)
        samples.append(OrderSample(StateChange(before, books.state()), data))
    before, data = books.state(), sent()
    disrupted(books, data)
    others = [sent() for _ in range(later_orders)]
    for other in others:
        usual(books, other)
    return EffectModel(samples).compare(StateChange(before, books.state()), data, others)


def bill(books, _):
    books.invoice()


def transfer(books, _):
    books.add("account|1|", -1999)
    books.add("account|2|", 1999)


def count_and_list(books, _):
    books.add("", 1999)
    books.rows.append(str(books.random.randrange(10**8, 10**9)))


def repeated(order, count):
    return lambda books, data: [order(books, data) for _ in range(count)]


@pytest.mark.parametrize("later_orders", [0, 2])
@pytest.mark.parametrize("order", [bill, transfer, count_and_list])
@pytest.mark.parametrize(
    ("count", "extent"), [(0, Extent.NOTHING), (1, Extent.ONCE), (2, Extent.TWICE)]
)
def test_orders_are_counted_in_rows_and_in_sums(order, count, extent, later_orders):
    assert effect_of(order, repeated(order, count), later_orders=later_orders).extent is extent


def test_half_of_a_transfer_is_a_part():
    effect = effect_of(transfer, lambda books, _: books.add("account|1|", -1999))
    assert effect.extent is Extent.PART
    assert "a change of 0 instead of 1999" in str(effect)


def test_a_doubled_counter_is_found_beside_a_list_of_numbers():
    def order(books, data):
        count_and_list(books, data)
        books.add("", 1999)

    assert effect_of(count_and_list, order).extent is Extent.TWICE


@pytest.mark.parametrize(("count", "extent"), [(1, Extent.ONCE), (2, Extent.TWICE)])
def test_a_sum_of_generated_amounts_is_compared_with_what_the_test_sent(count, extent):
    prices = (f"{price}.25" for price in itertools.count(11, 7))

    def order(books, data):
        books.add("revenue in cents ", round(float(data["price"]) * 100))

    effect = effect_of(order, repeated(order, count), lambda: {"price": next(prices)}, 1)
    assert effect.extent is extent


def test_another_amount_is_wrong():
    assert effect_of(bill, lambda books, _: books.invoice("15.00")).extent is Extent.WRONG


def test_a_row_with_another_status_is_quoted():
    effect = effect_of(bill, lambda books, _: books.invoice(status="failed"))
    assert effect.extent is Extent.NOTHING
    assert effect.strays[0].startswith('db gained "invoice|5|')
    assert effect.strays[0] in str(effect)


@pytest.mark.parametrize(
    ("status", "verdict"),
    [("pending", "lost"), ("failed", "unclear"), ("pending|error", "unclear"), ("E", "unclear")],
)
def test_an_accepted_order_that_stays_pending_is_lost(status, verdict):
    """Any other status may be a failure that the application has recorded."""
    effect = effect_of(bill, lambda books, _: books.invoice(status=status))
    recovery = RecoveryBounds(at_least_s=0.0, at_most_s=0.0)
    facts = OrderFacts(has_passed=False, promise=Promise.ALL, effect=effect, recovery=recovery)
    assert rule_on(facts, budget_s=5)[0] == verdict


@pytest.mark.parametrize(
    ("line", "extent"),
    [("payment_attempts|19.99", Extent.ONCE), ("calls|bank", Extent.DOUBTFUL)],
    ids=["named as a log", "without the order's data"],
)
def test_a_table_of_attempts_is_no_duplicate(line, extent):
    def order(books, _, attempts=1):
        books.invoice()
        books.rows += [line] * attempts

    assert effect_of(order, lambda books, data: order(books, data, 2)).extent is extent


def test_a_sum_that_cannot_be_predicted_is_named():
    books, samples = Books(), []
    for points in (5, 170, 31, 90):
        before = books.state()
        books.invoice()
        books.add("points ", points)
        samples.append(OrderSample(StateChange(before, books.state()), {}))
    assert EffectModel(samples[1:]).uncompared == ['"points 296" in db']


def test_lines_that_are_taken_for_a_log_are_named():
    change = StateChange({}, {"db": "invoice|19.99\npayment_log|19.99"})
    assert EffectModel([OrderSample(change, {})]).logs == ['"payment_log|19.99" in db']


def test_an_id_that_equals_another_one_by_chance_is_not_compared():
    """A bill's id keeps step with that of its payer, until an order fails between the two."""
    payers = itertools.count(1)

    def add_bill(books, data):
        books.rows.append(f"bill|{next(books.serials)}|{data['payer']}|19.99")

    def after_a_failed_order(books, data):
        next(books.serials)
        add_bill(books, data)

    def sent():
        return {"payer": str(next(payers)), "price": "19.99"}

    assert effect_of(add_bill, after_a_failed_order, sent).extent is Extent.ONCE
