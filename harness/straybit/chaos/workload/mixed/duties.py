"""Probe each kind of operation through each node, before a fault and after it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress

from straybit.chaos.checkers.confirmation import confirming_reads
from straybit.chaos.history.operations import StoreLayout, TrialStage
from straybit.chaos.workload.connections.connection import Kind, UnmetError
from straybit.chaos.workload.kind_probe import Attempt, Duty, KindProbe
from straybit.chaos.workload.mixed.keys import HotKey
from straybit.chaos.workload.mixed.requests import KeyRequests, LoggedKeys
from straybit.chaos.workload.protocol import on_each
from straybit.chaos.workload.recorder import describe_error

EFFECT_TIMEOUT_S = 5.0
"""How long the effect of one operation may take to show."""
POLL_INTERVAL_S = 0.1

NEEDS_VALUE = (Kind.PUT, Kind.DELETE, Kind.IF_MATCH)
"""The kinds of operation that only prove something on a key that already has a value."""


class KindSender:
    """A probe of whether a store's nodes accept one kind of request, such as a delete.

    It uses keys of its own, which are not checked for lost data.
    Calling an instance makes one attempt through each of the given nodes.
    An attempt has to reach every server behind its node, so it is several requests in a row.
    With `is_fresh`, each key has no value yet, so a put overwrites nothing.
    """

    def __init__(self, keys: LoggedKeys, kind: Kind, *, is_fresh: bool = False) -> None:
        self._keys = keys
        self._kind = kind
        self._needs_value = kind in NEEDS_VALUE and not is_fresh
        self._failures: Counter[str] = Counter()

    def __call__(self, nodes: Sequence[str]) -> list[Attempt]:
        """Try one kind of request through each of the given nodes, and return the results."""
        keys = self._keys
        return on_each(self._attempt, nodes, keys.clock, in_turn=keys.store.has_rotation)

    def _attempt(self, node: str) -> Attempt:
        store = self._keys.store
        count = store.server_count
        if store.has_rotation and self._failures[node]:
            count = max(count, confirming_reads(self._failures[node]))
        try:
            with self._keys.requests(node, TrialStage.BASELINE) as requests:
                self._send_in_a_row(requests, count)
        except Exception as error:
            self._failures[node] += 1
            return Attempt(node, describe_error(error))
        return Attempt(node)

    def _send_in_a_row(self, requests: KeyRequests, count: int) -> None:
        keys = [self._keys.pool.new_key() for _ in range(count)]
        if self._kind is Kind.LIST:
            for key in keys:
                requests.list([key])
            return
        is_shown = False
        if self._needs_value:
            first_values = {key: requests.write(Kind.PUT, key) for key in keys}
            # The audit judges reads and times a lag, so this neither fails nor waits.
            with suppress(Exception):
                is_shown = self._are_shown(requests, first_values)

        values = {}
        for key in keys:
            try:
                values[key] = requests.write(self._kind, key, expected=key.last_value)
            except UnmetError:
                if is_shown or not self._needs_value:  # otherwise, the node may only be behind
                    raise
        if is_shown and not self._keys.clock.wait_until(
            lambda: self._are_shown(requests, values), EFFECT_TIMEOUT_S, every_s=POLL_INTERVAL_S
        ):
            raise OSError("it is acknowledged, but has no effect")

    def _are_shown(self, requests: KeyRequests, values: Mapping[HotKey, str | None]) -> bool:
        """Return whether a node that has just taken some writes returns their values."""
        takes_reads = Kind.GET in self._keys.store.nodes[requests.recorder.node]
        return takes_reads and all(requests.get(key) == value for key, value in values.items())


def find_duties(
    keys: LoggedKeys,
    layout: StoreLayout,
    kinds: Collection[Kind],
    *,
    has_followers: bool,
    cut_off: Collection[str],
) -> Iterator[Duty]:
    """Yield the kinds of request that must work again after a fault, each with its nodes.

    Plain reads are left out, since reading the data back tests those.
    If every node takes a kind now, each must take it again. Otherwise, one node is enough, since
    the nodes' roles may change.
    """
    for kind in kinds:
        if kind is Kind.GET:
            continue
        nodes = layout.readers if kind is Kind.LIST else layout.writers
        works_everywhere = {*nodes}.isdisjoint(cut_off) if kind is Kind.LIST else not has_followers
        if works_everywhere and len(nodes) > 1:
            probe = KindProbe(Duty(kind, nodes, KindSender(keys, kind)), keys.clock)
            works_everywhere = len(probe.accepting) == len(nodes)
        required = nodes if works_everywhere else ()
        noun = "an overwrite" if kind is Kind.PUT else ""
        yield Duty(kind, nodes, KindSender(keys, kind), required=required, noun=noun)
