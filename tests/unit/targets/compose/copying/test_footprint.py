"""How many copies an engine has room for."""

import pytest

from straybit.targets.compose.copying.footprint import Footprint

GB = 10**9


def limit(*, is_automatic=True, busy_cores=0, **changed):
    needs = {"memory": GB, "disk": 4 * GB, "start_s": 1, "networks": 1}
    plenty = {"free_memory": 60 * GB, "free_disk": 100 * GB, "free_ranges": 28, "cores": 2}
    footprint = Footprint(**needs | plenty | changed)
    return footprint.limit(4, is_automatic=is_automatic, busy_cores=busy_cores)


def test_all_copies_run_if_there_is_room():
    """Then there is nothing to say."""
    assert limit() == (4, "")


@pytest.mark.parametrize(
    ("changed", "count", "reason"),
    [
        ({"free_memory": 5 * GB}, 2, "may need 2,300 MB of memory"),
        ({"free_memory": 0}, 1, "of memory"),
        ({"free_disk": 13 * GB}, 3, "may need 4,000 MB of disk"),
        ({"free_disk": 13 * GB - 1}, 2, "of disk"),
        ({"start_s": 25}, 2, "25 s of processor time"),
        ({"start_s": 12, "busy_cores": 1}, 2, "12 s of processor time"),
        ({"networks": 6, "free_ranges": 18}, 3, "needs 6 of the engine's address ranges"),
        ({"networks": 6, "free_ranges": 0}, 1, "it can spare 3"),
        ({"calls_outside": True}, 1, "may_call"),
        ({"has_writes": True}, 2, "keep a core busy"),
    ],
)
def test_the_scarcest_resource_decides(changed, count, reason):
    """One copy is running already."""
    assert limit(**changed)[0] == count
    assert reason in limit(**changed)[1]


def test_a_user_may_overload_the_cores_but_not_the_memory():
    """The original shares that."""
    assert limit(start_s=100, calls_outside=True, has_writes=True, is_automatic=False)[0] == 4
    assert limit(free_memory=0, is_automatic=False)[0] == 1
    assert limit(free_ranges=0, is_automatic=False)[0] == 1
