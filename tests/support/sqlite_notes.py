"""A service with notes in SQLite that drops its privileges, and a witness for them."""

import shlex

from small_applications import SERVE, python

NOTES = f"""
import os, sqlite3
folder = os.environ["FOLDER"]
if not os.path.exists(folder):
    os.mkdir(folder, 0o750)
    os.chown(folder, 33, 34)
os.setgid(34)
os.setuid(33)
os.chdir(folder)
sqlite3.connect("notes.db").execute("create table if not exists notes (body)")
def answer(request):
    return "notes"
{SERVE}"""
ADD_NOTE = """
import os, sqlite3
db = sqlite3.connect(os.environ["FOLDER"] + "/notes.db", isolation_level=None)
db.execute("insert into notes values ('mine')")
print(*db.execute("select count(*) from notes").fetchone())
"""
HEALTHY = {"test": ["CMD", "bash", "-c", "</dev/tcp/127.0.0.1/8000"], "interval": "1s"}


def notes(folder, **settings):
    """Return the service, which keeps its database in a folder."""
    environment = {"FOLDER": folder.replace("$", "$$")}
    return python(NOTES, environment=environment, healthcheck=HEALTHY, **settings)


def add_note(project, service):
    """Return how many notes there are after one more, which the server's own user writes."""
    command = f"docker compose exec -T -u 33:34 {service} python -c {shlex.quote(ADD_NOTE)}"
    return int(project.run(command))


def add_note_in(project, container):
    """Like `add_note`, in one replica."""
    return int(project.run(f"docker exec -u 33:34 {container} python -c {shlex.quote(ADD_NOTE)}"))
