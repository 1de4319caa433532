"""The clients in this folder, and how to run them.

Each prints `sent PRICE`, and then `got PRICE` with what it read back.
"""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
from servers import program

HERE = Path(__file__).parent

RUN_TIMEOUT_S = 120
"""How long a command may take. On an idle machine, a client needs up to 2 s, and `follow` 7 s."""


@dataclass(frozen=True)
class Client:
    """A program with its arguments, the fixture of its server, and the variable that it reads."""

    source: str
    server: str
    variable: str

    @property
    def command(self) -> list[str]:
        path, *arguments = self.source.split()
        language, name = path.split("/")
        match language:
            case "python":
                return [installed("python/bin/python"), str(HERE / path)]
            case "node":
                return [program("node", "nodejs"), str(HERE / path), *arguments]
            case "java":
                quick_start = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
                classes = f"{installed('java')}:{installed('java')}/*"
                return [program("java", "default-jdk"), *quick_start, "-cp", classes, name]
            case _:
                return [installed(f"go/bin/{name}")]

    def run(self, address: str, *prefix: str) -> subprocess.CompletedProcess[str]:
        """Run the client against `address`, as an argument of the command `prefix`."""
        return subprocess.run(
            [*prefix, *self.command],
            env=client_environment({self.variable: address}),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=RUN_TIMEOUT_S,
            check=False,
        )


CLIENTS = {
    "asyncpg": Client("python/with_asyncpg.py", "postgres", "DATABASE_URL"),
    "psycopg": Client("python/with_psycopg.py", "postgres", "DATABASE_URL"),
    "pgx": Client("go/pgx", "postgres", "DATABASE_URL"),
    "JDBC": Client("java/WithJdbc", "postgres", "JDBC_URL"),
    "node-postgres": Client("node/with_pg.js", "postgres", "DATABASE_URL"),
    "PyMySQL": Client("python/with_pymysql.py", "mysql", "MYSQL_URL"),
    "mysql2": Client("node/with_mysql2.js", "mysql", "MYSQL_URL"),
    "go-sql-driver": Client("go/mysql", "mysql", "MYSQL_DSN"),
    "pymongo": Client("python/with_pymongo.py", "mongodb", "MONGODB_URL"),
    "mongoose": Client("node/with_mongoose.js", "mongodb", "MONGODB_URL"),
    "Celery": Client("python/with_celery.py", "celery", "REDIS_URL"),
    "rq": Client("python/with_rq.py", "rq", "REDIS_URL"),
    "grpc-js": Client("node/with_grpc.js", "grpc", "SHOP_ADDRESS"),
    "Chromium, upload": Client("node/with_chromium.js upload", "web", "SHOP_URL"),
    "Chromium, WebSocket": Client("node/with_chromium.js /plain", "web", "SHOP_URL"),
    "Chromium, compressed WebSocket": Client(
        "node/with_chromium.js /compressed", "web", "SHOP_URL"
    ),
    "requests, gzip": Client("python/with_gzip.py", "web", "SHOP_URL"),
}
"""The clients, by their names in README.md."""


def installed(path: str) -> str:
    """Return the path of a file that `make clients` has installed."""
    folder = os.environ.get("STRAYBIT_DRIVERS")
    if folder is None:
        pytest.fail("STRAYBIT_DRIVERS is not set: run these tests with make clients")
    return str(Path(folder).absolute() / path)


def client_environment(variables: dict[str, str]) -> dict[str, str]:
    """Return `variables` and what the clients need to start.

    Nothing else is inherited, since a variable such as PGSSLMODE would change a client's defaults.
    """
    inherited = {name: os.environ[name] for name in ("PATH", "HOME") if name in os.environ}
    return {
        **inherited,
        "NODE_PATH": installed("node/node_modules"),
        "CHROMIUM": program("chromium", "chromium"),
        **variables,
    }
