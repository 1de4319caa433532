"""The protocol of writes and reads under pauses, kills,
lost connections and wrong clocks, on virtual time.

Real coordinators, menders and balancers' relays work over replicas in memory
and links that are slow or break.
Several clients use the same few keys,
and a checker looks for an order that explains everything they saw.
`make storage-long` does the same with many more operations, and with real processes.
"""

import asyncio
import math
import os
import random
from itertools import combinations, permutations
from types import SimpleNamespace

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from linearizable import History, Operation, unexplained

from straybit_nodes.balancer import relay as relay_module
from straybit_nodes.balancer.relay import Account, Relay, Request
from straybit_nodes.http1 import HttpReply
from straybit_nodes.machine import MACHINE, Machine
from straybit_nodes.storage.answers import error_xml
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.errors import Outdated, S3Error, error_code
from straybit_nodes.storage.record import (
    STAMP_HEADER,
    Record,
    Stamps,
    make_stamp,
    seal_stamp,
    unseal_stamp,
)
from straybit_nodes.storage.repair import Mender
from straybit_nodes.storage.replica import ReplicaError
from straybit_nodes.storage.request import parse_request
from straybit_nodes.storage.service import S3Service

from .test_coordinator import Fake, run

OPERATIONS = int(os.environ.get("STRAYBIT_OPERATIONS", "600"))
NODES = ("storage-1", "storage-2", "storage-3")
CLIENTS = 6
KEYS = 12
SKEW_S = 0.2
"""How much the balancers' clocks differ."""


class Virtual(Machine):
    """A machine whose clock is the event loop's."""

    def monotonic(self):
        return asyncio.get_running_loop().time()


class Node:
    """A storage node that can be paused and killed; its replica keeps its data, like a disk."""

    def __init__(self, name, world):
        self.name = name
        self.world = world
        self.replica = Fake(name)
        self.replica.kept["photos", ""] = (
            Record(bucket="photos", key="", stamp=make_stamp(1, name)),
            b"",
        )
        self.cut = False
        self.running = asyncio.Event()
        self.running.set()
        self.requests = set()

    def start(self):
        links = {name: Link(self, node) for name, node in self.world.nodes.items()}
        self.coordinator = Coordinator(self.name, links, on_divergence=self.note)
        store = SimpleNamespace(is_sound=lambda *_: True, unnamed=0)
        self.mender = Mender(self.coordinator, store, lambda *_: None)
        self.service = S3Service(self.coordinator)

    def note(self, bucket, key):
        self.mender.note(bucket, key)

    def kill(self):
        for task in [*self.requests, *self.coordinator.legs.tasks]:
            task.cancel()
        self.replica.replaced.clear()
        self.start()

    async def answer(self, request):
        """Handle a request like the node's server."""
        await self.running.wait()
        headers = {name.lower(): value for name, value in request.headers}
        stamp = unseal_stamp(headers.get(STAMP_HEADER, ""))
        try:
            call = msgspec.structs.replace(
                parse_request(request.method, request.target),
                headers=headers,
                body=request.body,
                stamp=stamp,
            )
            answer = await self.service.handle(call)
        except S3Error as error:
            newer = (
                ((STAMP_HEADER, seal_stamp(error.newest)),) if isinstance(error, Outdated) else ()
            )
            return HttpReply(error.status, "", newer, error_xml(error, "", ""))
        await self.running.wait()
        return HttpReply(answer.status, "", (), answer.body)


class Link:
    """The link from `caller` to the replica of `callee`.

    It has a delay, and may break in either direction.
    """

    def __init__(self, caller, callee):
        self._ends = caller, callee

    def __getattr__(self, method):
        async def call(*arguments):
            caller, callee = self._ends
            await self._travel(callee)
            try:
                return await getattr(callee.replica, method)(*arguments)
            finally:
                await self._travel(caller)

        return call

    async def _travel(self, to):
        world = to.world
        if self._ends[0] is not self._ends[1]:
            await asyncio.sleep(world.random.expovariate(100))
            if world.random.random() < 0.01 or any(end.cut for end in self._ends):
                raise ReplicaError("the connection broke")
        await to.running.wait()


class HereRelay(Relay):
    """A balancer's relay that calls nodes of this process."""

    def __init__(self, world, skew_s):
        super().__init__(None, deadline_s=1.0)
        self._world = world
        self._stamps = Stamps(
            f"lb{skew_s:+}".replace(".", "").replace("+", ""), lambda: world.now_ns(skew_s)
        )

    async def _try(self, request, node, left, hold):
        await asyncio.sleep(self._world.random.expovariate(200))
        node = self._world.nodes[node]
        task = asyncio.ensure_future(node.answer(request))
        node.requests.add(task)
        task.add_done_callback(node.requests.discard)
        done, _ = await asyncio.wait(
            [task], timeout=left
        )  # a coordinator continues even if nobody waits for it
        if not done or task.cancelled():
            raise TimeoutError
        return task.result()


class World:
    def __init__(self, seed, faults):
        self.random = random.Random(seed)
        self.faults = faults
        self.history = History()
        self.left = OPERATIONS
        self.answered = 0

    def now_ns(self, skew_s=0.0):
        return int((1_000_000 + asyncio.get_running_loop().time() + skew_s) * 1e9)

    async def run(self):
        MACHINE.set(Virtual())
        self.nodes = {}
        for name in NODES:
            self.nodes[name] = Node(name, self)
        for node in self.nodes.values():
            node.start()
        relays = [HereRelay(self, 0.0), HereRelay(self, SKEW_S)]
        storm = [asyncio.ensure_future(each) for each in (self.storm(), self.mend())]
        await asyncio.gather(
            *(self.client(number, relays[number % 2]) for number in range(CLIENTS))
        )
        ended = [task for task in storm if task.done()]
        for task in asyncio.all_tasks() - {asyncio.current_task()}:
            task.cancel()
        assert not ended, "the faults or the repairs ended before the clients"

    async def client(self, number, relay):
        while self.left > 0:
            self.left -= 1
            key = f"k{self.random.randrange(KEYS)}"
            method = self.random.choices(["GET", "PUT", "DELETE"], [6, 3, 1])[0]
            value = f"{number}/{self.left}".encode() if method == "PUT" else None
            operation = self.history.begin(key, value, reads=method == "GET")
            nodes = self.random.sample(NODES, 3)
            request = Request(method, f"/photos/{key}", (), value or b"", "none")
            try:
                reply = await relay.send(request, nodes, Account(), lambda _: None)
            except S3Error:
                continue
            if reply.status < 300 or error_code(reply.body) == "NoSuchKey":
                self.answered += 1
                self.history.end(operation, reply.body if reply.status == 200 else None)
            else:
                assert reply.status == 503, reply

    async def storm(self):
        """Pause, kill or cut off a node now and then, also several at a time."""
        while True:
            await asyncio.sleep(self.random.uniform(0.1, 0.8))
            node, loop = self.nodes[self.random.choice(NODES)], asyncio.get_running_loop()
            duration_s, fault = self.random.choice([0.1, 0.3, 1.0]), self.random.choice(self.faults)
            if fault == "cut":
                node.cut = True
                loop.call_later(duration_s, setattr, node, "cut", False)
            else:
                node.running.clear()
                loop.call_later(duration_s, node.running.set)
            if fault == "kill":
                node.kill()

    async def mend(self):
        while True:
            for node in self.nodes.values():
                work = asyncio.ensure_future(node.mender.work())
                node.requests.add(work)  # a kill ends it, like a request
                await asyncio.wait([work])
                node.requests.discard(work)
                if not work.cancelled():
                    work.result()
            await asyncio.sleep(0.2)


def storm(seed, faults=("pause", "kill", "cut")):
    """A world whose clients have made all their operations under `faults`."""
    world = World(seed, faults)
    run(world.run())
    return world


@pytest.mark.parametrize("seed", range(3))
def test_every_history_is_linearizable(seed):
    """No acknowledged write is lost, undone or repeated, and no read goes back in time."""
    world = storm(seed)
    assert world.answered > OPERATIONS / 2
    assert world.history.violations() == []


async def _leave_it(*_):
    return True


@pytest.mark.parametrize(
    ("target", "name", "replacement", "fault"),
    [
        (relay_module, "_add_stamp", lambda request, _: request, "pause"),
        (Coordinator, "spread", _leave_it, "cut"),
    ],
    ids=["a stamp for each try", "no read repair"],
)
def test_the_checker_finds_a_protocol_that_is_wrong(monkeypatch, target, name, replacement, fault):
    """Planted defects: each try of a write creates its own version.

    A read trusts a single holder.
    """
    monkeypatch.setattr(target, name, replacement)
    assert any(storm(seed, (fault,)).history.violations() for seed in range(40))


VALUES = st.sampled_from([None, "a", "b"])


@st.composite
def histories(draw):
    """Up to five operations on one key, at least one of which reads."""
    moments = draw(st.permutations(range(10)))
    written = iter(("a", "b"))
    operations = []
    for number in range(draw(st.integers(1, 5))):
        reads = draw(st.booleans())
        value = draw(VALUES) if reads else next(written, None) if draw(st.booleans()) else None
        began, ended = sorted(moments[2 * number : 2 * number + 2])
        operations.append(
            Operation("k", reads, value, began, draw(st.sampled_from([ended, math.inf])))
        )
    return operations


def explained(operations):
    """Return whether any order of the answered operations and some of the others is consistent,
    by brute force.
    """
    answered = [o for o in operations if o.ended < math.inf]
    spare = [o for o in operations if o.ended == math.inf and not o.reads]
    chosen = (
        answered + list(some)
        for size in range(len(spare) + 1)
        for some in combinations(spare, size)
    )
    return any(_works(order) for some in chosen for order in permutations(some))


def _works(order):
    value = None
    for at, operation in enumerate(order):
        if any(later.ended < operation.began for later in order[at:]) or (
            operation.reads and operation.value != value
        ):
            return False
        value = operation.value
    return True


@given(histories())
def test_the_checker_agrees_with_trying_every_order(operations):
    """On small histories, the checker agrees with brute force."""
    assert (unexplained(operations) is None) == explained(operations)
