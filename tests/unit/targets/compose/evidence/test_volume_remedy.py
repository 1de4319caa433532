"""The remedy for data outside lasting volumes must neither hide nor mix any."""

import textwrap

from ruamel.yaml import YAML

from straybit.causes.changes import CarryFolder, HostName, NamedVolume
from straybit.targets.compose.evidence.original_data import (
    OriginalContainer,
    OriginalData,
    ServiceFolder,
)
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes

ANONYMOUS, OTHER = "12" * 32, "cd" * 32


def container(name="shop-db-1", **facts):
    return OriginalContainer(service="db", name=name, **facts)


def remedy(paths, *containers, hosts=(), taken=()):
    original = OriginalData(containers=containers, volume_names=taken)
    folders = [ServiceFolder("db", path) for path in paths]
    return suggest_volumes(folders, original, hosts=hosts).text


def additions(text):
    lines = [line for line in text.splitlines() if line.startswith(" ")]
    return YAML(typ="safe").load(textwrap.dedent("\n".join(lines)))


def test_each_folder_gets_a_volume_with_a_free_name():
    """A volume that exists may hold other data."""
    model = additions(remedy(["/a/b", "/a-b", "/c/b"], taken=["db-a-b"]))
    assert model["services"]["db"]["volumes"] == ["db-a-b-2:/a/b", "db-a-b-3:/a-b", "db-c-b:/c/b"]
    assert list(model["volumes"]) == ["db-a-b-2", "db-a-b-3", "db-c-b"]


def test_an_anonymous_volume_stays_where_it_is():
    """A new one at the folders inside it would hide their files."""
    present = container(mounts=["/data"], anonymous={"/data": ANONYMOUS})
    assert additions(remedy(["/data/a", "/data/b"], present)) == {
        "services": {"db": {"volumes": ["db-data:/data"]}},
        "volumes": {"db-data": {"external": True, "name": ANONYMOUS}},
    }


def test_a_host_keeps_its_present_name():
    """One of only digits stays text, and without a container, any name will do."""
    present = container(host_name="012345678901")
    assert additions(remedy([], present, hosts=["db"]))["services"]["db"] == {
        "hostname": "012345678901"
    }
    assert additions(remedy([], hosts=["db"]))["services"]["db"] == {"hostname": "db"}


def test_a_volume_takes_the_place_of_a_tmpfs():
    """It is mounted at the same point."""
    text = remedy(["/memory/db"], container(mounts=["/memory"], in_memory=["/memory"]))
    assert '["db-memory:/memory"]' in text
    assert "Remove the tmpfs of db at /memory." in text


def test_the_volume_of_each_replica_is_named():
    """No lines are offered, since in a shared volume one would overwrite the other's files."""
    first = container(mounts=["/data"], anonymous={"/data": ANONYMOUS})
    second = container("shop-db-2", mounts=["/data"], anonymous={"/data": OTHER})
    text = remedy(["/data"], first, second)
    assert text.startswith("give each replica of db its own service")
    assert additions(text) is None
    assert f"shop-db-1 needs its own volume for /data: {ANONYMOUS}." in text
    assert f"shop-db-2 needs its own volume for /data: {OTHER}." in text


def test_data_in_the_root_needs_a_backup():
    """No volume can be mounted there, and another folder starts empty."""
    assert remedy(["/"]).startswith("db needs a named volume, and / can have none. Back its data")


def test_compose_reads_no_variable_in_a_path():
    """It would mount the volume elsewhere."""
    assert additions(remedy(['/a "$b"']))["services"]["db"]["volumes"] == ['db-a-b-:/a "$$b"']


def test_the_remedy_has_its_changes_and_steps_as_fields():
    """A program needs none of its sentences."""
    present = container(
        host_name="old", mounts=["/a", "/b"], anonymous={"/a": ANONYMOUS}, in_memory=["/b"]
    )
    folders = [ServiceFolder("db", path) for path in ("/a", "/b", "/c")]
    suggested = suggest_volumes(folders, OriginalData(containers=[present]), hosts=["db"])
    assert suggested.changes == (
        NamedVolume("db", "/a", "db-a", existing=ANONYMOUS),
        NamedVolume("db", "/b", "db-b", replaces_tmpfs=True),
        NamedVolume("db", "/c", "db-c"),
        HostName("db", "old"),
    )
    assert CarryFolder("db", "/c") in suggested.steps
