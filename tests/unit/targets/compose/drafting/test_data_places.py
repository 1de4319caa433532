"""The advice for data that is in no lasting volume must not damage that data."""

from straybit.chaos.history.own_data import Place
from straybit.targets.compose.drafting.data_places import DataPlace


def describe_risk(place=Place.ANONYMOUS, **facts):
    return DataPlace(service="db", place=place, files=1, size=1, **facts).describe_risk()


def test_the_files_of_a_store_are_not_copied():
    """Its new volume takes the place of the anonymous one."""
    risk = describe_risk(kind="store", path="/var/lib/db/18", point="/var/lib/db")
    assert '"db-db:/var/lib/db"' in risk
    assert "take a backup first" in risk
    assert " cp " not in risk


def test_sqlite_is_only_copied_while_nothing_runs():
    """`create` replaces the container without a start."""
    commands = describe_risk(kind="sqlite", path="/srv/app.db").split("`")[5::2]
    assert [command.split()[2] for command in commands] == ["stop", "cp", "create", "cp"]


def test_each_folder_is_saved_under_its_own_name():
    """One service may have several to move."""
    risk = describe_risk(kind="folder", path="/srv/uploads")
    assert "`docker compose cp -a db:/srv/uploads saved-db-srv-uploads` before" in risk
    assert "`docker compose cp -a saved-db-srv-uploads/. db:/srv/uploads` after" in risk


def test_a_tmpfs_is_neither_stopped_nor_copied():
    """A stop empties it, and `cp` would save an empty folder."""
    risk = describe_risk(Place.TMPFS, kind="sqlite", path="/srv/app.db")
    assert "while it still runs" in risk
    assert "docker compose" not in risk
