"""A single storage node on loopback, in its own thread, without peers."""

from __future__ import annotations

import asyncio
import threading
from contextlib import ExitStack, asynccontextmanager, closing, contextmanager

import boto3
import msgspec
import pytest
import urllib3
from botocore.config import Config
from storage_folders import folder, folders

from straybit.backends.reserved_ports import ReservedPorts
from straybit_nodes.config import NodeConfig
from straybit_nodes.defences import GROUPS
from straybit_nodes.edges import Edges
from straybit_nodes.serve import RunningNode
from straybit_nodes.storage.server import StorageNode
from straybit_nodes.topology import Service, ServiceKind

__all__ = ["folder", "folders"]

TOKEN = "token-of-the-test"


class Nobody:
    """A sibling without any entries, for a node whose region has one server."""

    def entries(self):
        return {}

    async def start(self):
        return None

    async def stop(self):
        return None

    def clear(self):
        return None

    @asynccontextmanager
    async def place(self, peer):
        raise ConnectionRefusedError(f"there is no {peer}")
        yield 0


def client_of(port, **config):
    config.setdefault("s3", {})["addressing_style"] = "path"
    return boto3.client(
        "s3",
        endpoint_url=f"http://127.0.0.1:{port}",
        aws_access_key_id="access",
        aws_secret_access_key="secret",
        region_name="us-east-1",
        config=Config(retries={"mode": "standard", "total_max_attempts": 1}, **config),
    )


class SkippingLoop(asyncio.SelectorEventLoop):
    """An event loop on real sockets whose clock can be set forward."""

    skipped_s = 0.0

    def time(self):
        return super().time() + self.skipped_s

    def skip(self, seconds):
        """Set the clock forward, from any thread,
        once the callback that is running has returned.
        """
        self.call_soon_threadsafe(lambda: setattr(self, "skipped_s", self.skipped_s + seconds))


class Lone:
    """A running node, with helpers for sending requests to it."""

    def __init__(self, running, log, loop):
        self.running = running
        self.loop = loop
        self.url = f"http://127.0.0.1:{running.node.listener.port}"
        self.log_path = log
        self.http = urllib3.PoolManager(retries=False)

    @property
    def port(self):
        return self.running.node.listener.port

    def s3(self, **config):
        return client_of(self.port, **config)

    def request(self, method, target, body=None, **headers):
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        return self.http.request(method, self.url + target, body=body, headers=named)

    def control(self, method, path, body=None, token=TOKEN):
        return self.http.request(
            method,
            f"http://127.0.0.1:{self.running.control.listener.port}{path}",
            body=msgspec.json.encode(body) if body is not None else None,
            headers={"Authorization": f"Bearer {token}"},
        )

    def detections(self, defence):
        return self.running.edges.metrics.totals["detections"].get((defence,), 0)

    def events(self, name):
        lines = [msgspec.json.decode(line) for line in self.log_path.read_bytes().splitlines()]
        return [line for line in lines if line["event"] == name]


@contextmanager
def run_lone(folder, *, defences=GROUPS["all"], held=False, limits=None, port=0, **config):
    """Run a lone storage node over `folder` in a thread."""
    log = folder / "node.ndjson"
    service = Service("storage-1", ServiceKind.STORAGE, "eu", 1, 0x0A010001)
    config = NodeConfig(
        service=service,
        members=(Service("gossip-1", ServiceKind.GOSSIP, "eu", 1, 0x0A010001),),
        dials=(),
        listen=("127.0.0.1", port),
        control=("127.0.0.1", 0),
        token=TOKEN,
        data_dir=str(folder / "data"),
        defences=tuple(sorted(defences)),
        held=held,
        log=str(log),
        **config,
    )
    loop = SkippingLoop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()

    async def start():
        edges = Edges(config)
        node = StorageNode(config, edges, Nobody(), limits)
        running = RunningNode(config, node, edges)
        await running.open()
        return running

    running = asyncio.run_coroutine_threadsafe(start(), loop).result(5)
    lone = Lone(running, log, loop)
    try:
        yield lone
    finally:
        lone.http.clear()
        asyncio.run_coroutine_threadsafe(running.close(), loop).result(5)
        asyncio.run_coroutine_threadsafe(loop.shutdown_default_executor(), loop).result(5)
        loop.call_soon_threadsafe(loop.stop)
        thread.join(5)
        loop.close()


@pytest.fixture(scope="session")
def port():
    """A port that stays reserved for one `lone` after another, so that they can share a client."""
    with closing(ReservedPorts()) as ports:
        yield ports.reserve(1)[0]


@pytest.fixture(scope="session")
def shared_client(port):
    """Creating a client and making its first call take longer than most tests."""
    return client_of(port)


@pytest.fixture
def lone(folder, port):
    """A lone node with every defence on."""
    with run_lone(folder, port=port) as lone:
        yield lone


@pytest.fixture
def s3(lone, shared_client):
    """A client of `lone`, which has the empty bucket `photos`."""
    shared_client.create_bucket(Bucket="photos")
    yield shared_client
    shared_client.close()  # closes only its connections


@pytest.fixture
def bare(folder):
    """A lone node with every defence off."""
    with run_lone(folder, defences=frozenset()) as lone:
        yield lone


@pytest.fixture
def lone_with(folder):
    """Start a lone node with the named defences and any further configuration."""
    with ExitStack() as stack:
        yield lambda defences, **config: stack.enter_context(
            run_lone(folder, defences=frozenset(defences), **config)
        )
