"""POST /files stores a file, and returns its address. Only with SYNC_UPLOADS is that durable."""

import os
import sqlite3
import uuid
from contextlib import closing
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

UPLOADS = Path("/data/uploads")


def query(statement: str, *values: str) -> list[tuple[str]]:
    """Run one statement, and commit it."""
    with closing(sqlite3.connect("/data/app.db", timeout=10)) as database, database:
        database.execute("PRAGMA synchronous = EXTRA")
        return database.execute(statement, values).fetchall()


def sync(path: Path) -> None:
    """Write a file or a folder to the disk."""
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Handler(BaseHTTPRequestHandler):
    """Stores and serves the uploads."""

    def do_POST(self) -> None:
        """Store the body."""
        file = UPLOADS / uuid.uuid4().hex
        file.write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        if os.environ["SYNC_UPLOADS"]:
            sync(file)
            sync(UPLOADS)
        query("INSERT INTO uploads VALUES (?)", file.name)
        self._reply(f"/files/{file.name}".encode())

    def do_GET(self) -> None:
        """Return an upload, or how many there are."""
        name = self.path.removeprefix("/files/")
        if self.path == "/":
            self._reply(f"{len(query('SELECT name FROM uploads'))} uploads".encode())
        elif query("SELECT name FROM uploads WHERE name = ?", name):
            self._reply((UPLOADS / name).read_bytes())
        else:
            self.send_error(HTTPStatus.NOT_FOUND)

    def _reply(self, body: bytes) -> None:
        self.send_response(HTTPStatus.OK)
        self.end_headers()
        self.wfile.write(body)


UPLOADS.mkdir(exist_ok=True)
query("CREATE TABLE IF NOT EXISTS uploads (name TEXT PRIMARY KEY)")
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
