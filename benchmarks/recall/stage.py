"""Start the server of a pair, and its program if that is a service."""

from __future__ import annotations

import json
import os
import random
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from threading import Lock
from typing import Any, NamedTuple

from pairs import HERE, Pair
from tenacity import Retrying, stop_after_delay, wait_fixed

START_LIMIT_S = 120
_BUILDING = Lock()


class _Database(NamedTuple):
    """`prepare` reads the schema from standard input, and fails until the server is ready."""

    image: str
    port: int
    variables: dict[str, str]
    prepare: str


_DATABASES = {
    "postgres": _Database(
        "postgres:16-alpine",
        5432,
        {"DATABASE_URL": "postgres://postgres@db/postgres"},
        "sh -c 'pg_isready -h 127.0.0.1 && psql -U postgres'",
    ),
    "mysql": _Database(
        "straybit-application-recall-mariadb",
        3306,
        {"DATABASE_URL": "mysql://root@db/shop"},
        "mariadb shop",
    ),
    "redis": _Database("redis:7-alpine", 6379, {"REDIS_URL": "redis://db:6379"}, "redis-cli ping"),
}


@contextmanager
def running_store(folder: Path) -> Iterator[dict[str, str]]:
    """Start the object store on this machine, and yield the variables that lead to it."""
    bucket = folder / "store/shop"
    bucket.mkdir(parents=True)
    (folder / "out").mkdir()
    prices = (f"item {number} costs 19.99\n" for number in range(10_000))
    (bucket / "prices.csv").write_text("".join(prices))
    (bucket / "video.bin").write_bytes(random.Random(0).randbytes(3_000_000))
    command = [sys.executable, "store.py"]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as store:
        try:
            yield {"STORE_URL": f"http://127.0.0.1:{int(store.stdout.readline())}"}
        finally:
            store.kill()


@contextmanager
def running_containers(
    pair: Pair, folder: Path, packages: Path, environment: dict[str, str]
) -> Iterator[dict[str, str]]:
    """Start a compose project in `folder`, and yield the variables that lead to it."""
    if pair.server == "mysql":
        builder = HERE.parents[1] / "tests/applications/build"
        recipe = os.path.relpath(HERE / "mariadb", builder.parent)
        with _BUILDING:
            subprocess.run([builder, recipe], stdout=sys.stderr, check=True)
    with socket.create_server(("127.0.0.1", 0)) as spare:
        port = spare.getsockname()[1]
    services = _services(pair, packages, port)
    (folder / "compose.yaml").write_text(json.dumps({"services": services}, indent=2))

    variables = {"PORT": str(port), "COMPOSE_PROJECT_NAME": f"recall-{port}"}
    run = partial(
        subprocess.run,
        shell=True,
        cwd=folder,
        env=environment | variables,
        capture_output=True,
        check=True,
        timeout=START_LIMIT_S,
    )
    retry = Retrying(stop=stop_after_delay(START_LIMIT_S), wait=wait_fixed(1), reraise=True)
    try:
        run("docker compose up --detach db")
        retry(run, f"docker compose exec -T db {_DATABASES[pair.server].prepare} <schema.sql")
        if pair.service:
            run("docker compose up --detach")
            retry(run, pair.test)
        yield variables
    finally:
        run("docker compose down --volumes --timeout 0")


def _services(pair: Pair, packages: Path, port: int) -> dict[str, Any]:
    database = _DATABASES[pair.server]
    db = {"image": database.image, "environment": {"POSTGRES_HOST_AUTH_METHOD": "trust"}}
    if not pair.service:
        return {"db": {**db, "ports": [f"127.0.0.1:{port}:{database.port}"]}}
    volumes = [".:/app:ro", f"{packages}:/packages:ro"]
    if pair.installer == "npm":
        volumes.append(f"{Path(shutil.which('node')).resolve()}:/usr/local/bin/node:ro")
    paths = {"NODE_PATH": "/packages/node_modules", "PYTHONPATH": "/packages"}
    web = {
        "image": "python:3.12-slim",
        "command": pair.service,
        "working_dir": "/app",
        "volumes": volumes,
        "environment": {**database.variables, **paths, "FIXED": "${FIXED}"},
        "ports": [f"127.0.0.1:{port}:8000"],
        "init": True,
    }
    return {"db": db, "web": web}
