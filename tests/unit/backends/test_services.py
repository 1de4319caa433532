"""Whether a service crashed or was stopped from outside."""

import pytest

from straybit.backends.exit_tracker import describe_external_cause


@pytest.mark.parametrize(
    ("status", "cause"),
    [
        (0, "another process stopped it"),
        (-9, "another process killed it with SIGKILL"),
        (137, "another process killed it with SIGKILL"),
        (143, "another process killed it with SIGTERM"),
        (-11, ""),
        (139, ""),
        (1, ""),
        (255, ""),
    ],
)
def test_a_signal_from_outside_is_no_crash(status, cause):
    """Java and shells turn a signal into an exit code above 128."""
    assert describe_external_cause(status) == cause
