"""Real servers on loopback. Each fixture returns the variables that lead a client to its server."""

import os
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

HERE = Path(__file__).parent
sys.path.append(str(HERE))

import brokers  # noqa: E402 - found through the path above
import servers  # noqa: E402
from client_programs import client_environment, installed  # noqa: E402

PASSWORD = "correct-horse"

MYSQL_SCHEMA = f"""
CREATE DATABASE shop;
CREATE TABLE shop.orders (id SERIAL, price DECIMAL(10, 2));
CREATE TABLE shop.quotes (id SERIAL, price DOUBLE);
CREATE USER tester IDENTIFIED BY '{PASSWORD}';
GRANT ALL ON shop.* TO tester;
"""


@pytest.fixture(scope="session")
def postgres():
    """PostgreSQL, which offers TLS as Debian's package and hosted servers do."""
    with servers.postgres(tls=True) as (host, port):
        url = f"postgresql://tester@{host}:{port}/postgres"
        schema = "CREATE TABLE orders (id serial PRIMARY KEY, price numeric(10, 2))"
        subprocess.run([servers.program("psql", "postgresql"), "-Xqc", schema, url], check=True)
        yield {
            "DATABASE_URL": url,
            "JDBC_URL": f"jdbc:postgresql://{host}:{port}/postgres?user=tester",
        }


@pytest.fixture(scope="session")
def mysql(tmp_path_factory):
    """MySQL with its defaults for TLS and for logins."""
    folder = tmp_path_factory.mktemp("mysql")
    (folder / "schema.sql").write_text(MYSQL_SCHEMA)
    mysqld = [installed("servers/bin/mysqld"), "--no-defaults", f"--datadir={folder}/data"]
    mysqld += ["--innodb-redo-log-capacity=8M", "--innodb-doublewrite=OFF", "--skip-log-bin"]
    mysqld += ["--innodb-flush-method=nosync", "--performance-schema=OFF"]
    if os.getuid() == 0:
        mysqld.append("--user=root")
    initialize = [*mysqld, "--initialize-insecure", f"--init-file={folder}/schema.sql"]
    initialized = subprocess.run(initialize, capture_output=True, text=True, check=False)
    assert initialized.returncode == 0, initialized.stderr

    port = servers.free_port()
    listen = ["--bind-address=127.0.0.1", f"--port={port}", "--socket=socket", "--mysqlx=OFF"]
    with brokers.running([*mysqld, *listen], port):
        yield {
            "MYSQL_URL": f"mysql://tester:{PASSWORD}@127.0.0.1:{port}/shop",
            "MYSQL_DSN": f"tester:{PASSWORD}@tcp(127.0.0.1:{port})/shop",
        }


@pytest.fixture(scope="session")
def mongodb():
    with brokers.mongodb() as (host, port):
        yield {"MONGODB_URL": f"mongodb://{host}:{port}/shop"}


@contextmanager
def redis_with_worker(*worker):
    """Redis, and a worker that connects to it directly. Jobs wait until the worker has started."""
    port = servers.free_port()
    redis = [installed("servers/bin/redis-server"), "--bind", "127.0.0.1", "--port", str(port)]
    url = f"redis://127.0.0.1:{port}/0"
    environment = client_environment({"REDIS_URL": url, "RQ_REDIS_URL": url})
    environment["PYTHONPATH"] = str(HERE / "python")
    with brokers.running([*redis, "--save", ""], port):
        with brokers.running([installed("python/bin/python"), "-m", *worker], port, environment):
            yield {"REDIS_URL": url}


@pytest.fixture(scope="session")
def celery():
    alone = ["--pool=solo", "--without-mingle", "--without-gossip"]
    with redis_with_worker("celery", "--app=with_celery", "worker", *alone) as variables:
        yield variables


@pytest.fixture(scope="session")
def rq():
    with redis_with_worker("rq.cli", "worker") as variables:
        yield variables


@contextmanager
def node_server(script):
    port = servers.free_port()
    command = [servers.program("node", "nodejs"), str(HERE / "node" / script), str(port)]
    with brokers.running(command, port, client_environment({})):
        yield f"127.0.0.1:{port}"


@pytest.fixture(scope="session")
def grpc():
    with node_server("grpc_server.js") as address:
        yield {"SHOP_ADDRESS": address}


@pytest.fixture(scope="session")
def web():
    with node_server("web_server.js") as address:
        yield {"SHOP_URL": f"http://{address}"}
