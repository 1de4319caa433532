"""Which lines of Valkey's and Redis's logs count as noticing a flip."""

import re

import pytest

from straybit.search.systems.valkey import ERRORS


@pytest.mark.parametrize(
    ("message", "is_error"),
    [
        ("Manual failover requested by replica 4444.", False),
        ("Currently unable to failover: Waiting for votes, but majority still not reached.", False),
        ("configEpoch set to 4 after successful failover", False),
        ("Failover election won: I'm the new master.", False),
        ("Setting secondary replication ID to 21bb, valid up to offset: 15.", False),
        ("Connection with master lost.", False),
        ("Master replication ID changed to 21bbd4eddb7d783fb469997284e1efee4a1d03ef", False),
        ("Bad message length or signature received from Cluster bus.", True),
        ("Wrong RDB checksum expected: (1f) got (2e). Aborting now.", True),
    ],
)
def test_the_steps_of_a_failover_are_no_errors(message, is_error):
    """Redis 7 logs them at the level of real errors."""
    line = f"23355:S 26 Dec 2026 23:33:37.088 # {message}"
    assert bool(re.search(ERRORS, line)) is is_error
