"""Drop all packets between some services of an attached application, or a share of them."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager

from straybit.backends import clean_up_on_error
from straybit.targets.compose.attach.sidecars import Sidecar, Sidecars
from straybit.targets.compose.errors import LeakyCutError
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives

Pairs = Collection[tuple[str, str]]
"""Pairs of a sending and a receiving service."""

_NUMBERS = itertools.count()


@contextmanager
def cut_packets(
    sidecars: Sidecars, pairs: Pairs, *, rate: float = 1.0
) -> Iterator[Callable[[], int]]:
    """Drop the packets between pairs of services, by firewall rules, during a `with` block.

    Each pair has a sender and a receiver. The name `test` stands for every host that is not a
    service. `rate` is the probability that a packet is dropped. Several such blocks may overlap.
    Yields a function that returns the number of dropped packets, also after the block.

    Raises FlipIdError for an unknown service, ProxyError and BackendError. After the block, raises
    LeakyCutError if all packets had to be dropped, but a restart may have let some through.
    """
    sidecars.update()
    _check_pairs(pairs, sidecars.book.services)
    cut = _Cut(sidecars, pairs, rate)
    with clean_up_on_error(cut.end):
        cut.begin()
        yield cut.count
        sidecars.update()  # the engine may not have reported a start yet
    cut.end()
    if cut.leak and rate == 1:
        raise LeakyCutError(f"Packets may have crossed the partition: {cut.leak}.")


def _check_pairs(pairs: Pairs, services: Collection[str]) -> None:
    known = sorted({*services, TEST})
    for name in itertools.chain.from_iterable(pairs):
        if name not in known:
            suggestion = suggest_alternatives(name, known, "there are")
            raise FlipIdError(f"no service {name!r} has a network of its own; {suggestion}")


class _Cut:
    """The firewall rules that drop packets between services, for one partition or packet loss.

    They are installed in all affected containers, including those that start later.
    """

    def __init__(self, sidecars: Sidecars, pairs: Pairs, rate: float) -> None:
        self._sidecars = sidecars
        self._pairs = tuple(pairs)
        self._rate = rate
        self._number = next(_NUMBERS)
        self._cut_since: dict[str, float] = {}
        """For each sidecar that has the rules, the Unix time at which it got them."""
        self._owners: dict[str, str] = {}
        """The service of each address, according to the rules."""
        self._past_count = 0
        self.leak = ""
        """Why packets may have passed; empty if none can have."""

    def begin(self) -> None:
        with self._sidecars.lock:
            self._sidecars.followers.append(self)
            self._install()

    def end(self) -> None:
        with self._sidecars.lock:
            self._sidecars.followers.remove(self)
            for sidecar in self._sidecars:
                self.release(sidecar)

    def count(self) -> int:
        with self._sidecars.lock:
            ask = self._sidecars.hub.ask
            counts: list[int] = [ask(name, "count_cut", self._number) for name in self._cut_since]
            return self._past_count + sum(counts)

    def refresh(self) -> None:
        for sidecar in self._sidecars:
            self.leak = self.leak or self._explain_leak(sidecar)
        self._install()

    def release(self, sidecar: Sidecar) -> None:
        if self._cut_since.pop(sidecar.name, None) is not None:
            self._past_count += self._sidecars.hub.ask(sidecar.name, "heal", self._number)

    def _install(self) -> None:
        self._sidecars.learn_link_local()
        book = self._sidecars.book
        for sidecar in self._sidecars:
            senders, receivers = self._other_ends(sidecar.node)
            if senders or receivers:
                ends = book.peers(senders), book.peers(receivers)
                try:
                    self._sidecars.hub.ask(sidecar.name, "cut", self._number, *ends, self._rate)
                finally:  # an interrupted call may have added the rules
                    self._cut_since.setdefault(sidecar.name, self._sidecars.hub.clock.unix_now())
        self._owners = dict(book.owners)

    def _other_ends(self, service: str) -> tuple[set[str], set[str]]:
        """Return the services from which, and those to which, a service's packets are dropped."""
        senders = {sender for sender, receiver in self._pairs if receiver == service}
        receivers = {receiver for sender, receiver in self._pairs if sender == service}
        if self._rate < 1:
            receivers &= {TEST}  # only one end may draw: the receiver, if it has a sidecar
        return senders, receivers

    def _explain_leak(self, sidecar: Sidecar) -> str:
        """Return why a container's packets may have got through a network partition, or ""."""
        service = sidecar.node
        senders, receivers = self._other_ends(service)
        others = senders | receivers
        peers = [peer for peer in self._sidecars if peer.node in others and peer is not sidecar]
        if peers and any(self._owners.get(address) != service for address in sidecar.addresses):
            return f"{service} got a new address. Give it a fixed `ipv4_address`"
        if sidecar.name in self._cut_since:
            return ""
        if TEST in others:
            return f"{service} started while it was cut off from the test. Start it afterwards"
        for peer in peers:
            peer_cut_since = self._cut_since.get(peer.name)
            if peer_cut_since is None or peer_cut_since > sidecar.started_at:
                return f"{service} and {peer.node} started together. Start one after the other"
        return ""
