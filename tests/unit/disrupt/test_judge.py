"""The judge against a queue and a worker in virtual time."""

import itertools
from collections import Counter
from dataclasses import dataclass, field

import pytest

from straybit.capture.messages import CapturedMessage
from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.changes import StateChange
from straybit.disrupt.effects import EffectModel, OrderSample
from straybit.disrupt.faults import CallFault
from straybit.disrupt.judge import DisruptionJudge
from straybit.disrupt.model import AppliedFault, Move, MoveResult, PlannedFault, Turn
from straybit.disrupt.steps import BackgroundTraffic, CallKey, steps_in
from straybit.experiment.loop import settle
from straybit.experiment.model import Probe
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

TEST_S = 0.5
IDLE = BackgroundTraffic(())


def exchange(link, identity, at, *, is_answered=True):
    common = {"link": link, "wire": "http1", "connection": 0, "identity": identity, "fields": ()}
    request = CapturedMessage(direction=Direction.UP, kind="request", data=b"", at=at, **common)
    reply = CapturedMessage(
        direction=Direction.DOWN, kind="reply", data=b"", at=at, turn=1, **common
    )
    return (request, reply) if is_answered else (request,)


def messages_at(at, *, is_accepted=True):
    order = exchange("test:web", "POST /orders", at, is_answered=is_accepted)
    return order + exchange("worker:bank", "POST /charges", at + 0.1)


@dataclass
class Shop:
    """Bills a disrupted order after each of the delays in `billed_after`.

    Then the worker sleeps for `sleeps_s`, and the front door refuses orders for `refuses_s`.
    `variants` has other settings for the second fault.
    """

    billed_after: tuple = (0.0,)
    sleeps_s: float = 0.0
    refuses_s: float = 0.0
    timeout_s: float = 3.0
    bills_refused_orders: bool = False
    can_restart: bool = True
    exits: tuple = ()
    variants: dict = field(default_factory=dict)
    now: float = 100.0
    fault_at: float = -1e9
    billing_times: list = field(default_factory=list)
    ids: itertools.count = field(default_factory=itertools.count)

    def state(self):
        lines = (f"invoice|{id}|19.99" for at, id in self.billing_times if at <= self.now)
        return {"db": "\n".join(lines)}

    def run(self, probe):
        match probe.fault.move:
            case Move.LOOK:
                self.now += 0.25
                return MoveResult(at=self.now, state=self.state())
            case Move.RESTORE if self.can_restart:
                self.fault_at = -1e9
            case Move.DISRUPT if self.billing_times or self.fault_at > 0:
                vars(self).update(self.variants)
        return self.order(is_disrupted=probe.fault.move is Move.DISRUPT)

    def order(self, *, is_disrupted):
        began, before, applied = self.now, self.state(), None
        is_refused = not is_disrupted and began < self.fault_at + self.refuses_s
        times = [max(began, self.fault_at + self.sleeps_s)]
        if is_disrupted:
            self.fault_at = began
            times = [began + delay for delay in self.billed_after]
            link = "worker:bank"
            receipt = Receipt(link=link, proxy=link, direction=Direction.DOWN, message="reply")
            applied = AppliedFault(receipt=receipt, began=began, ended=began)
        if is_refused and not self.bills_refused_orders:
            times = []
        self.billing_times += [(at, next(self.ids)) for at in times]
        wait_s = 0.0 if is_refused else min([self.timeout_s, *(at - began for at in times)])
        self.now += wait_s + TEST_S
        return MoveResult(
            at=self.now,
            state=self.state(),
            state_before=before,
            began=began,
            ended=self.now,
            failure="refused" if is_refused else "timed out" if wait_s == self.timeout_s else "",
            messages=messages_at(began, is_accepted=not is_refused),
            applied=applied,
            exits=self.exits if is_disrupted else (),
        )


def judge(shop, *, budget_s=5.0, accumulates=True):
    changes = [StateChange({}, {"db": f"invoice|{id}|19.99"}) for id in (901, 907, 915)]
    usual = UsualOrder(
        calls=(steps_in(messages_at(0.0), IDLE),),
        background=IDLE,
        answers=Counter({("POST /orders", ""): 1}),
        effects=EffectModel([OrderSample(change, {}) for change in changes]),
        took_s=TEST_S,
        max_took_s=TEST_S,
        settle_s=0.5,
        accumulates=accumulates,
        is_repeatable=False,
    )
    planned = PlannedFault(CallKey("worker:bank", "POST /charges"), CallFault.REPLY_LOST)
    return settle(shop, DisruptionJudge(usual, budget_s, 3 * budget_s), Probe("", Turn(planned)))


@pytest.mark.parametrize("accumulates", [True, False])
@pytest.mark.parametrize(
    ("settings", "verdict"),
    [
        ({}, "survived"),
        ({"billed_after": (4.0,)}, "survived"),
        ({"billed_after": ()}, "lost"),
        ({"billed_after": (0.0, 0.1)}, "duplicated"),
        ({"billed_after": (0.0, 4.0)}, "duplicated"),
        ({"billed_after": (10.0,)}, "slow"),
        ({"billed_after": (10.0,), "sleeps_s": 10.0}, "slow"),
        ({"billed_after": (10.0,), "sleeps_s": 10.0, "timeout_s": 4.9}, "slow"),
        ({"refuses_s": 2.0}, "survived"),
        ({"refuses_s": 1e6}, "stuck"),
        ({"refuses_s": 2.0, "bills_refused_orders": True}, "survived"),
        ({"refuses_s": 4.0, "bills_refused_orders": True, "billed_after": ()}, "lost"),
        ({"billed_after": (), "variants": {"billed_after": (0.0,)}}, "unclear"),
    ],
    ids=str,
)
def test_verdicts(settings, verdict, accumulates):
    assert judge(Shop(**settings), accumulates=accumulates).verdict == verdict


def test_a_patient_worker_survives_with_a_larger_budget():
    result = judge(Shop(billed_after=(10.0,), sleeps_s=10.0), budget_s=15.0)
    assert result.verdict == "survived"
    assert 10.0 <= result.recovered_s <= 12.0


def test_a_service_that_exits_after_its_work_has_only_recovered_with_the_next_run():
    assert judge(Shop()).recovered_s == 0.0
    assert judge(Shop(exits=("worker",))).recovered_s == TEST_S


def test_an_outage_of_the_front_door_is_measured():
    result = judge(Shop(refuses_s=9.0))
    assert result.verdict == "slow"
    assert result.reason == "recovered after 9.0 s; the budget is 5 s"


def test_an_application_that_does_not_come_back_ends_the_run():
    assert judge(Shop(refuses_s=1e6, can_restart=False)).breakdown == "refused"


def test_a_fault_on_another_message_has_no_verdict():
    shop = Shop()
    order = shop.order

    def miss(*, is_disrupted):
        result = order(is_disrupted=is_disrupted)
        if result.applied:
            result.applied.receipt.proxy = "test:web"
        return result

    shop.order = miss
    result = judge(shop)
    assert (result.verdict, result.reason) == (None, "the fault hit another message")
