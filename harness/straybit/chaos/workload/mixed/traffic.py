"""The clients of the mixed workload: what each of them sends next, and when."""

from __future__ import annotations

import itertools
import math
import random
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from straybit.chaos.history.operations import StoreLayout, TrialStage
from straybit.chaos.workload.connections.connection import Kind, UnmetError
from straybit.chaos.workload.connections.s3 import PART_BYTES
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S
from straybit.chaos.workload.mixed.duties import NEEDS_VALUE
from straybit.chaos.workload.mixed.keys import COLD_KEYS, HotKey, KeyPool
from straybit.chaos.workload.mixed.requests import SMALL_BYTES, KeyRequests, LoggedKeys
from straybit.chaos.workload.mixed.tryout import TryoutResult
from straybit.chaos.workload.pacer import Pacer
from straybit.chaos.workload.protocol import Conditions

READ_WEIGHTS = {Kind.GET: 24, Kind.LIST: 8}
WRITE_WEIGHTS = {
    Kind.PUT: 16,
    Kind.DELETE: 20,
    Kind.IF_MATCH: 14,
    Kind.IF_NONE_MATCH: 8,
    Kind.COPY: 4,
    Kind.MULTIPART: 4,
}
SIZE_WEIGHTS = {SMALL_BYTES: 12, 4_000: 7, 200_000: 1}
"""The sizes of values, with their weights.

Stores keep small objects in their metadata: Garage up to 3 kB, and MinIO up to 128 kB.
"""
TWO_PARTS_SHARE = 0.03
COLD_SHARE = 0.2
"""The share of writes that go to cold keys, which get only two writes each."""

WRITE_TIMEOUTS_S = (3.0, OPERATION_TIMEOUT_S)
"""The timeouts of the writing clients; each node gets a client with each.

A client that times out interrupts its write, which is itself a fault for the store.
"""
READ_TIMEOUT_S = 1.0
"""The timeout of the clients that only read.

The others all hang in writes if their node is cut off.
"""
MIN_TIMEOUT_IN_READS = 30
MIN_NODES = 3
"""A store with fewer nodes than this gets as many clients as one with this many."""
MIN_BALANCERS = 9
"""The same as `MIN_NODES`, for nodes that are balancers in front of several servers.

It is higher, since one server that is cut off makes all their clients hang in turn.
"""
MAX_OPERATIONS_PER_S = 150
ADAPTATION = 0.1
"""The weight of the latest operation in the moving average of their durations."""


class Pace:
    """Chooses the pauses between the requests of the mixed workload's clients.

    All clients together send no more requests than a single one would without pauses, because a
    client that runs a command takes a whole processor.
    The pauses are random, so requests still overlap.
    """

    def __init__(
        self, operation_s: float, *, clients: float, max_per_s: float = MAX_OPERATIONS_PER_S
    ) -> None:
        self._max_per_s = max_per_s
        self._operation_s = operation_s
        self._clients = clients

    def adapt_to(self, took_s: float) -> None:
        """Update the average duration of a request, which sets the pace of the workload's clients.

        A single request that a fault delayed changes the rate only a little.
        """
        change_s = min(took_s - self._operation_s, 2 * self._operation_s)
        self._operation_s += ADAPTATION * change_s

    def draw_pause_s(self, dice: random.Random) -> float:
        """Return a random pause in seconds between two requests of one workload client."""
        return dice.uniform(0, 2 * self._clients * max(self._operation_s, 1 / self._max_per_s))


@dataclass
class SteadyClients:
    """The background clients of the mixed workload on one store.

    They send only the kinds of request that have worked without a fault, which `tryout` lists.
    """

    keys: LoggedKeys
    layout: StoreLayout
    tryout: TryoutResult
    dice: random.Random
    write_count: int = 0
    worked_at: dict[tuple[str, Kind], float] = field(default_factory=dict)
    """The start of the latest successful operation of each kind through each node."""

    def start(self, pacer: Pacer, conditions: Conditions, may_write: Callable[[], bool]) -> None:
        """Run the mixed workload's clients in the background, until `pacer` is closed."""
        clients = list(self._connect(pacer, conditions.has_fault))
        pace = Pace(
            self.tryout.usual_read_s,
            clients=len(clients) * conditions.slow_motion * conditions.store_count,
            max_per_s=self._max_per_s() / conditions.lightness,
        )

        def take_turn(client: _Client) -> float:
            if not may_write() or conditions.must_wait():
                return pace.draw_pause_s(client.dice)
            return self._send_next(client, pace)

        for client in clients:
            pacer.repeat(partial(take_turn, client), after_s=pace.draw_pause_s(client.dice) / 2)

    def _max_per_s(self) -> float:
        """Return the most requests a second that the mixed workload sends to a store.

        More requests on so few keys would only make the check of linearizability too slow.
        """
        load = self.keys.store.load
        return min(MAX_OPERATIONS_PER_S, (load and load.rate) or math.inf)

    def _send_next(self, client: _Client, pace: Pace) -> float:
        """Send a workload client's next request, and return how long it should then pause."""
        began = self.keys.clock.now()
        is_answered = client.send_next()
        took_s = self.keys.clock.now() - began
        if client.proven_kind is not None:
            self.worked_at[client.requests.recorder.node, client.proven_kind] = began
        # Only a fault explains a failure. Otherwise, more work could keep a store from recovering.
        is_telling = is_answered or not client.has_fault()
        if client.requests.connection.starts_processes:
            if is_telling:
                pace.adapt_to(took_s)
            return pace.draw_pause_s(client.dice)
        backs_off = is_telling and not is_answered
        return pace.draw_pause_s(client.dice) + (took_s if backs_off else -took_s)

    def _connect(self, pacer: Pacer, has_fault: Callable[[], bool]) -> Iterator[_Client]:
        layout = self.layout
        min_timeout_s = math.ceil(MIN_TIMEOUT_IN_READS * self.tryout.usual_read_s)

        def enough_of(nodes: tuple[str, ...]) -> tuple[str, ...]:
            wanted = MIN_BALANCERS if self.keys.store.has_rotation else MIN_NODES
            return nodes * math.ceil(wanted / len(nodes))

        def connect(node: str, timeout_s: float, weights: dict[Kind, int]) -> _Client:
            timeout_s = min(max(timeout_s, min_timeout_s), OPERATION_TIMEOUT_S)
            requests = pacer.hold(self.keys.requests(node, TrialStage.FAULT, timeout_s))
            usable = {kind: weight for kind, weight in weights.items() if kind in self.tryout.kinds}
            dice = random.Random(self.dice.random())
            return _Client(self.keys.pool, requests, usable, dice, has_fault, self._count_write)

        for node, timeout_s in itertools.product(enough_of(layout.writers), WRITE_TIMEOUTS_S):
            reads = READ_WEIGHTS if node in layout.readers else {}
            yield connect(node, timeout_s, WRITE_WEIGHTS | reads)
        for node in enough_of(layout.readers):
            yield connect(node, READ_TIMEOUT_S, READ_WEIGHTS)

    def _count_write(self) -> None:
        self.write_count += 1


@dataclass
class _Client:
    keys: KeyPool
    requests: KeyRequests
    weights: dict[Kind, int]
    dice: random.Random
    has_fault: Callable[[], bool]
    count_write: Callable[[], None]
    can_write: bool = False
    """Whether the client's last write was answered.

    If not, its writes are plain puts: a delete without an answer would excuse a lost value.
    """
    proven_kind: Kind | None = None
    """The kind of the client's last operation, if that has shown that this kind works."""

    def send_next(self) -> bool:
        """Send one random request of the mixed workload, and return whether it was answered."""
        (kind,) = self.dice.choices(list(self.weights), list(self.weights.values()))
        keys = self.keys
        self.proven_kind = None
        with suppress(Exception):  # the log has it
            if kind is Kind.GET:
                self.requests.get(keys.for_read(self.dice))
            elif kind is Kind.LIST:
                self.requests.list(keys.neighbours(keys.for_read(self.dice)))
                self.proven_kind = kind
            elif not self.can_write:
                self._write(Kind.PUT, keys.for_write(self.dice))
            elif self.dice.random() >= COLD_SHARE or not self._write_cold_key():
                self._write(kind, keys.for_write(self.dice))
            return True
        return False

    def _write_cold_key(self) -> bool:
        """Write a *cold* key of the mixed workload, and return False if there was none to write.

        A cold key gets only two writes. Without a fault, this creates one.
        During a fault, it overwrites or deletes one.
        """
        keys = self.keys
        if self.has_fault():
            if key := keys.take_cold():
                self._write(Kind.DELETE if Kind.DELETE in self.weights else Kind.PUT, key)
            return key is not None
        if len(keys.cold) >= COLD_KEYS:
            return False
        self._write(Kind.PUT, keys.new_cold(), makes_cold=True)
        return True

    def _write(self, kind: Kind, key: HotKey, *, makes_cold: bool = False) -> None:
        """Write or delete a hot key in the store, with the given kind of request.

        A plain put replaces a compare-and-set of an unknown value, or a delete of a protected key.
        """
        expected = key.last_value if kind is Kind.IF_MATCH else None
        lacks_condition = kind is Kind.IF_MATCH and expected is None
        if lacks_condition or (kind is Kind.DELETE and not key.may_be_deleted):
            kind = Kind.PUT
        (size,) = self.dice.choices(list(SIZE_WEIGHTS), list(SIZE_WEIGHTS.values()))
        if kind is Kind.MULTIPART and self.dice.random() < TWO_PARTS_SHARE:
            size += PART_BYTES

        self.count_write()
        could_write, self.can_write = self.can_write, False
        had_value = key.last_value is not None
        try:
            with suppress(UnmetError):
                self.requests.write(kind, key, size=size, expected=expected)
                self.keys.last_written = key
                if had_value or kind not in NEEDS_VALUE:
                    self.proven_kind = kind
            self.can_write = True
        finally:
            if could_write and not self.can_write:  # an interrupted write may leave damage
                self.keys.retire(key)
            self.keys.end_write(key, is_cold=makes_cold and self.can_write)
