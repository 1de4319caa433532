"""Which keys must come back for a store to count as a cache."""

import pytest

from straybit.stores.own_data.contents import EXPIRING, Item
from straybit.targets.compose.drafting.cache_tryout import is_refilled

PAGE = {b"page:1": Item("hello")}


@pytest.mark.parametrize(
    ("before", "after", "in_original", "is_cache"),
    [
        pytest.param({**PAGE, b"page:2": Item("bye")}, PAGE, {}, True, id="pages"),
        pytest.param({**PAGE, b"token": EXPIRING}, PAGE, {}, True, id="a key that expires"),
        pytest.param(PAGE, {}, {}, False, id="nothing is back"),
        pytest.param({b"seen:1": EXPIRING}, {b"seen:2": EXPIRING}, {}, False, id="only new keys"),
        pytest.param({b"hits": Item(7)}, {b"hits": Item(1)}, {}, False, id="a counter"),
        pytest.param(PAGE, PAGE, {b"cart:7": Item("tea")}, False, id="data in the original"),
    ],
)
def test_a_cache_gets_each_kind_of_lasting_key_again(before, after, in_original, is_cache):
    """Nobody has asked for the second page."""
    assert is_refilled(before, after, in_original=in_original) == is_cache
