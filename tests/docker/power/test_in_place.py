"""With `copy: false`, straybit only attaches."""

import pytest
from witness import PRICE, state_of

from straybit import (
    BitRot,
    DownAndUp,
    EmptyDisk,
    FullDisk,
    Join,
    Kill,
    PowerLoss,
    Reboot,
    Retire,
    RollingRestart,
    Update,
)
from straybit.chaos.errors import UnsupportedError

from .test_interruptions import NODE

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NEED_A_COPY = [
    BitRot("a", value="19.99"),
    PowerLoss("a"),
    FullDisk("a"),
    EmptyDisk("a"),
    DownAndUp("nodes"),
    DownAndUp(),
    RollingRestart("nodes", image="redis:7-alpine"),
    Join("spare", like="a"),
    Retire("b"),
    Reboot(),
    Update("a"),
]


def test_only_faults_that_keep_the_containers_and_their_data_are_allowed(
    up, start, compose_file, project
):
    """The others are refused before any change, whatever `may_restore` says."""
    services = {"a": NODE, "b": NODE, "spare": NODE | {"profiles": ["spare"]}}
    file = compose_file(
        services,
        groups={"nodes": ["a", "b"]},
        healthy={"nodes": "true"},
        may_restore=["nodes"],
        copy=False,
    )
    up(file, PRICE, may_change=True)
    before = state_of(project)
    cluster = start(file, budget_s=20)

    for fault in NEED_A_COPY:
        with pytest.raises(UnsupportedError, match=f"{type(fault).__name__}.* needs a copy"):
            cluster.trial(fault).play()
        assert "needs a copy" in cluster.missing_permission(fault)
    assert "Remove `copy: false`" in cluster.missing_permission("a")
    assert state_of(project) == before

    for fault in (Kill("a"), RollingRestart("nodes")):
        with cluster.trial(fault) as trial:
            pass
        trial.expect_recovered()
    after = state_of(project)
    assert after["containers"] != before["containers"], "they have been started again"
    assert after["files"] == before["files"]
