"""The files and the SQLite of an application, each with a planted loss."""

import json

import pytest
from following_advice import run_steps
from small_applications import (
    POLICY,
    SERVE,
    WEB,
    failure_of,
    gaps_of,
    notes_of,
    original_of,
    passes,
    python,
)

from straybit import DownAndUp, Kill, Reboot, TrialFailed
from straybit.report.suite.saving_steps import describe_steps

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

GALLERY = f"""
import os, sqlite3, time
FILE, UPLOADS = os.environ["FILE"], os.environ["UPLOADS"]
for folder in (os.path.dirname(FILE), UPLOADS, "/tmp/sessions"):
    os.makedirs(folder, exist_ok=True)
open("/tmp/web.pid", "w").write(str(time.time()))
db = sqlite3.connect(FILE, check_same_thread=False, isolation_level=None)
db.executescript("pragma journal_mode = wal; pragma synchronous = full;" + os.environ["SCHEMA"])
def answer(request):
    print(request.path, file=open("/data/access.log", "a"))
    open(f"/tmp/sessions/{{time.time_ns()}}", "w").write("guest")
    if request.path == "/upload":
        name = f"photo-{{time.time_ns()}}.jpg"
        os.makedirs(f"{{UPLOADS}}/2027/01", exist_ok=True)
        open(f"{{UPLOADS}}/2027/01/{{name}}", "w").write("secret pixels")
        db.execute("insert into photos (path) values (?)", [f"2027/01/{{name}}"])
    return "gallery"
{SERVE}"""
TABLE = "create table if not exists photos (id integer primary key, path)"
UPLOAD = "curl -fsS web:8000/upload"
DESCRIPTION = {"callers": {"web": WEB}, "own_data": {"web": {}}, "prepare": f"{UPLOAD}; {UPLOAD}"}


def gallery(file="/data/photos.db", uploads="/data/uploads", schema=TABLE, mounts=(), **settings):
    environment = {"FILE": file, "UPLOADS": uploads, "SCHEMA": schema}
    volumes = ["data:/data", *mounts]
    return {"web": python(GALLERY, environment=environment, volumes=volumes, **POLICY, **settings)}


def upload_in_original(project):
    request = "import urllib.request as u; u.urlopen('http://localhost:8000/upload')"
    script = f'until python -c "{request}" 2>/dev/null; do sleep 0.2; done'
    (project.folder / "upload.sh").write_text(script)
    project.run("docker compose up --detach")
    project.run("docker compose cp upload.sh web:/tmp/upload.sh")
    project.run("docker compose exec -T web sh /tmp/upload.sh")


def test_data_in_a_volume_survives(start):
    """Its log, its pid file and its sessions fail nothing."""
    cluster = start(gallery(), DESCRIPTION, volumes=["data"])
    for fault in (Reboot(), DownAndUp()):
        notes = notes_of(passes(cluster, fault))
    assert "compared 2 rows of your table /data/photos.db:photos" in notes
    assert "disposable: /tmp/sessions (in a place for temporary files)" in notes
    assert "/data/access.log" not in notes
    assert "no data yet" not in notes


@pytest.mark.parametrize(
    ("settings", "place"),
    [
        ({}, "in no volume"),
        ({"mounts": ["/srv/uploads"]}, "in an anonymous volume"),
        ({"tmpfs": ["/srv/uploads"]}, "in a tmpfs"),
    ],
    ids=["layer", "anonymous", "tmpfs"],
)
def test_uploads_must_survive(start, settings, place):
    """The failure has the folder, the count, an example and both remedies, but no contents."""
    cluster = start(gallery(uploads="/srv/uploads", **settings), DESCRIPTION, volumes=["data"])
    message = failure_of(cluster, DownAndUp())
    assert "your folder /srv/uploads in web has lost 2 files, such as /srv/uploads/2027" in message
    assert f"which nothing makes again. It is {place}" in message
    assert 'volumes: ["web-srv-uploads:/srv/uploads"]' in message
    assert 'add to own_data:\n    web: {exempt: ["/srv/uploads"]}' in message
    assert "secret" not in message


COUNTER = f"""
import os
os.makedirs("/srv/journal", exist_ok=True)
os.makedirs("/srv/output", exist_ok=True)
journal = open("/srv/journal/0001", "a+", buffering=1)
journal.seek(0)
print(os.urandom(8).hex(), "entries:", len(journal.readlines()), file=open("/srv/output/a", "a"))
def answer(request):
    if request.path == "/upload":
        print("an entry", file=journal)
    return "counter"
{SERVE}"""


@pytest.mark.parametrize("mounts", [[], ["/srv"]], ids=["layer", "anonymous"])
def test_a_restart_tells_state_from_a_log(start, mounts):
    """Both only grow, and a new container makes both again."""
    cluster = start({"web": python(COUNTER, volumes=mounts, **POLICY)}, DESCRIPTION)
    message = failure_of(cluster, DownAndUp())
    assert "content of 1 file, such as /srv/journal/0001, which a restart reads back" in message
    assert "such as /srv/output" not in message


def test_a_log_is_listed_as_disposable(start):
    """The application works on after the restart that shows it."""
    description = {**DESCRIPTION, "prepare": "true"}
    cluster = start({"web": python(COUNTER, **POLICY)}, description)
    notes = notes_of(passes(cluster, DownAndUp()))
    assert "disposable: /srv/output/a (it is made again, and no restart reads it)" in notes
    passes(cluster, Kill("web"))


def test_a_busy_start_gets_the_time_to_make_its_files_again(start):
    """The service answers long before it has built them."""
    source = f"""
import os, threading, time
def build():
    end = time.monotonic() + 10
    while time.monotonic() < end:
        pass
    open("/srv/assets", "w").write("compiled")
threading.Thread(target=build).start()
answer = lambda request: request.path == "/" or os.stat("/srv/assets").st_size
{SERVE}"""
    description = {**DESCRIPTION, "prepare": "until curl -fs web:8000/built; do sleep 0.5; done"}
    notes = notes_of(passes(start({"web": python(source, **POLICY)}, description), DownAndUp()))
    assert "/srv/assets (a new container makes the same bytes again)" in notes


def test_keep_overrules_a_convention(start):
    """This application has its uploads in /tmp."""
    description = {**DESCRIPTION, "own_data": {"web": {"keep": ["/tmp/uploads"]}}}
    cluster = start(gallery(uploads="/tmp/uploads"), description, volumes=["data"])
    assert "your folder /tmp/uploads in web has lost 2 files" in failure_of(cluster, DownAndUp())


def test_the_line_of_the_failure_exempts_a_folder(start):
    """It then gets no warning either."""
    description = {**DESCRIPTION, "own_data": {"web": {"exempt": ["/srv/uploads"]}}}
    cluster = start(gallery(uploads="/srv/uploads"), description, volumes=["data"])
    notes = notes_of(passes(cluster, DownAndUp()))
    assert "`exempt` leaves out /srv/uploads" in notes
    assert notes.count("/srv/uploads") == 1


def test_a_new_volume_that_hides_uploads_is_named_with_commands_that_keep_them(
    start, project, monkeypatch
):
    """The user has added the volume that a failure suggests, but has not run `up` yet."""
    project.write(gallery(uploads="/srv/uploads"), volumes={"data": {}})
    upload_in_original(project)
    services = gallery(uploads="/srv/uploads", mounts=["uploads:/srv/uploads"])
    cluster = start(services, DESCRIPTION, volumes=["data", "uploads"])
    assert "Your next `up` loses 1 file" in gaps_of(cluster)

    unsaved = cluster._site.system.backend.find_unsaved(has_failed=False)
    steps = "\n".join(describe_steps(unsaved))
    assert "agree to it with `GO_AHEAD=yes`" in steps, "the new volume is a pending update"
    monkeypatch.setenv("GO_AHEAD", "yes")
    run_steps(project, steps)
    found = project.run(f"{original_of(project)} exec -T web find /srv/uploads -type f")
    assert found.startswith("/srv/uploads/2027/01/photo-")


def test_the_steps_save_a_folder_that_the_original_first_wrote_during_the_run(start, project):
    """Neither the seed nor the advice of an earlier test has seen it."""
    project.write(gallery(), volumes={"data": {}})
    upload_in_original(project)
    cluster = start(gallery(), {**DESCRIPTION, "prepare": "true"}, volumes=["data"])
    host = cluster._site.system.backend
    earlier = host.find_unsaved(has_failed=True)
    project.run(f"{original_of(project)} exec -T web sh -c 'mkdir /srv/late; echo 1 >/srv/late/a'")
    later = host.find_unsaved(has_failed=True)
    assert [one.path for one in later.paths if one not in earlier.paths] == ["/srv/late"]


def test_sqlite_beside_the_volume_is_lost_although_it_is_made_again(start):
    """A kill keeps the container, and so loses nothing."""
    cluster = start(gallery(file="/app/data/photos.db"), DESCRIPTION, volumes=["data"])
    passes(cluster, Kill("web"))
    message = failure_of(cluster, DownAndUp())
    assert "your table /app/data/photos.db:photos in web has lost the 2 rows it had" in message
    assert "web keeps data in /app/data, which is in no volume" in message


def test_the_first_start_of_the_copy_does_not_hide_a_wipe(start, project):
    """The original has the row, and still has it afterwards."""
    services = gallery(schema=f"drop table if exists photos; {TABLE}")
    project.write(services, volumes={"data": {}})
    upload_in_original(project)
    cluster = start(services, {**DESCRIPTION, "prepare": "true"}, volumes=["data"], budget_s=3)
    message = failure_of(cluster, Kill("web"))
    assert "has lost the 1 row it had in your own application after the start of web" in message
    count = (
        "import sqlite3; print(*sqlite3.connect('/data/photos.db').execute('select 7 from photos'))"
    )
    in_original = f"{original_of(project)} exec -T web"
    assert project.run(f'{in_original} python -c "{count}"').strip() == "(7,)"


@pytest.mark.parametrize(
    ("damage", "words"),
    [
        (": >/data/uploads/2027/01/*", "has lost the content of 1 file"),
        (
            "f=$(ls /data/uploads/*/*/*); cp -p $f /f; echo -n S 1<>$f; touch -r /f $f",
            "has other bytes in 1 file",
        ),
    ],
    ids=["emptied", "flipped"],
)
def test_an_old_file_in_a_volume_must_be_unchanged(start, project, damage, words):
    """A command of the test plants what a disk would do."""
    project.write(gallery(), volumes={"data": {}})
    upload_in_original(project)
    cluster = start(gallery(), {**DESCRIPTION, "prepare": "true"}, volumes=["data"])
    with pytest.raises(TrialFailed, match=f"your folder /data/uploads in web {words}"):
        with cluster.trial(Reboot()):
            cluster.exec("web", f"bash -c '{damage}; sync'")


def test_a_damaged_database_fails_its_integrity_check(start):
    """The application does not read that page, so nothing else notices."""
    schema = (
        f"{TABLE}; create table if not exists old as select 'x'; pragma wal_checkpoint(truncate)"
    )
    cluster = start(gallery(schema=schema), DESCRIPTION, volumes=["data"])
    with pytest.raises(TrialFailed, match=r"/data/photos\.db in web fails its integrity check"):
        with cluster.trial(Reboot()):
            cluster.exec(
                "web",
                "dd if=/dev/zero of=/data/photos.db bs=4096 seek=2 count=1 conv=notrunc,fsync",
            )


PAGE = f"""
import os
def answer(request):
    if request.path == "/upload":
        os.makedirs("/srv/pages")
        open("/srv/pages/a", "w").write("text")
        open("/srv/pages/cat.png", "w").write("pixels")
        open("/data/has-pages", "w").write("yes")
    return os.stat("/srv/pages/a").st_size if os.path.exists("/data/has-pages") else ""
{SERVE}"""


def test_a_page_that_fails_for_its_lost_files_names_them(start):
    """There is no database, and the application does not recover."""
    web = python(PAGE, volumes=["data:/data"])
    description = {**DESCRIPTION, "prepare": UPLOAD}
    cluster = start({"web": web}, description, volumes=["data"], budget_s=3)
    assert "your folder /srv/pages in web has lost 2 files" in failure_of(cluster, DownAndUp())


def test_uploads_that_are_lost_with_their_rows_are_named(start, project):
    """The commands of the failure then move the database into its new volume."""
    services = gallery(file="/app/data/photos.db", uploads="/srv/uploads")
    project.write(services, volumes={"data": {}})
    upload_in_original(project)
    cluster = start(services, DESCRIPTION, volumes=["data"])
    message = failure_of(cluster, DownAndUp())
    assert "web keeps data in /srv/uploads, which is in no volume" in message

    unsaved = cluster._site.system.backend.find_unsaved(has_failed=True)
    mended = gallery(file="/app/data/photos.db", mounts=["photos:/app/data"])
    project.write(mended, volumes={"data": {}, "photos": {}})
    run_steps(project, "\n".join(describe_steps(unsaved)))
    select = "print(*sqlite3.connect('/app/data/photos.db').execute('select path from photos'))"
    rows = project.run(f'{original_of(project)} exec -T web python -c "import sqlite3; {select}"')
    assert rows.count("photo-") == 1


def test_init_lists_the_data_and_an_empty_application_is_not_intact(project):
    """The draft turns red once the application has been used."""
    services = gallery(file="/app/data/photos.db", uploads="/srv/uploads")
    services["web"]["command"][-1] = GALLERY.replace("/data/access.log", "/tmp/access.log")
    project.write(services, volumes={"data": {}})
    assert "A new container loses data: web keeps the SQLite file" in project.init()
    output = project.run("pytest chaos-tests -k down_and_up")
    assert "no data yet" in output
    assert "intact" not in output

    upload_in_original(project)
    project.run("docker compose restart --timeout=0")
    output = project.run("straybit init --file compose.yaml --data-json data.json used")
    assert 'volumes: ["web-app-data:/app/data", "web-srv-uploads:/srv/uploads"]' in output
    places = json.loads((project.folder / "data.json").read_text())["data"]
    uploads = {"service": "web", "kind": "folder", "path": "/srv/uploads", "place": "layer"}
    assert {**uploads, "files": 1, "size": 13, "is_data": True, "survives": False} in places
    assert "has lost the 1 row it had" in project.run("pytest used -k down_and_up", exit_codes=[1])
