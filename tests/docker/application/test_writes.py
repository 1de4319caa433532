"""Writes through an application, each with a planted mistake and its safe twin."""

import pytest
from small_applications import (
    POLICY,
    POSTGRES,
    REDIS,
    RUN_SQL,
    SERVE,
    STORE,
    WEB,
    failure_of,
    passes,
    python,
    with_advice,
)

from straybit import FullDisk, Kill, Reboot, RollingRestart, TrialFailed
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.acceptance import history_behind, risks_behind
from straybit.chaos.workload.once import application
from straybit.report.console.harm import summarize_harm

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

ROUTES = f"""
def answer(request):
    _, action, id = (request.path + "/").split("/")[:3]
    return {{"add": add, "all": list_all}}.get(action, str)(id)
{SERVE}"""
"""Calls the functions `add` and `list_all`."""
PAIR = {"write": "curl web:8000/add/$$ID", "read": "curl web:8000/all"}
CHECKED = {"callers": {"web": WEB}, "own_data": {"web": {}}}


# -- files -----------------------------------------------------------------------------------------

SYNC = """
import os, threading
def save(path, text):
    with open(path, "w") as file:
        file.write(text)
        file.flush()
        if os.environ["SYNCS"]:
            os.fsync(file.fileno())
def sync(folder):
    descriptor = os.open(folder, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)
"""
UPLOADS = f"""{SYNC}
import sqlite3, uuid
os.makedirs("/data/uploads", exist_ok=True)
def run(*statement):
    with sqlite3.connect("/data/app.db", timeout=9) as db:
        db.execute("pragma synchronous = extra")
        return db.execute(*statement).fetchall()
run("create table if not exists uploads (title, file)")
def add(id):
    name = uuid.uuid4().hex
    save(f"/data/uploads/{{name}}", id)
    sync("/data/uploads")
    run("insert into uploads values (?, ?)", [id, name])
    print(id, "x" * 9000, file=open("/data/access.log", "a"))
    return name
def list_all(name):
    return open(f"/data/uploads/{{name}}").read() if name else run("select title from uploads")
{ROUTES}"""
ONE_FILE = f"""{SYNC}
import json
lock = threading.RLock()
def list_all(_):
    try:
        with lock:
            return json.load(open("/data/notes"))
    except (OSError, ValueError):
        return []
def add(id):
    with lock:
        save(os.environ["TARGET"], json.dumps([*list_all(""), id + " " * 500]))
        os.rename(os.environ["TARGET"], "/data/notes")
        sync("/data")
{ROUTES}"""


def with_files(source, *, syncs, target=""):
    environment = {"SYNCS": "yes" * syncs, "TARGET": target}
    return {"web": python(source, environment=environment, volumes=["data:/data"], **POLICY)}


TWO_PAIRS = {
    "write": {"visitor/title": PAIR["write"], "visitor/upload": PAIR["write"]},
    "read": {"visitor/title": PAIR["read"], "visitor/upload": "curl web:8000/all/$$WRITTEN"},
}


def test_each_pair_has_its_own_result_and_only_the_latest_uploads_are_lost(start):
    """The log has the ids, too, and loses more bytes."""
    services = with_files(UPLOADS, syncs=False)
    cluster = start(services, CHECKED | TWO_PAIRS, volumes=["data"], budget_s=5)
    with pytest.raises(TrialFailed) as failure:
        passes(cluster, Reboot())
    message = with_advice(cluster, failure.value)

    assert list(map(str, risks_behind(failure.value))) == ["lost writes"]
    assert "the application (upload): " in message
    assert "the application (title)" not in message
    assert "those from before the trial are intact" in message
    assert "on web, /data/uploads/" in message
    assert "the row is still in the table uploads of /data/app.db, but its file is empty" in message


def test_synced_uploads_survive(start):
    """That is the remedy. The next image reads them, too."""
    cluster = start(with_files(UPLOADS, syncs=True), CHECKED | TWO_PAIRS, volumes=["data"])
    passes(cluster, Reboot())
    passes(cluster, RollingRestart("web", image="python:3.11-slim-bookworm"))


def test_a_file_that_is_written_in_place_loses_old_data_on_a_full_disk(start):
    """The application goes on with an empty file."""
    services = with_files(ONE_FILE, syncs=True, target="/data/notes")
    cluster = start(services, CHECKED | PAIR, volumes=["data"], budget_s=5)
    assert not cluster.missing_writes("web")
    message = failure_of(cluster, FullDisk("web"))
    assert "OLD DATA" in message
    assert "web empties /data/notes before it writes the new content" in message


def test_a_synced_file_that_is_renamed_survives(start):
    """That is the remedy for both."""
    services = with_files(ONE_FILE, syncs=True, target="/data/new")
    cluster = start(services, CHECKED | PAIR, volumes=["data"])
    passes(cluster, FullDisk("web"))
    passes(cluster, Reboot())


def test_a_rename_that_only_the_next_write_syncs_loses_the_last_write(start):
    """The reply is slow, so with writes at full speed, an acknowledged rename is always synced."""
    source = ONE_FILE.replace('        sync("/data")\n', "    threading.Event().wait(0.1)\n")
    services = with_files(source, syncs=True, target="/data/new")
    message = failure_of(start(services, CHECKED | PAIR, volumes=["data"], budget_s=5), Reboot())
    assert "\n1 of " in message
    assert "web renames a new file to /data/notes, but does not sync the folder" in message


def test_a_rename_without_a_sync_says_which_file_systems_forgive_it(start):
    """A maintainer could not repeat it otherwise."""
    services = with_files(ONE_FILE, syncs=False, target="/data/new")
    message = failure_of(start(services, CHECKED | PAIR, volumes=["data"], budget_s=5), Reboot())
    assert "web renames a new file to /data/notes without a sync. Some file systems" in message


LINES = f"""
import os, threading
lock = threading.RLock()
def list_all(_):
    with lock:
        return open("/data/notes").read() if os.path.exists("/data/notes") else ""
def add(id):
    with lock:
        old = list_all("") if os.environ["MODE"] == "w" else ""
        with open("/data/notes", os.environ["MODE"]) as file:
            print(old + id, file=file)
{ROUTES}"""


@pytest.mark.parametrize(
    ("mode", "cause", "remedy"),
    [
        ("w", "web overwrites /data/notes in place", "write to a temporary file"),
        ("a", "web does not sync what it appends to /data/notes", "call fsync on the file"),
    ],
    ids=["overwritten", "appended"],
)
def test_an_overwritten_file_is_told_from_one_that_lacks_a_sync(start, mode, cause, remedy):
    """Both programs leave the same bytes after each write."""
    web = python(LINES, environment={"MODE": mode}, volumes=["data:/data"], **POLICY)
    message = failure_of(start({"web": web}, CHECKED | PAIR, volumes=["data"]), Reboot())
    assert f"Likely cause: {cause}" in message
    assert f"To prevent it: {remedy}" in message


# -- a commit --------------------------------------------------------------------------------------

NOTES = f"""{RUN_SQL}
import os, threading
run("create table if not exists notes (id text)")
def add(id):
    delay = float(os.environ["DELAY"])
    insert = lambda: run(f"insert into notes values ('{{id}}')")
    threading.Timer(delay, insert).start() if delay else insert()
def list_all(_):
    with psycopg.connect("host=db user=postgres") as db:
        return db.execute("select * from notes").fetchall()
{ROUTES}"""


@pytest.mark.parametrize("delay_s", [0.3, 0], ids=["early", "safe"])
def test_an_answer_before_the_commit_is_named(start, delay_s):
    """The rush before the kill leaves it some writes to lose."""
    after_db = {"db": {"condition": "service_healthy"}}
    web = python(NOTES, environment={"DELAY": str(delay_s)}, depends_on=after_db, **POLICY)
    description = {"stores": {"db": {"kind": "postgres"}}, **CHECKED, **PAIR}
    cluster = start({"db": POSTGRES, "web": web}, description, volumes=["data"], budget_s=8)
    if delay_s:
        assert "web had answered, but never sent them to db" in failure_of(cluster, Kill("web"))
    else:
        passes(cluster, Kill("web"))


# -- workers ---------------------------------------------------------------------------------------

PRODUCER = f"""
import redis
store = redis.Redis("db")
add = lambda id: store.lpush("jobs", id)
list_all = lambda _: store.smembers("done")
{ROUTES}"""
WORKER = """
import os, redis, time
store, mode = redis.Redis("db"), os.environ["MODE"]
while mode == "again" and store.lmove("taken", "jobs"):
    pass
while True:
    id = store.blmove("jobs", "taken", 1, "RIGHT")
    if id and mode == "early":
        store.lrem("taken", 1, id)
    if id:
        time.sleep(float(os.environ["JOB_S"]))
        store.pipeline().sadd("done", id).lrem("taken", 1, id).execute()
"""
WITH_WORKER = {**STORE, "callers": {"web": WEB, "worker": {"requests": {"db": ["fetch"]}}}, **PAIR}


def with_worker(mode, job_s=0.7, db=REDIS):
    worker = python(WORKER, environment={"MODE": mode, "JOB_S": str(job_s)}, **POLICY)
    return {"db": db, "web": python(PRODUCER, **POLICY), "worker": worker}


def test_a_job_that_is_acknowledged_early_is_named(start):
    """The other jobs of the rush are only a backlog."""
    cluster = start(with_worker("early"), WITH_WORKER, volumes=["data"], budget_s=5)
    message = failure_of(cluster, Kill("worker"))
    assert message.count("1 of ") == 1
    assert "the jobs left the queue in db, and worker was stopped before it finished" in message


def test_a_backlog_is_no_loss_and_no_late_recovery(start):
    """The worker needs longer for it than the budget."""
    cluster = start(with_worker("again", job_s=1.5), WITH_WORKER, volumes=["data"], budget_s=5)
    with cluster.trial(Kill("worker")) as trial:
        trial.watch(8)
    trial.expect_recovered()


def test_a_backlog_is_not_late_because_something_else_is_broken(start):
    """The worker goes on, although another check keeps failing."""
    description = WITH_WORKER | {"healthy": {"web": "test ! -e /tmp/broken"}}
    cluster = start(with_worker("again", job_s=1.5), description, volumes=["data"], budget_s=2)

    def break_web():
        with cluster.trial(Kill("worker")) as trial:
            trial.watch(8)
            cluster.exec("web", "touch /tmp/broken")
        trial.expect_recovered()

    with pytest.raises(TrialFailed) as failure:
        break_web()
    assert list(map(str, risks_behind(failure.value))) == ["no recovery"]


def test_a_job_that_the_queue_still_holds_is_late(start, monkeypatch):
    """Nobody delivers it again."""
    monkeypatch.setattr(application, "HELD_S", 1)
    cluster = start(with_worker("never"), WITH_WORKER, volumes=["data"], budget_s=5)
    with pytest.raises(TrialFailed, match="is late: the key taken of db still holds") as failure:
        passes(cluster, Kill("worker"))
    assert list(map(str, risks_behind(failure.value))) == ["late recovery"]


def test_the_commands_of_a_service_are_paced_too(start):
    """A description of 0.9 has no visitor."""
    get = "python -c \"import urllib.request as u; print(u.urlopen('http://web:8000/{}').read())\""
    pair = {"write": {"web": get.format("add/$$ID")}, "read": {"web": get.format("all")}}
    cluster = start(with_worker("again"), WITH_WORKER | pair, volumes=["data"])
    passes(cluster, Kill("worker"))


def test_a_lost_login_is_no_lost_data(start):
    """The session is in memory, and a guest gets the page for the login."""
    source = f"""
sessions = []
def answer(request):
    if request.path == "/login":
        sessions.append(1)
    if not sessions or request.path == "/":
        return "Log in."
    print(request.path, file=open("/data/notes", "a"))
    return open("/data/notes").read()
{SERVE}"""
    description = CHECKED | PAIR | {"prepare": "curl web:8000/login"}
    services = {"web": python(source, volumes=["data:/data"], **POLICY)}
    cluster = start(services, description, volumes=["data"], budget_s=3)
    with pytest.raises(TrialFailed, match="the commands may have lost their login") as failure:
        passes(cluster, Kill("web"))
    assert list(map(str, risks_behind(failure.value))) == ["no recovery"]


def test_unreadable_data_is_not_called_an_outage(start):
    """The front page works, but a new process can neither read nor extend the old file."""
    source = f"""
import os
path = "/nowhere/notes" if os.path.exists("/data/notes") else "/data/notes"
add = lambda id: print(id, file=open(path, "a"))
list_all = lambda _: open(path).read()
{ROUTES}"""
    services = {"web": python(source, volumes=["data:/data"], **POLICY)}
    cluster = start(services, CHECKED | PAIR, volumes=["data"], budget_s=3)
    with pytest.raises(TrialFailed) as failure:
        passes(cluster, Kill("web"))
    headline = summarize_harm(TrialFindings(history_behind(failure.value)), [Risk.NO_RECOVERY])
    assert "the application ran, but no longer returned data" in headline


# -- mistakes in the commands ----------------------------------------------------------------------

REFUSING = SERVE.replace('500, ""', '403, "<p>Log in first.</p>"')


@pytest.mark.parametrize(
    ("source", "pair", "words"),
    [
        (
            f"answer = lambda request: 1 / (request.path == '/')\n{REFUSING}",
            {"write": "curl -fsS web:8000/add/$$ID | cat"},
            "returned error: 403 The reply begins with: Log in first.",
        ),
        (
            f"answer = lambda request: request.path\n{SERVE}",
            {"read": "curl web:8000/search/$$ID"},
            "shows an id that was never written.*\n.*\n`read` has printed: /search/sbdata",
        ),
        (
            f"answer = lambda request: request.path\n{SERVE}",
            {"read": 'curl "web:8000$$WRITTEN"'},
            "shows an id that was never written",
        ),
        (
            f"ids = []\nadd = ids.append\nlist_all = lambda _: ids[-10:]\n{ROUTES}",
            {},
            "shows only 10 of .* like one page of a list. Let it ask for one id",
        ),
    ],
    ids=["refused", "echo", "echo of a path", "page"],
)
def test_a_mistake_is_named_before_the_first_test(start, source, pair, words):
    """An echo would make every test pass."""
    with pytest.raises(TargetError, match=words):
        start({"web": python(source)}, CHECKED | PAIR | pair)


# -- the draft -------------------------------------------------------------------------------------

CLIENT = """
import urllib.request
import pytest


class Notes:
    def __init__(self, cluster):
        self.site = "http://%s:%d" % cluster.address("web", 8000)

    def write(self, key, value):
        urllib.request.urlopen(f"{self.site}/add/{value.decode()}", timeout=5).close()

    def read(self, keys):
        with urllib.request.urlopen(f"{self.site}/all", timeout=5) as reply:
            text = reply.read().decode()
        values = {key: key.replace("sbkey", "sbdata") for key in keys}
        return {key: value.encode() for key, value in values.items() if value in text}


@pytest.fixture
def straybit_clients():
    return lambda cluster: {"visitor": Notes(cluster)}
"""


def test_two_lines_or_a_client_turn_the_drafted_tests_on(project):
    """The queue has no disk, so its kill loses the jobs of a worker that keeps up."""
    volatile = {**REDIS, "command": "redis-server --protected-mode no --save ''", **POLICY}
    services = with_worker("again", job_s=0, db=volatile)
    project.write(services, volumes={"data": {}})
    project.init()
    description = project.folder / "chaos-tests/straybit.yaml"
    drafted = description.read_text()
    assert "# write: curl -d title=$$ID web:8000/notes" in drafted
    collect = "pytest chaos-tests --collect-only -q"
    assert "loses_no_write" not in project.run(collect)

    description.write_text(drafted + "".join(f"  {key}: {PAIR[key]}\n" for key in PAIR))
    assert "test_a_killed_service_loses_no_write_in_worker" in project.run(collect)
    output = project.run("pytest chaos-tests -k waiting_job", exit_codes=[1])
    assert "the jobs were waiting in db for worker, and db did not keep them" in output
    assert "OLD DATA was lost in" in output

    description.write_text(drafted)
    (project.folder / "chaos-tests/conftest.py").write_text(CLIENT)
    output = project.run("pytest chaos-tests -k waiting_job", exit_codes=[1])
    assert "the jobs were waiting in db for worker" in output


def test_a_folder_of_the_host_gets_the_test_of_a_full_disk(project):
    """In the copy, it is a volume like any other, although nothing writes to it during `init`."""
    web = with_files(ONE_FILE, syncs=True, target="/data/notes")["web"]
    (project.folder / "data").mkdir()
    (project.folder / "data/notes").write_text("[]")
    project.write({"web": web | {"volumes": ["./data:/data"]}})
    project.init()
    with project.description.open("a") as description:
        description.writelines(f"  {key}: {PAIR[key]}\n" for key in PAIR)
    output = project.run("pytest chaos-tests -k full_disk", exit_codes=[1])
    assert "web empties /data/notes before it writes the new content" in output
