"""Real servers on loopback: RabbitMQ, MongoDB, memcached, etcd and NATS."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from servers import Address, free_port, program

from straybit.engine.capture.link_names import is_open

START_S = 90
"""How long a server may take to start; RabbitMQ needs 10 s on an idle machine."""
FRUGAL = "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none"
"""Options for Erlang: one scheduler, and no threads that spin while they wait."""


@contextmanager
def running(
    command: Sequence[str], port: int, env: Mapping[str, str] | None = None
) -> Iterator[Address]:
    """Start a server, wait until it listens, and stop it at the end."""
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    server = subprocess.Popen(
        command, env={**os.environ, **(env or {})}, start_new_session=True, **quiet
    )
    try:
        deadline = time.monotonic() + START_S
        while not is_open("127.0.0.1", port):
            assert server.poll() is None, f"{command[0]} ended with {server.returncode}"
            assert time.monotonic() < deadline, f"{command[0]} does not listen"
            time.sleep(0.05)
        yield ("127.0.0.1", port)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(
                server.pid, signal.SIGKILL
            )  # its data is temporary, and an orderly stop takes seconds
        server.wait()


def rabbitmq_program(name: str) -> str:
    """The path of one of RabbitMQ's scripts. Those on Debian's path would change the user."""
    on_path = program(name, "rabbitmq-server")
    inner = Path("/usr/lib/rabbitmq/bin", name)
    return str(inner) if inner.exists() else on_path


def rabbitmq_variables(folder: str | Path, port: int, *, epmd_port: int) -> dict[str, str]:
    """The variables of a node whose own processes also talk over loopback only."""
    return {
        "HOME": str(folder),
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "ERL_EPMD_PORT": str(epmd_port),
        "RABBITMQ_NODENAME": f"straybit{port}@localhost",
        "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1",
        "RABBITMQ_NODE_PORT": str(port),
        "RABBITMQ_DIST_PORT": str(free_port()),
        "RABBITMQ_MNESIA_BASE": f"{folder}/data",
        "RABBITMQ_LOG_BASE": f"{folder}/log",
        "RABBITMQ_ENABLED_PLUGINS_FILE": f"{folder}/plugins",
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": (
            f"-kernel inet_dist_use_interface {{127,0,0,1}} {FRUGAL}"
        ),
    }


@contextmanager
def rabbitmq() -> Iterator[Address]:
    """A RabbitMQ server, which guest may use."""
    epmd_port, port = free_port(), free_port()
    with TemporaryDirectory(prefix="straybit-") as folder:
        env = rabbitmq_variables(folder, port, epmd_port=epmd_port)
        with running([program("epmd", "erlang-base")], epmd_port, env):
            with running([rabbitmq_program("rabbitmq-server")], port, env) as address:
                yield address


@contextmanager
def mongodb(*options: str) -> Iterator[Address]:
    """A MongoDB server.

    Debian has none, so `make commands` names the one that it has fetched in `STRAYBIT_MONGOD`.
    """
    port = free_port()
    found = os.environ.get("STRAYBIT_MONGOD") or shutil.which("mongod")
    if found is None:
        pytest.fail("mongod is not installed: make commands fetches it from conda-forge")
    with TemporaryDirectory(prefix="straybit-") as folder:
        command = [
            found,
            "--dbpath",
            folder,
            "--port",
            str(port),
            "--bind_ip",
            "127.0.0.1",
            "--nounixsocket",
        ]
        with running([*command, *options], port) as address:
            yield address


@contextmanager
def memcached() -> Iterator[Address]:
    """A memcached server."""
    port = free_port()
    user = ["-u", "nobody"] if os.getuid() == 0 else []
    with running(
        [program("memcached", "memcached"), "-l", "127.0.0.1", "-p", str(port), *user], port
    ) as address:
        yield address


@contextmanager
def etcd(*options: str) -> Iterator[Address]:
    """A single member of etcd."""
    port = free_port()
    client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
    with TemporaryDirectory(prefix="straybit-") as folder:
        command = [
            program("etcd", "etcd-server"),
            f"--data-dir={folder}",
            f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
        ]
        with running([*command, *options], port) as address:
            yield address


@contextmanager
def nats(jetstream: str = "", more: str = "") -> Iterator[Address]:
    """A NATS server with JetStream. The arguments are lines of its configuration."""
    port = free_port()
    with TemporaryDirectory(prefix="straybit-") as folder:
        settings = Path(folder, "nats.conf")
        lines = [f'listen: "127.0.0.1:{port}"', more, "jetstream {", f'store_dir: "{folder}"']
        settings.write_text("\n".join([*lines, jetstream, "}"]))
        with running([program("nats-server", "nats-server"), "-c", str(settings)], port) as address:
            yield address
