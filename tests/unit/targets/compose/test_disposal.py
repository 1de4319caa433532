"""A file must survive unless there is evidence that it is disposable."""

import os

import pytest

from straybit.chaos.history.own_data import Place
from straybit.targets.compose.description.own_data import OwnDataSettings
from straybit.targets.compose.own_data.census import LAYER, Census, Storage
from straybit.targets.compose.own_data.disposal import (
    Disposal,
    Question,
    RestartTrace,
    Ruling,
    group_by_folder,
)
from straybit.targets.compose.own_data.fates import Aftermath, FileHistory
from straybit_faults.disk.census_agent import CensusAgent
from straybit_faults.disk.census_protocol import UNREAD, FileStatus, ListTimes, MarkUnread

STORAGES = {LAYER: Storage(Place.LAYER, "a"), "/data": Storage(Place.MOUNT, "")}
STARTED, TRIAL, RESTARTED = 100, 200, 205
OLD, OTHER, OF_START = FileStatus(5, 50), FileStatus(6, 60), FileStatus(5, 110)
RESTORED, NEW, EMPTY = FileStatus(6, 202), FileStatus(7, 210), FileStatus(0, 210)


def census(files, **fields):
    listed = {path: status for path, status in files.items() if status.size}
    return Census(storages=STORAGES, all_files=listed, started=STARTED, **fields)


def judge(old, now, *, earlier=None, digests=({}, {}), keep=(), is_restored=False, **facts):
    """Return the ruling on each lost file. Other facts are `had_crash`, and those of a restart."""
    history = FileHistory()
    history.add(census(old if earlier is None else earlier))
    before = history.add(census(old, digests=digests[0]))
    if is_restored:
        before = before.until_disaster(census(old))
    after = Aftermath(
        files={path: now.get(path) for path in old},
        digests=digests[1],
        discarded={LAYER},
        began=TRIAL,
        started=RESTARTED,
        had_crash=facts.pop("had_crash", False),
    )
    disposal = Disposal(
        before=before,
        after=after,
        list_now=lambda: census(now),
        must_keep=OwnDataSettings(keep=keep).must_keep,
    )
    trace = RestartTrace(**facts) if facts else None
    return {path: disposal.rule(path, fate, trace) for path, fate in before.find_fates(after)}


def harmed(*files, **facts):
    return {path for path, ruling in judge(*files, **facts).items() if ruling.evidence}


@pytest.mark.parametrize(
    "path",
    ["/srv/17.jpg", "/srv/cache/a", "/srv/tmp/a", "/tmpfiles/a", "/srv/app.log", "/srv/block"],
)
@pytest.mark.parametrize("status", [OLD, OF_START])
def test_a_file_that_a_new_container_lacks_is_lost(path, status):
    """Neither a telling word in its path nor its age excuses it."""
    assert harmed({path: status}, {}) == {path}


@pytest.mark.parametrize(
    "path",
    [
        "/tmp/previews/a.html",
        "/var/log/nginx/access.log.1",
        "/app/migrations/__pycache__/0001_initial.cpython-312.pyc",
        "/home/app/.cache/pip/a",
        "/home/app/.bash_history",
        "/app/server.pid",
        "/app/LOCK",
    ],
)
def test_a_convention_declares_a_file_disposable_unless_the_description_keeps_it(path):
    """`keep` takes a folder or a pattern."""
    assert judge({path: OLD}, {})[path].disposable
    assert harmed({path: OLD}, {}, keep=(path.rpartition("/")[0] + "/",)) == {path}
    assert harmed({path: OLD}, {}, keep=(f"*{path[-4:]}",)) == {path}


def test_a_tag_marks_only_its_own_folder_as_a_cache():
    """A large file is no lock, either."""
    old = {"/a/b/CACHEDIR.TAG": OLD, "/a/b/c/d": OLD, "/a/bc": OLD, "/x.lock": FileStatus(999, 1)}
    assert harmed(old, {}) == {"/a/bc", "/x.lock"}


def test_a_file_that_keeps_changing_must_survive_a_new_container():
    """In a volume, it need not keep its bytes."""
    earlier = {"/srv/state": OLD, "/data/state": OLD}
    old = dict.fromkeys(earlier, OF_START)
    assert harmed(old, {"/data/state": NEW}, earlier=earlier) == {"/srv/state"}


def test_only_the_same_bytes_need_no_restart():
    """A new secret key has the size of the old one."""
    old, now = {"/srv/a": OLD}, {"/srv/a": FileStatus(5, 210)}
    assert judge(old, now, digests=({"/srv/a": "x"}, {"/srv/a": "x"}))["/srv/a"].disposable
    rulings = judge(old, now, digests=({"/srv/a": "x"}, {"/srv/a": "y"}))
    assert rulings == {"/srv/a": Question(["/srv/a"])}


def test_an_edit_of_a_file_of_the_image_is_lost():
    """The new container has the version of the image."""
    assert harmed({"/etc/app.conf": OLD}, {"/etc/app.conf": FileStatus(3, 10)})


def test_a_restart_tells_a_log_from_a_write_ahead_log():
    """The old parts of each follow the one that is made again."""
    old = dict.fromkeys(["/a/app.log", "/a/app.log.2.gz", "/db/0003.log", "/db/0007.log"], OLD)
    now = {"/a/app.log": NEW, "/db/0003.log": NEW}
    assert harmed(old, now, unread={"/a/app.log"}) == {"/db/0003.log", "/db/0007.log"}


def test_a_new_upload_does_not_excuse_the_others():
    """Their names differ only in a number, like the parts of a log."""
    old = {"/srv/1.jpg": OLD, "/srv/17.jpg": OLD}
    assert "/srv/17.jpg" in harmed(old, {"/srv/1.jpg": NEW}, unread={"/srv/1.jpg"})


def test_a_generated_file_of_settings_is_disposable():
    """It has the new host name. State that was read and saved again would have another size."""
    old = {"/etc/a.conf": FileStatus(7, 110), "/srv/state": OF_START}
    now = dict.fromkeys(old, NEW)
    digests = {"/etc/a.conf": "x"}, {"/etc/a.conf": "y"}
    assert harmed(old, now, digests=digests, read_after_write=set(old)) == {"/srv/state"}


def test_without_a_record_of_reads_nothing_is_excused():
    """That is a gap."""
    rulings = judge({"/srv/a": OLD}, {"/srv/a": NEW}, why_blind="noatime")
    assert rulings == {"/srv/a": Ruling(why_unread="noatime")}


EXPORTS = {"/data/exports/a.csv": OLD, "/data/exports/b.csv": OTHER}
ONE_LEFT = {"/data/exports/b.csv": OTHER}


def test_an_expired_file_is_housekeeping():
    """After a crash, it takes evidence that the same happens without one."""
    assert not harmed(EXPORTS, ONE_LEFT)
    assert not harmed(EXPORTS, ONE_LEFT, had_crash=True, weeded={"/data/exports"})
    earlier = {**EXPORTS, "/data/exports/c.csv": OLD}
    assert not harmed(EXPORTS, ONE_LEFT, had_crash=True, earlier=earlier)
    assert harmed(EXPORTS, ONE_LEFT, had_crash=True, weeded=()) == {"/data/exports/a.csv"}


@pytest.mark.parametrize("now", [{"/data/key": NEW}, {"/data/exports/c.csv": NEW}])
def test_a_start_that_empties_a_folder_loses_data(now):
    """Neither another folder nor a new file hides that."""
    assert harmed(EXPORTS, now, weeded=()) == set(EXPORTS)


def test_a_session_that_straybit_has_begun_is_not_at_rest():
    """Each request rewrites it. An older file counts, and so does one that nobody has rewritten."""
    old, now = (
        {"/data/a": OF_START, "/data/b": OLD},
        {"/data/a": FileStatus(0, 202), "/data/b": OLD},
    )
    assert not harmed(old, now, earlier={"/data/b": OLD})
    assert harmed(old, now) == {"/data/a"}
    unsynced = now | {"/data/a": FileStatus(0, OF_START.written)}
    assert harmed(old, unsynced, earlier={"/data/b": OLD}) == {"/data/a"}


def test_a_compaction_removes_a_whole_block():
    """Its folder has a generated name, so the other blocks count as staying."""
    first, second = (f"/data/01HZX3V9K7Q2M4N6P8R0S2T4V{end}/chunks/1" for end in "AB")
    assert not harmed({first: OLD, second: OTHER}, {second: OTHER})


def test_a_rotated_log_and_a_moved_file_are_no_loss():
    """An emptied upload is one."""
    old = {"/data/logs/audit.log": OLD, "/data/in/a": OTHER, "/data/up/b": OLD}
    now = {
        "/data/logs/audit.log": EMPTY,
        "/data/logs/audit.log.1": NEW,
        "/data/done/a": OTHER,
        "/data/up/b": EMPTY,
    }
    assert harmed(old, now, had_crash=True) == {"/data/up/b"}


def test_an_old_file_must_keep_its_bytes_unless_it_is_written():
    """Only its time shows a write."""
    old = {"/data/a": OLD, "/data/b": OLD}
    assert harmed(old, {"/data/a": FileStatus(2, 50), "/data/b": NEW}) == {"/data/a"}


def test_a_restore_owes_a_key_that_a_start_makes_only_if_it_is_missing():
    """Each start writes to the settings, so they may well have been restored."""
    old = {"/data/a": OTHER, "/data/key": OLD, "/data/settings": OLD, "/data/upload": OLD}
    now = {"/data/a": RESTORED, "/data/key": NEW, "/data/settings": NEW}
    lost = harmed(old, now, is_restored=True, written={"/data/settings"})
    assert lost == {"/data/key", "/data/upload"}


def test_one_lost_file_among_many_disposable_ones_comes_first():
    """A history has only some folders for each reason."""
    old = {f"/app/{number}x/__pycache__/a.pyc": OLD for number in range(10, 99)} | {"/srv/a": OLD}
    rulings = judge(old, {})
    changes = group_by_folder(census(old), dict.fromkeys(old, "missing"), rulings, lambda _: False)
    assert (
        [change.folder for change in changes if change.evidence] == [changes[0].folder] == ["/srv"]
    )


def test_the_agent_sees_which_marked_file_was_read(tmp_path):
    """Appending is no read. Where the file system records none, nothing is marked."""
    for name in ("log", "state"):
        (tmp_path / name).write_text("x")
    agent = CensusAgent(str(tmp_path), {})
    marked = agent.perform(MarkUnread(["/log", "/state", "/missing"]))
    with (tmp_path / "log").open("a") as log:
        log.write("y")
    (tmp_path / "state").read_text()

    times = agent.perform(ListTimes(["/"]))

    reads = {path: times[path].read != UNREAD for path in marked}
    records_reads = not os.statvfs(tmp_path).f_flag & getattr(os, "ST_NOATIME", 0)
    assert reads == ({"/log": False, "/state": True} if records_reads else {})
