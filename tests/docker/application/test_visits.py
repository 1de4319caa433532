"""Applications that only a visit uses, each with a planted mistake and its safe twin."""

import json
import subprocess
from pathlib import Path

import notebook
import pytest
from small_applications import POLICY, REDIS, SERVE, STORE, WEB, failure_of, gaps_of, passes, python

from straybit import FullDisk, Kill, Reboot, TrialFailed
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.trial.acceptance import risks_behind

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

DESCRIPTION = {
    "callers": {"web": {"ports": [8000]}},
    "own_data": {"web": {}},
    "visits": "visit.yaml",
}
ON_DISK = """
import os
def save(path, text, *, in_place=False):
    with open(path if in_place else "/data/new", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    if not in_place:
        os.rename("/data/new", path)
    folder = os.open("/data", os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)
def load(path, default):
    return open(path).read() if os.path.exists(path) else default
"""


def notebook_with(project, visit, changes):
    """Return the services of a notebook with some more source, and write its visit."""
    (project.folder / "visit.yaml").write_text(visit)
    (project.folder / ".env").write_text(f"NOTEBOOK_PASSWORD='{notebook.PASSWORD}'\n")
    source = f"{Path(notebook.__file__).read_text()}{ON_DISK}"
    source += f"app = Notebook(('', 8000))\n{changes}\napp.serve_forever()"
    web = python(source.replace("$", "$$"), volumes=["data:/data"], **POLICY)
    return {"web": web | {"ports": ["127.0.0.1::8000"]}}


# -- the login -------------------------------------------------------------------------------------

LASTING_NOTES = """
app.notes = dict(enumerate(json.loads(load("/data/notes", "[]")), 1))
def add_note(text):
    with app.lock:
        app.notes[len(app.notes) + 1] = text
        save("/data/notes", json.dumps(list(app.notes.values())))
        return len(app.notes)
app.add_note = add_note
"""
BROKEN_LOGIN = """
class AnySession(set):
    __contains__ = lambda *_: True
app.sessions = AnySession()
if app.notes:
    app.flaws.add("no login")
"""


def test_a_session_that_a_restart_ends_is_no_loss(start, project):
    """The visit logs in again, with a password from `.env`."""
    cluster = start(
        notebook_with(project, notebook.NOTES, LASTING_NOTES), DESCRIPTION, volumes=["data"]
    )
    passes(cluster, Kill("web"))
    passes(cluster, Reboot())


def test_a_login_that_breaks_after_a_restart_is_named(start, project):
    """The old session goes on, so all writes and reads succeed."""
    services = notebook_with(project, notebook.NOTES, LASTING_NOTES + BROKEN_LOGIN)
    cluster = start(services, DESCRIPTION, volumes=["data"], budget_s=5)
    with pytest.raises(TrialFailed, match="`POST /login` in line 7 of visit.yaml") as failure:
        passes(cluster, Kill("web"))
    assert list(map(str, risks_behind(failure.value))) == ["no recovery"]
    assert notebook.PASSWORD not in str(failure.value)


SESSIONS_IN_REDIS = """
import redis
class Sessions(set):
    def add(self, session):
        redis.Redis("db").sadd("sessions", session)
        super().add(session)
app.sessions = Sessions()
"""


@pytest.mark.parametrize("changes", [SESSIONS_IN_REDIS, ""], ids=["used", "unused"])
def test_the_login_is_the_check_of_a_store_that_it_reaches(start, project, changes):
    """No id goes to that store."""
    services = notebook_with(project, notebook.NOTES, changes) | {"db": REDIS}
    services["web"]["environment"] = {"REDIS_URL": "redis://db:6379"}
    cluster = start(services, DESCRIPTION | STORE, volumes=["data"])
    assert ("web with db: nothing shows" in gaps_of(cluster)) == (not changes)


# -- edits -----------------------------------------------------------------------------------------

SETTING_IN_FILE = """
import itertools
sizes = itertools.count(0, 5000)  # or else the blocks of the old content would do
def save_setting(handler, text):
    try:
        save("/data/setting", text + " " * next(sizes), in_place={in_place})
    except OSError:
        return 507, "No space left"
    return 200, "Saved"
Handler.save_setting = save_setting
Notebook.setting = property(lambda _: load("/data/setting", "default"))
"""


def test_a_setting_that_a_refused_save_empties_is_lost(start, project):
    """A later save succeeds, so in the end the page shows the last acknowledged value."""
    services = notebook_with(project, notebook.SETTING, SETTING_IN_FILE.format(in_place=True))
    cluster = start(services, DESCRIPTION, volumes=["data"])
    message = failure_of(cluster, FullDisk("web"))
    assert "OLD DATA" in message
    assert "/data/setting" in message


def test_a_setting_that_is_renamed_survives(start, project):
    """That each edit replaces the one before is no loss."""
    services = notebook_with(project, notebook.SETTING, SETTING_IN_FILE.format(in_place=False))
    cluster = start(services, DESCRIPTION, volumes=["data"])
    for fault in (FullDisk("web"), Kill("web"), Reboot()):
        history = passes(cluster, fault).history
        assert not record_data(history, zero=history.start).has_no_data


SETTING_IN_SQLITE = """
import sqlite3
def run(*statement):
    with sqlite3.connect("/data/app.db", timeout=9) as db:
        db.execute("pragma synchronous = extra")
        return db.execute(*statement).fetchall()
run("create table if not exists settings as select 'title' as name, 'default' as value")
def save_setting(handler, text):
    run("update settings set value = ?", [text])
    return 200, "Saved"
Handler.save_setting = save_setting
Notebook.setting = property(lambda _: run("select value from settings")[0][0])
"""


def test_an_edited_row_is_no_damage_to_old_data(start, project):
    """The rows of SQLite are compared before and after each fault."""
    services = notebook_with(project, notebook.SETTING, SETTING_IN_SQLITE)
    cluster = start(services, DESCRIPTION, volumes=["data"])
    assert not cluster.missing_writes("web")
    passes(cluster, Reboot())


# -- a broker without a driver ---------------------------------------------------------------------

BROKER = """
import socketserver, time
class Client(socketserver.StreamRequestHandler):
    def handle(self):
        line = self.rfile.readline()
        with open("/data/jobs", "ab+", buffering=0) as jobs:
            if line != b"subscribe\\n":
                jobs.write(line)
                return self.wfile.write(b"ok")
            jobs.seek(0)
            while True:
                self.wfile.write(jobs.read())
                time.sleep(0.02)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Client).serve_forever()
"""
PRODUCER = f"""
import os, socket
def answer(request):
    _, action, id = (request.path + "/").split("/")[:3]
    if action == "add":
        with socket.create_connection(("broker", 7000), 3) as broker:
            broker.sendall(id.encode() + b"\\n")
            assert broker.recv(2) == b"ok"
    return id if action == "done" and os.path.exists("/done/" + id) else "hello"
{SERVE}"""
WORKER = """
import contextlib, os, socket, time
has_worked = False
while True:
    with contextlib.suppress(OSError), socket.create_connection(("broker", 7000)) as broker:
        if not has_worked or os.environ["SUBSCRIBES_AGAIN"] or not os.listdir("/done"):
            broker.sendall(b"subscribe\\n")
        has_worked = True
        for line in broker.makefile():
            open("/done/" + line.strip(), "w").close()
    time.sleep(0.2)
"""
JOBS = """\
format: 1
address: http://web:8000
write:
  - send: GET /add/{{ID}}
read:
  - send: GET /done/{{ID}}
"""


def with_broker(*, subscribes_again):
    shared = {"volumes": ["done:/done"], "depends_on": ["broker"], **POLICY}
    environment = {"SUBSCRIBES_AGAIN": "yes" * subscribes_again}
    return {
        "broker": python(BROKER, volumes=["jobs:/data"], **POLICY),
        "web": python(PRODUCER, **shared),
        "worker": python(WORKER, environment=environment, **shared),
    }


def test_a_drafted_test_finds_a_worker_that_stops_receiving(project):
    """It runs, and it even connects again."""
    project.write(with_broker(subscribes_again=False), volumes={"jobs": {}, "done": {}})
    project.init()
    (project.description.parent / "visit.yaml").write_text(JOBS)
    with project.description.open("a") as description:
        description.write("  visits: [visit.yaml]\n")
    output = project.run(
        "pytest chaos-tests -k killed_service_loses_no_write_in_broker", exit_codes=[1]
    )
    assert "acknowledged writes are missing" in output
    assert "still in /data/jobs of broker" in output
    assert "worker: only that it runs" not in output


def test_a_worker_that_subscribes_again_passes(start, project):
    """That is the remedy."""
    (project.folder / "visit.yaml").write_text(JOBS)
    cluster = start(with_broker(subscribes_again=True), DESCRIPTION, volumes=["jobs", "done"])
    passes(cluster, Kill("broker"))


# -- the proof alone -------------------------------------------------------------------------------


def test_the_proof_is_repeated_on_the_running_copy_after_an_edit(project):
    """It also tries the commands, and tells when each of their writes replaces the one before."""
    services = notebook_with(project, notebook.NOTES.replace("json: id", "json: key"), "")
    project.write(services, volumes={"data": {}})
    project.description.parent.mkdir()
    head = "x-straybit-for: ../compose.yaml\nx-straybit:\n  visits: ../visit.yaml\n"
    pair = "  write: echo $$ID {} ids\n  read: cat ids\n"
    project.description.write_text(head + pair.format(">"))
    with subprocess.Popen(
        ["straybit", "prove", "--again"],
        cwd=project.folder,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        visit, commands = process.stdout.readline(), process.stdout.readline()
        (project.folder / "visit.yaml").write_text(notebook.NOTES)
        project.description.write_text(head + pair.format(">>"))
        process.stdin.write("\n")
        process.stdin.close()
        rest = process.stdout.read()
    assert "`POST /notes` in line 11 of visit.yaml got a reply without JSON with key" in visit
    assert "each write replaces the one before" in commands
    assert (rest.count("proven  "), process.returncode) == (2, 0)


# -- pools -----------------------------------------------------------------------------------------

POOLED = f"""
import itertools, redis
from redis.backoff import NoBackoff
from redis.retry import Retry
def connect():
    client = redis.Redis("db", single_connection_client=True, retry=Retry(NoBackoff(), 0))
    client.ping()
    return client
pool = itertools.cycle([connect() for _ in range(12)])
def answer(request):
    _, action, id = (request.path + "/").split("/")[:3]
    if action == "add":
        return next(pool).sadd("notes", id)
    return next(pool).smembers("notes") if action == "all" else "hello"
{SERVE}"""
POOLED_SERVICES = {
    "db": REDIS | {"healthcheck": {"test": "redis-cli ping", "interval": "0.5s", "retries": 60}},
    "web": python(
        POOLED,
        depends_on={"db": {"condition": "service_healthy"}},
        healthcheck={"test": "bash -c '</dev/tcp/web/8000'", "interval": "0.5s", "retries": 60},
    ),
}
POOLED_WRITES = {
    "callers": {"web": WEB},
    "write": "curl web:8000/add/$$ID",
    "read": "curl web:8000/all",
}
POOLED_PREPARE = {"prepare": "curl -f web:8000/add/first"}


@pytest.mark.parametrize("more", [{}, POOLED_PREPARE])
def test_a_pool_that_straybit_has_closed_fails_no_first_request(start, more):
    """Its pages use no connection, and each of twelve fails once."""
    passes(start(POOLED_SERVICES, POOLED_WRITES | more, volumes=["data"]), Kill("web"))


def describe_pool(project, settings):
    project.write(POOLED_SERVICES, volumes={"data": {}})
    project.description.parent.mkdir()
    text = f"x-straybit-for: ../compose.yaml\nx-straybit: {json.dumps(settings)}\n"
    project.description.write_text(text)


def test_a_proof_closes_no_connection(project):
    """A recording starts its copy in the same way, and a person would get those errors."""
    describe_pool(project, POOLED_WRITES)
    assert "proven  " in project.run("straybit prove")


def test_a_closed_pool_does_not_stop_a_new_draft(project):
    """`init` runs `prepare`, too."""
    describe_pool(project, POOLED_WRITES | POOLED_PREPARE)
    project.run("straybit init")
    assert project.description.with_name("test_chaos.py").exists()
