"""What every clock offers, in real time and on virtual time."""

import pytest

from straybit.backends.clock import LIVE
from straybit.targets.reference.virtual.clock import SimClock


@pytest.fixture(params=["live", "virtual"])
def clock(request):
    return LIVE if request.param == "live" else SimClock()


def test_a_wait_ends_with_its_condition_or_its_time(clock):
    """The condition is checked at least once, even with a time limit of zero."""
    looks = []
    assert clock.wait_until(lambda: looks.append(1) or len(looks) == 3, 10, every_s=0.001)
    assert len(looks) == 3
    assert clock.wait_until(lambda: True, 0)
    began = clock.now()
    assert not clock.wait_until(lambda: False, 0.02, every_s=0.001)
    assert clock.now() - began >= 0.02


def test_calls_run_together_and_answer_in_order(clock):
    """Each waits for the event that the last one sets; the first error is raised."""
    event = clock.event()

    def wait(number):
        if number == 2:
            event.set()
        return number, event.wait(10)

    assert clock.together([lambda n=n: wait(n) for n in range(3)]) == (
        (0, True),
        (1, True),
        (2, True),
    )
    assert clock.together([]) == ()
    with pytest.raises(ZeroDivisionError):
        clock.together([lambda: 1, lambda: 1 / 0])


def test_a_watch_that_fails_is_an_error_when_its_block_ends(clock):
    """The function is not called again, and its error is raised."""
    looked = clock.event()

    def look():
        looked.set()
        raise ValueError("it cannot look")

    with pytest.raises(ValueError, match="it cannot look"), clock.often(look, 0.001):
        assert looked.wait(10)
