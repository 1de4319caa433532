"""A check keeps its time limit, also with slow tests."""

from straybit.apps.scan.pytest.time_budget import affordable


def test_the_quickest_tests_are_recorded_in_half_of_the_time():
    """The quickest tests are recorded in half of the time,
    in their original order, on which the draws depend.
    """
    took_s = {"slow": 5.0, "b": 0.2, "a": 0.1, "medium": 1.0}
    assert affordable(took_s, 70) == ("slow", "b", "a", "medium")
    assert affordable(took_s, 20) == ("b", "a", "medium")
    assert affordable(took_s, 0.1) == ("a",)
    assert affordable({}, 60) == ()
