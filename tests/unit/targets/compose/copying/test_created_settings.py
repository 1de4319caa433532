"""A copy begins with the settings of the containers, whatever the compose file says by now."""

import pytest

from straybit.backends.containers.details import parse_details
from straybit.targets.compose.containers.next_up import MountChange
from straybit.targets.compose.copying.config_hashes import Match
from straybit.targets.compose.copying.created_mounts import VolumeKeys, mounts_as_created
from straybit.targets.compose.copying.created_settings import settings_as_created
from straybit.targets.compose.copying.versions import OTHER_SETTING, Versions

ID = "0123456789ab" + "c" * 52
ANONYMOUS = "f" * 64
IMAGE = {"Entrypoint": ["start"], "Cmd": ["serve"], "Env": ["LANG=C"], "WorkingDir": "/app"}


def container(config=None, host=None, mounts=()):
    config = {**IMAGE, "Hostname": ID[:12], **(config or {})}
    return parse_details({"Id": ID, "Config": config, "HostConfig": host, "Mounts": list(mounts)})


def as_created(service, config=None, host=None):
    image = parse_details({"Config": IMAGE}).config
    settings = settings_as_created(service, container(config, host), image)
    return {key: value for key, value in settings.items() if value != service.get(key)}


@pytest.mark.parametrize(
    ("service", "config", "host"),
    [
        ({"command": None, "entrypoint": None}, {}, {}),
        ({"command": ["echo", "$$HOME"]}, {"Cmd": ["echo", "$HOME"]}, {}),
        ({"entrypoint": ["sh"]}, {"Entrypoint": ["sh"], "Cmd": None}, {}),
        ({"entrypoint": []}, {"Entrypoint": [""]}, {}),
        ({"environment": {"A": "a$$b", "B": None}}, {"Env": ["A=a$b", "B", "LANG=C"]}, {}),
        ({"environment": {"SET_FOR_UP": ""}}, {"Env": ["SET_FOR_UP=1"]}, {}),
        ({}, {"Env": ["http_proxy=http://proxy", "container=podman"]}, {}),
        (
            {"restart": "on-failure:3"},
            {},
            {"RestartPolicy": {"Name": "on-failure", "MaximumRetryCount": 3}},
        ),
        ({"stop_grace_period": "1m30s"}, {"StopTimeout": 90}, {}),
        ({}, {"Hostname": "of-the-owner"}, {"NetworkMode": "container:abc"}),
    ],
)
def test_a_container_that_follows_its_file_has_no_other_setting(service, config, host):
    """Otherwise, there would be an update where `up` does nothing."""
    assert as_created(service, config, host) == {}


@pytest.mark.parametrize(
    ("service", "config", "host", "expected"),
    [
        ({"command": ["serve", "--new"]}, {}, {}, {"command": ["serve"]}),
        ({}, {"Cmd": ["echo", "$HOME"]}, {}, {"command": ["echo", "$$HOME"]}),
        ({"entrypoint": ["sh"]}, {}, {}, {"entrypoint": ["start"], "command": ["serve"]}),
        (
            {"environment": {"DIR": "/new"}},
            {"Env": ["DIR=/old"]},
            {},
            {"environment": {"DIR": "/old"}},
        ),
        ({"environment": {"ADDED": "1"}}, {}, {}, {"environment": {}}),
        ({}, {"Env": ["REMOVED=1", "LANG=C"]}, {}, {"environment": {"REMOVED": "1"}}),
        ({"restart": "always"}, {}, {}, {"restart": "no"}),
        ({"hostname": "broker"}, {}, {}, {"hostname": None}),
        ({"init": True, "user": "1000"}, {}, {}, {"init": False, "user": ""}),
        ({"tmpfs": ["/run:size=1m"]}, {}, {"Tmpfs": {"/tmp": ""}}, {"tmpfs": ["/tmp"]}),
    ],
)
def test_a_changed_setting_is_taken_from_the_container(service, config, host, expected):
    """The copy is created with these."""
    assert as_created(service, config, host) == expected


def volume(name, point):
    return {"Type": "volume", "Name": name, "Destination": point, "RW": True}


def mounts_of(entries, mounts, *, declared=None, image=None):
    volumes = VolumeKeys(declared or {"data": {"name": "shop_data"}})
    service = {"volumes": entries, "secrets": [{"source": "key"}]}
    return mounts_as_created(
        service, container(mounts=mounts), image or {}, volumes
    ), volumes.declared


DATA = {"type": "volume", "source": "data", "target": "/data"}


def test_mounts_that_follow_the_file_stay_as_they_are():
    """The engine also lists the image's volumes, and the files of secrets."""
    secret = {"Type": "bind", "Source": "/shop/key", "Destination": "/run/secrets/key"}
    mounts = [volume("shop_data", "/data"), volume(ANONYMOUS, "/cache"), secret]
    assert mounts_of([DATA], mounts, image={"Volumes": {"/cache": {}}})[0] == [DATA]


def test_a_volume_that_the_container_lacks_is_left_out():
    """Its files are still in the container, or in the anonymous volume of the image."""
    assert mounts_of([DATA], [])[0] == []
    assert (
        mounts_of([DATA], [volume(ANONYMOUS, "/data")], image={"Volumes": {"/data": {}}})[0] == []
    )


def test_a_volume_that_the_file_no_longer_names_is_declared():
    """The copy gets its data, which the next `up` then leaves behind."""
    (mount,), declared = mounts_of([DATA], [volume("shop_old", "/data")])
    assert declared[mount["source"]] == {"name": "shop_old", "external": True}


def test_an_anonymous_volume_that_the_file_has_adopted_is_no_change():
    """That is the remedy for an anonymous volume."""
    declared = {"data": {"name": ANONYMOUS, "external": True}}
    assert mounts_of([DATA], [volume(ANONYMOUS, "/data")], declared=declared)[0] == [DATA]


def changes_of(old, new, match):
    versions = Versions(
        present={"services": {"web": old}},
        next={"services": {"web": new}, "volumes": {"data": {"name": "shop_data"}}},
        first_services=("web",),
        matches={"web": match},
    )
    return [*versions.list_changed_mounts("web"), *versions.list_changed_settings("web")]


def test_changes_are_named_without_their_values():
    """A value may be a password."""
    old = {"environment": {"PASSWORD": "old-one"}, "restart": "no"}
    new = {"environment": {"PASSWORD": "new-one"}, "restart": "always", "volumes": [DATA]}
    assert changes_of(old, new, Match.CHANGED) == [
        MountChange(point="/data", old="", new="the volume shop_data"),
        "another value of PASSWORD",
        "another `restart`",
    ]


def test_compose_decides_about_the_settings_that_are_not_compared():
    """`up` replaces a container for a new port, but not for `docker update`."""
    assert changes_of({}, {}, Match.CHANGED) == [OTHER_SETTING]
    assert changes_of({}, {}, Match.UNKNOWN) == []
    assert changes_of({"restart": "always"}, {}, Match.SAME) == []
