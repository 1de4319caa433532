"""When the data that only the original has in memory counts as lost."""

import pytest

from straybit.stores.own_data.contents import Contents
from straybit.stores.own_data.reading import Reading
from straybit.stores.own_data.volatile import Outage, would_be_lost

KILL = Outage(was_killed=True, began=0, ended=1)
STOP = Outage(was_killed=False, began=0, ended=1)
LATER_KILL = Outage(was_killed=True, began=2, ended=3)


@pytest.mark.parametrize(
    ("holders", "survives_clean_stop", "outages", "expected"),
    [
        pytest.param("a", True, {"a": KILL}, True, id="an unlogged table in a crash"),
        pytest.param("a", True, {"a": STOP}, False, id="an unlogged table in a restart"),
        pytest.param("a", False, {"a": STOP}, True, id="a transient queue in a restart"),
        pytest.param("a", False, {"b": KILL}, False, id="the kill of another node"),
        pytest.param("ab", False, {"a": KILL, "b": KILL}, True, id="all replicas at once"),
        pytest.param("ab", False, {"a": KILL, "b": LATER_KILL}, False, id="one after the other"),
        pytest.param("", False, {"a": KILL}, False, id="nothing was read"),
    ],
)
def test_only_what_the_fault_would_lose_counts(holders, survives_clean_stop, outages, expected):
    """The copy lacks it in any case."""
    parts = {"": Contents(size=1, survives_clean_stop=survives_clean_stop)}
    reading = Reading(parts=dict.fromkeys(holders, parts))
    assert would_be_lost(reading, outages) == expected
