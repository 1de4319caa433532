"""What counts as the folder of a file, as its name, and as a statement that wipes a table."""

import sqlite3
from contextlib import closing

import pytest

from straybit.chaos.history.own_data import Place
from straybit.chaos.history.survey import Dataset
from straybit.engine.state.readers.sqlite_image import read_image
from straybit.stores.own_data.sqlite import read_database
from straybit.targets.compose.own_data.census import LAYER, Census, Storage
from straybit.targets.compose.own_data.mentions import FileNames
from straybit.targets.compose.own_data.statements import StatementLog
from straybit.targets.compose.writes.way import find_new_folders
from straybit_faults.disk.census_agent import CensusAgent, parse_mounts
from straybit_faults.disk.census_protocol import FileStatus, InspectPaths, ListFiles
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

STORAGES = {LAYER: Storage(Place.LAYER, "a"), "/data": Storage(Place.MOUNT, "")}
NEW = FileStatus(7, 210)


def census(files):
    return Census(storages=STORAGES, all_files=files)


@pytest.mark.parametrize(
    ("path", "folder"),
    [
        ("/app/media/users/ada/a.png", "/app/media"),
        ("/uploads/2027/01/a.png", "/uploads"),
        ("/data/objects/3f/a", "/data/objects"),
        ("/a.db", "/"),
    ],
)
def test_a_folder_is_where_a_volume_would_keep_a_file(path, folder):
    """The image has /app and /uploads."""
    assert census({}).folder_of(path, lambda one: one.startswith("/app/media")) == folder


@pytest.mark.parametrize(
    ("path", "text", "is_named"),
    [
        ("/srv/photo-1", "photo-1", True),
        ("/srv/default", "default", False),
        ("/srv/photo-1", "a photo-1 of a cat", False),
        ("/srv/2027/my cat.png", '<img src="/media/2027/my%20cat.png?size=2">', True),
        ("/srv/cat.png", r'{"file":"2027\/cat.png"}', True),
        ("/srv/ab/cd/EfGhIjKlMnOpQrStUvWx", "abcdEfGhIjKlMnOpQrStUvWx", True),
        ("/srv/3f2a9c0d11e84b7a.jpg", "3f2a9c0d11e84b7a", True),
        ("/srv/cache/1234", "1234", False),
        ("/srv/cache/index.html", "/shop/index.html", False),
        ("/srv/cache/index.html", "cache/index.html", True),
    ],
)
def test_a_text_names_a_file(path, text, is_named):
    """Another file is called index.html, too."""
    names = FileNames([path], [path, "/www/index.html"])
    assert bool(names.find_in([text])) == is_named


def test_only_a_surviving_file_makes_a_name_ambiguous():
    """A thumbnail has the name of its picture."""
    picture, thumbnail = "/up/3f2a9c0d11e84b7a.jpg", "/cache/3f2a9c0d11e84b7a.jpg"
    both, row = {picture, thumbnail}, ["3f2a9c0d11e84b7a.jpg"]
    assert FileNames(both, both).find_in(row) == both
    assert FileNames([thumbnail], both).find_in(row) == set()


def test_a_torn_log_is_read_as_sqlite_reads_it(tmp_path):
    """The page of the last commit is a hole."""
    with closing(sqlite3.connect(tmp_path / "a", isolation_level=None)) as database:
        database.executescript("pragma journal_mode = wal; create table a (b)")
        database.executescript("insert into a values (1); insert into a values (2)")
        files = {name: bytearray((tmp_path / name).read_bytes()) for name in ("a", "a-wal")}
    files["a-wal"][-4096:] = bytes(4096)
    image = read_image("a", files.__getitem__, may_be_torn=True)
    contents = read_database(image, is_exempt=lambda _: False)
    assert (contents.damage, contents.tables["a"].size) == ("", 1)


def log_of(*pieces, is_from_start=True):
    about = {"seq": 0, "t": 1.0, "proxy": "web:db", "connection": 0, "direction": Direction.UP}
    log = StatementLog()
    log.add([TrafficEvent(event="open", **about)] * is_from_start)
    log.add(TrafficEvent(event="data", data=piece, **about) for piece in pieces)
    return log


NOTES = Dataset("table", "shop.public.notes", path=("shop", "public", "notes"))


@pytest.mark.parametrize(
    ("pieces", "wipes", "may_change"),
    [
        ([b'Q\0\0\0\x30drop table if exists a, public."notes" cascade\0'], ["DROP TABLE"], True),
        ([b"\x03TRUNC", b"ATE TABLE `notes`"], ["TRUNCATE"], True),
        ([b"DELETE FROM notes;", b" SELECT 1"], ["DELETE FROM"], True),
        ([b"DROP SCHEMA public CASCADE"], ["DROP SCHEMA"], True),
        ([b"DELETE FROM notes WHERE id = 1\0"], [], True),
        ([b"INSERT INTO notes VALUES (1) ON CONFLICT DO UPDATE SET a = 1"], [], True),
        ([b"SELECT updated_at FROM notes"], [], False),
        ([b"DROP TABLE old_notes"], [], False),
    ],
)
def test_statements_are_found_in_the_bytes(pieces, wipes, may_change):
    """A piece is never counted twice."""
    log = log_of(*pieces)
    assert [wipe.verb for wipe in log.wipes if wipe.hits(NOTES)] == wipes
    assert (log.may_change(NOTES), log.blind_at) == (may_change, {})


def test_what_cannot_be_read_is_noted():
    """Otherwise, a loss would seem to have no request that explains it."""
    assert "use TLS" in "".join(log_of(b"\x17\x03\x03\0\x01x").blind_at)
    assert "older than the recording" in "".join(log_of(b"B", is_from_start=False).blind_at)


def test_the_agent_lists_files_without_following_a_link(tmp_path):
    """A database is known by its header. A mount that is not asked for is left out."""
    for folder in ("data/cache", "my code"):
        (tmp_path / folder).mkdir(parents=True)
    for name in ("data/a", "data/cache/b", "my code/c", "d"):
        (tmp_path / name).write_text("x")
    (tmp_path / "data/loop").symlink_to(tmp_path)
    with closing(sqlite3.connect(tmp_path / "data/store")) as database:
        database.execute("create table a (b)")
    mounts = parse_mounts("1 0 0:1 / /data rw - ext4 a rw\n2 0 0:1 / /my\\040code ro - ext4 a ro")
    agent = CensusAgent(str(tmp_path), mounts)

    listed = agent.perform(ListFiles(("/data",), 0, ("/data/cache",), 10))

    assert (sorted(listed.files), listed.databases) == (
        ["/d", "/data/a", "/data/store"],
        ["/data/store"],
    )
    assert not agent.perform(ListFiles(("/data",), 0, (), 2)).is_complete
    with pytest.raises(FileNotFoundError):  # the container has exited
        CensusAgent(str(tmp_path / "gone"), {}).perform(InspectPaths(["/d"]))


def test_a_collation_of_the_application_is_no_damage():
    """A page of zeros is."""
    with closing(sqlite3.connect(":memory:")) as database:
        database.create_collation("own", lambda a, b: (a > b) - (a < b))
        database.executescript(
            "create table a (b text collate own unique); insert into a values (1)"
        )
        image = bytearray(database.serialize())
    contents = read_database(image, is_exempt=lambda _: False)
    assert (contents.damage, {*contents.tables, *contents.unread}) == ("", {"a"})

    image[4096:8192] = bytes(4096)
    after = read_database(image, is_exempt=lambda _: False, like=contents)
    assert after.damage


def test_the_folder_that_got_most_files_of_the_writes_comes_first():
    """One that got a file for fewer than half of them is left out."""
    counts = {"/data/archive": 3, "/data/cache": 1, "/data/uploads": 4}
    files = {f"{folder}/note-{n}": NEW for folder, count in counts.items() for n in range(count)}
    folders = find_new_folders("web", census({}), census(files), writes=4)
    assert [folder.path for folder in folders] == ["/data/uploads", "/data/archive"]
