"""The search for an order of one key's operations, and the sentences for its violations."""

from collections import Counter

import pytest

from straybit.chaos.checkers.keys import linearizability
from straybit.chaos.checkers.keys.promises import check_linearizability
from straybit.chaos.history.operations import Delete, Get, Put, PutIf, Status

from ....support.key_histories import history_of, in_order, is_legal, random_operations


def has_order(operations, value=None):
    """Try every order."""
    due = [one.completed for one in operations if one.status in (Status.OK, Status.UNMET)]
    for one in operations if due else ():
        request = one.request
        is_allowed = getattr(request, "expected", value) == value
        if isinstance(request, Get):
            fits, after = one.is_ok and one.result == value, value
        elif one.status is Status.UNMET:
            fits, after = not is_allowed, value
        else:
            fits = is_allowed and one.status is not Status.REFUSED
            after = getattr(request, "value", None)
        rest = [other for other in operations if other is not one]
        if fits and one.invoked < min(due) and has_order(rest, after):
            return True
    return not due


def test_the_verdict_is_that_of_trying_every_order():
    """Many of the histories are illegal."""
    verdicts = Counter()
    for seed in range(2000):
        operations = random_operations(seed, at_most=10)
        verdicts[verdict := has_order(operations)] += 1
        assert is_legal(operations) is verdict, f"seed {seed}"
    assert verdicts[False] > 150


def write(request, began, ended, status=Status.OK):
    return request, began, ended, status, None


def read(value, began, ended):
    return Get("k"), began, ended, Status.OK, value


V1 = write(Put("k", "v1"), 1, 2)
NOISE = [write(Put("k", "v0"), 0.1, 0.2), read("v0", 0.3, 0.4), write(Delete("k"), 0.5, 0.6)]


@pytest.mark.parametrize(
    ("drafts", "sentence"),
    [
        (
            [read(None, 3, 4)],
            "GET through a at 4.0 s found nothing, "
            "although the PUT of v1 was acknowledged at 2.0 s, and nothing deleted it",
        ),
        ([read("{0}", 3, 4)], "GET through a at 4.0 s found {0}, which nobody had written"),
        (
            [write(Put("k", "v2"), 3, 4, Status.REFUSED), read("v2", 4.001, 4.002)],
            "GET through a at 4.002 s found v2, "
            "although PUT of v2 through a at 4.000 s was refused",
        ),
        (
            [write(Delete("k"), 3, 4), write(PutIf("k", "v2", "v1"), 5, 6)],
            "PUT of v2 if it matches v1 through a at 6.0 s succeeded, "
            "although the DELETE was acknowledged at 4.0 s, after the PUT of v1",
        ),
        (
            [write(PutIf("k", "v2", "v1"), 3, 5), write(PutIf("k", "v3", "v1"), 4, 6)],
            "no order explains that PUT of v2 if it matches v1 through a at 5.0 s succeeded, "
            "and PUT of v3 if it matches v1 through a at 6.0 s succeeded",
        ),
        (
            [write(Put("k", "v2"), 3, 4, Status.UNKNOWN), read("v2", 5, 6), read("v1", 7, 8)],
            "no order explains that PUT of v1 through a at 2.0 s succeeded, "
            "PUT of v2 through a at 4.0 s had an unknown result, "
            "GET through a at 6.0 s found v2, and GET through a at 8.0 s found v1",
        ),
    ],
)
def test_a_violation_is_one_sentence(drafts, sentence):
    """It leaves out the operations that do not matter."""
    promise = check_linearizability(history_of(in_order([*NOISE, V1, *drafts])))
    assert promise.reason == f"for 1 of 1 keys: {sentence} (key k)"


def test_many_writes_that_waited_for_a_paused_node_are_decided():
    """They all overlap, and only one of them is ever read."""
    writes = [write(Put("k", f"v{number}"), number, 100 + number) for number in range(1, 21)]
    assert is_legal(in_order([*writes, read("v7", 200, 201)]))


def test_a_search_at_its_limit_has_no_verdict(monkeypatch):
    """With more steps, the same history is linearizable."""
    history = history_of(in_order([V1, *(read("v1", at, at + 0.5) for at in range(3, 9))]))
    assert check_linearizability(history).verdict == "held"
    monkeypatch.setattr(linearizability, "MAX_STEPS", 3)
    monkeypatch.setattr(linearizability, "MAX_STEPS_PER_OPERATION", 0)
    assert str(check_linearizability(history)) == (
        "linearizability: not checked: the search reached its limit for 1 of 1 keys"
    )
