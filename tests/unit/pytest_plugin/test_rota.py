"""Which worker runs which test, and when one may run alone."""

import pytest

from straybit.pytest_plugin.side_by_side.rota import Rota, order_tests


def rota_of(tests, workers, *, places):
    """Return a rota in which each admitted worker runs its first test."""
    rota = Rota()
    rota.begin(list(range(tests)))
    rota.places = places
    for name in workers:
        rota.add(name)
    for name in list(rota.admit()):
        rota.claim(name)
    return rota


def finish(rota, name):
    """End a worker's test as a worker does, and return its next one."""
    following = rota.claim(name)
    rota.end_test(name)
    return following


@pytest.mark.parametrize(
    ("count", "long", "order"),
    [(4, [3], [0, 1, 3, 2]), (5, [0, 2], [1, 3, 0, 2, 4]), (1, [0], [0]), (0, [], [])],
)
def test_two_quick_tests_come_first_and_then_the_long_ones(count, long, order):
    """So there are early verdicts, and no late end."""
    assert order_tests(count, long) == order


def test_workers_are_admitted_as_places_allow():
    """There is one until a copy has been measured."""
    rota = rota_of(5, "abc", places=1)
    assert list(rota.admit()) == []
    rota.places = 2
    assert list(rota.admit()) == ["b"]


def test_a_long_test_holds_up_no_other():
    """The other worker gets all the rest."""
    rota = rota_of(4, "ab", places=2)
    assert [finish(rota, "b") for _ in range(3)] == [2, 3, None]
    assert finish(rota, "a") is None


def test_a_dead_worker_fails_one_test_and_gives_back_the_next():
    """Only a new worker can go back to it."""
    rota = rota_of(4, "abc", places=2)
    assert rota.claim("a") == 2
    assert finish(rota, "b") == 3
    assert rota.remove("a") == 0
    assert finish(rota, "b") is None
    assert list(rota.admit()) == ["c"]
    assert rota.claim("c") == 2


def test_a_test_runs_alone_once_all_others_have_ended():
    """They go on meanwhile."""
    rota = rota_of(3, "ab", places=2)
    rota.wait_for_others("a")
    assert rota.choose_alone() == ""
    assert finish(rota, "b") == 2
    assert rota.choose_alone() == ""
    finish(rota, "b")
    assert rota.choose_alone() == "a"


def test_two_tests_run_alone_one_after_the_other():
    """No further worker begins beside either."""
    rota = rota_of(3, "abc", places=2)
    rota.wait_for_others("a")
    rota.wait_for_others("b")
    assert [rota.choose_alone(), rota.choose_alone()] == ["a", ""]
    rota.places = 3
    assert list(rota.admit()) == []
    assert finish(rota, "a") == 2
    assert rota.choose_alone() == ""
    finish(rota, "a")
    assert rota.choose_alone() == "b"


def test_nobody_waits_for_a_worker_that_has_stopped():
    """With `-x`, it leaves without asking for another test."""
    rota = rota_of(2, "ab", places=2)
    rota.wait_for_others("a")
    rota.end_test("b")
    rota.leave("b")
    assert rota.choose_alone() == "a"


def test_nobody_waits_for_a_dead_worker():
    """It may even die while it is alone."""
    rota = rota_of(2, "ab", places=2)
    rota.wait_for_others("a")
    rota.wait_for_others("b")
    rota.remove(rota.choose_alone())
    assert rota.choose_alone() == "b"
