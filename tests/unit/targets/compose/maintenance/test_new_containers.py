"""What a new container keeps, when it starts, and what a failure says about it."""

import re
from types import SimpleNamespace

import pytest

from straybit.backends.containers.details import ContainerDetails, Mount
from straybit.stores.catalog import known_stores
from straybit.targets.compose.disks.data_folders import DataFolder, choose_point, folder_pattern
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes
from straybit.targets.compose.maintenance import settings
from straybit.targets.compose.maintenance.advice import LeftBehind, diagnose
from straybit.targets.compose.maintenance.order import StartOrder

ANONYMOUS = "ab" * 32
CONTAINER = ContainerDetails(mounts=(Mount(type="volume", name=ANONYMOUS, destination="/data"),))
WITH_VOLUME = {"Config": {"Volumes": {"/data/": {}}}}
PLAIN = {"image": "redis"}
DECLARED = {"volumes": [{"target": "/data"}]}
NAMED = {"volumes": [{"target": "/data", "source": "adopted"}]}


@pytest.mark.parametrize(
    ("service", "old", "new", "is_kept"),
    [
        (PLAIN, WITH_VOLUME, WITH_VOLUME, True),
        (PLAIN, WITH_VOLUME, {}, False),
        (DECLARED, {}, {}, True),
        (NAMED, {}, {}, True),
        pytest.param(PLAIN, {}, WITH_VOLUME, False, id="add_volumes"),
        pytest.param({}, {}, {}, True, id="unreadable file"),
    ],
)
def test_an_upgrade_keeps_the_volumes_that_compose_keeps(service, old, new, is_kept):
    """The service or both images must declare an anonymous one."""
    changes = settings.changes_of_upgrade(CONTAINER, service, old_image=old, new_image=new)
    assert set(changes.dropped) == (set() if is_kept else {"/data"})


def test_down_keeps_only_a_named_volume():
    """That holds even if the name looks like an anonymous one."""
    changes = [settings.changes_of_down(CONTAINER, one) for one in (PLAIN, DECLARED, NAMED)]
    assert [(len(one.dropped), len(one.emptied)) for one in changes] == [(1, 0), (0, 1), (0, 0)]


def test_generated_names_and_addresses_are_not_kept():
    """Peers must not find a new container by the id of the old one."""
    place = {"Aliases": ["db", ANONYMOUS[:12]], "MacAddress": "02:00:00:00:00:2a"}
    old = {"Id": ANONYMOUS, "Name": "/shop-db-1", "NetworkSettings": {"Networks": {"back": place}}}
    generated = settings.endpoints(old, {"networks": {"back": None}})["back"]
    assert generated["Aliases"] == ["db", "shop-db-1"]
    assert "MacAddress" not in generated
    assert "MacAddress" in settings.endpoints(old, {"mac_address": "02:00:00:00:00:2A"})["back"]


def test_depends_on_decides_the_order():
    """A service that is not replaced holds nothing up."""
    needs = {"db": {"condition": "service_healthy"}, "job": {"condition": "service_started"}}
    order = StartOrder(
        ["web", "db", "cache"], {"web": {"depends_on": needs}, "db": {}, "cache": {}}
    )
    assert list(order.starts()) == ["db", "web", "cache"]
    assert list(order.stops()) == [["web", "cache"], ["db"]]
    assert order.healthy_before("web") == ["db"]


@pytest.mark.parametrize(
    ("added", "is_root", "point"),
    [
        ([], False, "/srv/store/logs"),
        (["/srv/store", "/srv/store/logs"], True, "/srv/store"),
        (["/srv/store", "/srv/store/logs"], False, "/srv"),
    ],
)
def test_a_volume_goes_where_the_server_can_write(added, is_root, point):
    """At a folder that the image lacks, it would belong to root."""
    assert choose_point("/srv/store/logs", added, is_root=is_root) == point


def test_each_store_with_files_has_a_marker():
    """The outermost match counts."""
    stores = [store for store in known_stores() if any(role.files for role in store.roles)]
    patterns = {store.group: folder_pattern(store) for store in stores}
    assert all(patterns.values())
    assert re.match(patterns["redis"], "/data/appendonlydir/1.base.rdb")[0] == "/data"


def test_the_remedy_has_only_the_services_that_need_it():
    """Replicas are named once."""
    edits = SimpleNamespace(suggest_volumes=suggest_volumes)
    assert diagnose([LeftBehind("web", unused_points=["/logs"])], edits) is None
    replica = LeftBehind("db", anonymous=[DataFolder("/data/db", "/data")])

    remedy = diagnose([LeftBehind("web"), replica, replica], edits).remedy.text

    assert 'services:\n      db:\n        volumes: ["db-data:/data"]\n    volumes:' in remedy
