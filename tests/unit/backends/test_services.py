"""Whether a service crashed or was stopped from outside."""

import pytest

from straybit.backends.exit_tracker import ended_from_outside


@pytest.mark.parametrize(
    ("status", "cause"),
    [
        (0, "somebody else ended it"),
        (-9, "somebody else ended it with SIGKILL"),
        (137, "somebody else ended it with SIGKILL"),
        (143, "somebody else ended it with SIGTERM"),
        (-11, ""),
        (139, ""),
        (1, ""),
        (255, ""),
    ],
)
def test_a_signal_from_outside_is_no_crash(status, cause):
    """Java and shells turn a signal into an exit code above 128."""
    assert ended_from_outside(status) == cause
