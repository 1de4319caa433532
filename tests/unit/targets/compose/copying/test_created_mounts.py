"""Which mounts of a container its compose file no longer has. Docker Desktop is imitated."""

import hashlib

import pytest

from straybit.backends.containers.details import ContainerDetails, Mount
from straybit.targets.compose.copying.created_mounts import VolumeKeys, mounts_as_created
from straybit.targets.compose.copying.engine_paths import would_be_created

DESKTOP = {"OperatingSystem": "Docker Desktop"}


def in_wsl(path):
    digest = hashlib.sha256(path.encode()).hexdigest()
    return f"/run/desktop/mnt/host/wsl/docker-desktop-bind-mounts/Ubuntu/{digest}"


def is_other(declared, reported):
    service = {"volumes": [{"type": "bind", "source": declared, "target": "/data/"}]}
    mount = Mount(type="bind", source=reported, destination="/data", is_writable=True)
    mounts = mounts_as_created(service, ContainerDetails(mounts=(mount,)), {}, VolumeKeys({}))
    return mounts != service["volumes"]


@pytest.mark.parametrize(
    ("declared", "reported"),
    [
        ("/home/me/a$$b", "/home/me/a$b/"),
        ("/Users/me/data", "/host_mnt/Users/me/data"),
        ("/mnt/c/shop/data", "/run/desktop/mnt/host/c/shop/data"),
        ("/home/me/data", in_wsl("/home/me/data")),
    ],
)
def test_a_folder_is_known_by_each_of_its_names(declared, reported):
    """Otherwise, the next `up` would seem to change that mount."""
    assert not is_other(declared, reported)


@pytest.mark.parametrize("reported", ["/srv/old/data", "/host_mnt/old/data", in_wsl("/old")])
def test_another_folder_is_found(reported):
    """The same ending is not enough."""
    assert is_other("/data", reported)


def test_only_docker_desktop_in_wsl_has_our_view_of_missing_folders(tmp_path, monkeypatch):
    """Any other engine may have a folder that this process does not see."""
    missing = str(tmp_path / "missing")
    monkeypatch.setenv("WSL_DISTRO_NAME", "Ubuntu")
    assert would_be_created(missing, DESKTOP)
    assert not would_be_created(str(tmp_path), DESKTOP)
    assert not would_be_created("/run/desktop/mnt/host/c/data", DESKTOP)
    assert not would_be_created(missing, {"OperatingSystem": "Ubuntu 24.04 LTS"})
    monkeypatch.delenv("WSL_DISTRO_NAME")
    assert not would_be_created(missing, DESKTOP)
