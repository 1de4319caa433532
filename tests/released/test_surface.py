"""What users of a released version can call, implement, import, type or read is still there."""

import lists
import pytest
import surface
from shapes import keys_of

VERSIONS = lists.read_versions()

ADAPTED = {
    "0.1": (
        "straybit.Trial ",
        "straybit.testing.Clusters.trials takes",
        "straybit.testing.Trials",
        "straybit.traffic.GossipTraffic",
        "straybit.traffic.S3Traffic",
        "straybit_faults.wire.Message",
        "straybit_faults.wire.Parser",
        "straybit_faults.wire.Part",
        "straybit_faults.wires.framed.Framed",
        "straybit_faults.wires.framed.Part",
        "cluster.disagreements takes versions=",
        "straybit campaign takes reference",
        "straybit replay --target=reference",
    ),
    "0.2": (
        "straybit_faults.wires.framed.inf ",
    ),  # math's; it can still be imported, but is not in `__all__`
    "0.7": ("straybit.Trial takes is_mixed=",),
}
"""Beginnings of facts that can't be seen from outside, since an adapter accepts the form.

`test_breaks_*.py` use it.
"""

CHANGED = {
    "0.1": (
        "straybit.InvalidTrial is a ",  # a trial that proves nothing is an error
        "listed fields gossip ",  # fields of an entry are named with their owner
        "listed fields resp ",  # `argN` instead of `arg1`
        "pytest fixture straybit_clusters",  # only the plugin used it
        "route GET /traffic answers 404",  # it exists since 0.2
    ),
    "0.2": ("baseline.json ",),  # it has another format, and older files are converted
}
"""Beginnings of facts that a later version changed on purpose.

The changelog names those that users notice.
"""


def recorded(version: str, section: str) -> set[str]:
    """The facts of one section of a released version."""
    left_out = ADAPTED.get(version, ()) + CHANGED.get(version, ())
    return {fact for fact in VERSIONS[version].get(section, ()) if not fact.startswith(left_out)}


def broken(then: set[str], now: set[str]) -> list[str]:
    """Facts that no longer hold, and arguments that callers must pass now."""
    needs = {
        fact
        for fact in now
        if " needs " in fact and f"{fact.partition(' needs ')[0]} can be called" in then
    }
    gone = {fact for fact in then - now if " needs " not in fact}
    return sorted(gone) + sorted(needs - then)


@pytest.mark.parametrize("section", surface.SECTIONS)
@pytest.mark.timeout(300)
def test_nothing_that_was_released_is_gone(section):
    """Every recorded fact about this section still holds."""
    now = surface.read_section(section)
    assert len(now) > 100
    breaks = {version: broken(recorded(version, section), now) for version in VERSIONS}
    assert breaks == {version: [] for version in VERSIONS}


def test_a_removed_name_and_a_new_required_argument_are_found():
    """The comparison finds both kinds of breaks,
    and accepts additions and arguments that became optional.
    """
    then = {"a can be called", "a takes b=", "a needs b", "c exists"}
    assert broken(then, then | {"d exists"}) == []
    assert broken(then, {"a can be called", "a takes b=", "c exists"}) == []
    assert broken(then, then - {"c exists"}) == ["c exists"]
    assert broken(then, then | {"a needs e"}) == ["a needs e"]


def test_a_removed_key_and_a_changed_type_are_found():
    """The comparison finds both kinds of breaks in JSON, and accepts new keys and other values."""
    then = set(keys_of("way", {"hops": [{"flips": 9}]}))
    assert broken(then, set(keys_of("way", {"hops": [{"flips": 2.0, "new": ""}]}))) == []
    assert broken(then, set(keys_of("way", {"hops": [{"flips": "9"}]}))) == [
        "way hops [] flips can be a number"
    ]
    assert "way hops [] has flips" in broken(then, set(keys_of("way", {"hops": [{"count": 9}]})))
