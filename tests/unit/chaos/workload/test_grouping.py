"""Which nodes of a description are one store."""

import pytest

from straybit.chaos.workload.connections.grouping import divide

TWO_PAIRS = {"a": "ab", "c": "cd"}


@pytest.mark.parametrize(
    ("reach", "groups", "stores"),
    [
        pytest.param(TWO_PAIRS, ["ab", "cd"], ["ab", "cd"], id="two groups"),
        pytest.param(TWO_PAIRS, ["abcd", "ab", "cd", "ac"], ["ab", "cd"], id="with wider groups"),
        pytest.param(TWO_PAIRS, ["cd"], ["ab", "cd"], id="one group and the rest"),
        pytest.param(TWO_PAIRS, [], ["abcd"], id="no groups"),
        pytest.param(TWO_PAIRS, ["abcd"], ["abcd"], id="shards of one group"),
        pytest.param({"a": "abcd", "c": "abcd"}, ["ab", "cd"], ["abcd"], id="regions"),
        pytest.param({"a": "abc", "c": "cd"}, ["ab", "cd"], ["abcd"], id="one node copies both"),
        pytest.param({"a": "a", "c": "c"}, ["ab", "cd"], ["ab", "cd"], id="only leaders answer"),
        pytest.param({"a": "a"}, ["ab", "cd"], ["abcd"], id="a region of idle followers"),
        pytest.param({"a": "a", "c": "c"}, ["a", "c", "bc"], ["ad", "bc"], id="idle nodes"),
    ],
)
def test_stores_are_apart_only_if_both_groups_and_writes_say_so(reach, groups, stores):
    """`reach` has the nodes that show each writer's data."""
    divided = divide("abcd", reach, {members: members for members in groups})
    assert ["".join(sorted(nodes)) for nodes in divided] == stores
