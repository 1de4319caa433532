"""A snapshot relies on `CreatedAt` only where the engine keeps it constant."""

from unittest.mock import Mock

import pytest

from straybit.backends.containers.engine import Engine
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.snapshot import VolumeSnapshot

SAME = {"Name": "data", "CreatedAt": "2024-01-01T00:00:00Z"}
LATER = {"Name": "data", "CreatedAt": "2024-01-02T00:00:00Z"}


def snapshot_on(api_version, volumes):
    api = Mock()
    api.version.return_value = {"ApiVersion": api_version}
    api.volumes.return_value = {"Volumes": volumes}
    return VolumeSnapshot(Engine(api, ""), "shop", {"data": SAME["CreatedAt"]}, owner="")


@pytest.mark.parametrize(("api_version", "volumes"), [("1.41", [LATER]), ("1.42", [SAME])])
def test_a_volume_that_was_written_to_is_accepted(api_version, volumes):
    """On an old engine, it has a later time."""
    snapshot_on(api_version, volumes).require_same_volumes()


@pytest.mark.parametrize(("api_version", "volumes"), [("1.41", []), ("1.42", [LATER])])
def test_a_removed_volume_is_refused(api_version, volumes):
    """A new engine also shows that it was created again."""
    with pytest.raises(VolumeRefusedError, match="data was removed"):
        snapshot_on(api_version, volumes).require_same_volumes()
