"""The values and files of an application in containers, across migrations."""

import pytest
from small_applications import POSTGRES, SERVE, python

from .test_updates import HEALTHY, run, write

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

NOTES = f"""
import os, pathlib, secrets, sqlite3
data = pathlib.Path("/data")
db = sqlite3.connect(data / "notes.db", isolation_level=None)
if not (data / "made").exists():
    db.execute("create table notes (id integer primary key, text, colour)")
    db.execute("create table starts (token)")
    for number, colour in enumerate(["red", "green", "blue"]):
        db.execute("insert into notes values (?, ?, ?)", (number, f"the note {{number}}", colour))
        (data / f"{{number}}.txt").write_text(f"the upload {{number}}")
    (data / "made").touch()
db.execute("delete from starts")
db.execute("insert into starts values (?)", [secrets.token_hex()])
if os.environ["MIGRATION"] and not (data / "migrated").exists():
    exec(os.environ["MIGRATION"])
    (data / "migrated").touch()
answer = lambda _: "hello"
{SERVE}"""
MOVE_AND_DROP = """
db.executescript("create table posts as select text as body from notes; drop table notes")
(data / "uploads").mkdir()
for file in data.glob("*.txt"):
    file.rename(data / "uploads" / file.stem)
"""
MOVE_TO_POSTGRES = """
import psycopg
with psycopg.connect("host=db user=postgres") as new:
    new.execute("create table notes (text text, colour text)")
    for row in db.execute("select text, colour from notes where id > 0"):
        new.execute("insert into notes values (%s, %s)", row)
db.execute("drop table notes")
"""


def notes(migration="", **settings):
    settings |= {"volumes": ["data:/data"], "healthcheck": HEALTHY}
    return python(NOTES, environment={"MIGRATION": migration}, **settings)


@pytest.fixture
def running(project):
    write(project, {"web": notes()})
    project.run("docker compose up --wait")
    return project


def test_only_a_dropped_column_needs_acceptance(running):
    """Values and files may move, and one more restart shows that each start replaces the token."""
    name = "update:web:/data/notes.db:notes.colour"
    write(running, {"web": notes(MOVE_AND_DROP)})
    output, statuses = run(running, "test_update")
    assert statuses == ["error"], output
    assert f"`accept_gaps: [{name}]`" in output
    result = (running.folder / "out" / "result.json").read_text()
    assert "6 values and 3 files compared; 3 not found; 6 moved" in result
    assert "some also change without an update, in /data/notes.db:starts.token" in result
    assert "the note 1" not in result


def test_values_are_followed_into_a_new_store(running):
    """No description has its login. A file in no volume is named as after any new container."""
    running.run("docker compose exec -T web sh -c 'mkdir /uploads; echo an upload >/uploads/a.txt'")
    web = notes(MOVE_TO_POSTGRES, depends_on={"db": {"condition": "service_healthy"}})
    db = {**POSTGRES, "volumes": ["rows:/var/lib/postgresql"]}
    write(running, {"web": web, "db": db}, volumes=["data", "rows"])
    output, statuses = run(running, "test_update")
    assert statuses == ["failed"], output
    loss = "1 of the 3 values in its column text, and 1 of the 3 values in its column colour"
    assert f"your table /data/notes.db:notes in web has lost {loss}" in output
    assert "web keeps data in /uploads, which is in no volume" in output
