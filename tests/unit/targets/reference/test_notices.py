"""Notices in the logs of reference nodes."""

from straybit.backends.observers import Observation
from straybit.targets.reference.receivers import notice_of


def test_a_notice_is_sure_only_if_the_caller_says_so():
    """On nodes without timers only the flip can cause a refusal.

    A log line alone does not show that.
    """
    line = Observation(1.0, "gossip-2", "refused", {"defence": "value-bounds", "crc": 7})
    assert (notice_of(line).is_sure, notice_of(line, is_sure=True).is_sure) == (False, True)
