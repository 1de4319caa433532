"""What the user's containers would lose to new ones."""

from pathlib import PurePosixPath

import pytest

from straybit.chaos.history.survey import NodeSurvey, StoreSurvey
from straybit.stores.catalog import known_stores
from straybit.targets.compose.containers.layer import Layer
from straybit.targets.compose.evidence.layer_paths import choose_paths
from straybit.targets.compose.evidence.original_data import (
    OriginalContainer,
    OriginalData,
    ServiceFolder,
)

IN_IMAGE = {"/", "/app", "/app/uploads", "/etc", "/srv", "/var", "/run"}
STORES = {store.group: store for store in known_stores()}


@pytest.mark.parametrize(
    ("files", "mounts", "expected"),
    [
        pytest.param(["/srv/a/b/1.jpg", "/srv/a/2.jpg"], [], ["/srv/a"], id="a new folder"),
        pytest.param(["/app/uploads/1.jpg"], [], ["/app/uploads"], id="a folder of the image"),
        pytest.param(["/app/notes.db"], [], ["/app/notes.db"], id="not the code"),
        pytest.param(["/dump.rdb"], [], ["/dump.rdb"], id="not the root"),
        pytest.param(["/srv/a/1.jpg", "/srv/a/v"], ["/srv/a/v"], ["/srv/a/1.jpg"], id="no volume"),
        pytest.param(["/srv/settings/a.ini"], ["/srv/settings/a.ini"], [], id="only a mount"),
        pytest.param(["/run/a", "/srv/a.pid", "/app/__pycache__/a.pyc"], [], [], id="disposable"),
    ],
)
def test_the_paths_hold_all_that_was_written_and_no_mount(files, mounts, expected):
    """Putting back a volume or the code would overwrite newer files."""
    parents = {str(parent) for file in files for parent in PurePosixPath(file).parents}
    layer = Layer(files, added={*files, *parents} - IN_IMAGE, deleted=())
    chosen = choose_paths(layer, mounts=mounts, code_folder="/app", is_folder=parents.__contains__)
    assert chosen == expected


def unsaved(folders=(), surveys=(), **facts):
    original = OriginalData(containers=[OriginalContainer(service="db", name="a", **facts)])
    return original.find_unsaved([ServiceFolder("db", path) for path in folders], surveys)


def test_a_folder_that_gets_a_volume_is_saved_as_a_whole():
    """It may get more entries before that. One that the user's container lacks cannot be saved."""
    found = unsaved(["/uploads", "/missing"], written=["/uploads/alice"])
    assert {one.path for one in found.paths} == {"/uploads", "/uploads/alice"}


def test_a_tmpfs_is_only_saved_for_a_volume():
    """Any other is meant to be emptied."""
    found = unsaved(["/a/db"], image="db:1", mounts=["/a", "/b"], in_memory=["/a", "/b"])
    assert [(one.path, one.tar_image) for one in found.paths] == [("/a", "db:1")]


@pytest.mark.parametrize(("store", "count"), [("rabbitmq", 1), ("postgres", 0)])
def test_any_change_first_pins_the_host_name_that_the_data_needs(store, count):
    """Even a `restart` policy gives the container a new one."""
    found = unsaved(store=STORES[store], host_name="f00d", keeps_host_name=False)
    assert ['`hostname: "f00d"`' in line for line in found.precautions] == [True] * count


@pytest.mark.parametrize(("save", "count"), [("", 1), ("3600 1", 0)])
def test_any_change_first_saves_a_redis_that_has_no_file(save, count):
    """Its stop would empty it."""
    node = NodeSurvey(settings={"appendonly": "no", "save": save})
    found = unsaved(surveys=[StoreSurvey(name="db", nodes={"db": node})], store=STORES["redis"])
    assert ["`CONFIG SET appendonly yes`" in line for line in found.precautions] == [True] * count


def test_a_failure_to_read_the_containers_is_no_all_clear():
    """The advice then says what it could not list."""
    (line,) = OriginalData(why_unread="no answer").find_unsaved().precautions
    assert line.endswith("straybit could not list that: no answer")
