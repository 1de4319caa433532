"""A reference cluster as trials see it, through its control ports, logs and clients."""

from __future__ import annotations

import math
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import copy
from functools import partial

from straybit.outcome import LUCK
from straybit.released.traffic import today
from straybit.target import Answer, Notice, State, Step, System
from straybit.targets.reference.beliefs import wrong_state
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.control import ControlError, NodeSilentError, View
from straybit.targets.reference.host_faults import BitRot, HostReceipt
from straybit.targets.reference.probe import probe_steady
from straybit.targets.reference.receivers import felt, notice_of, request_felt
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.traffic import Traffic, traffic_for
from straybit.trial.attribution import receiver_of
from straybit.trial.trials import Trials
from straybit_faults.flip import Flip, Link
from straybit_faults.receipt import Receipt
from straybit_nodes.defences import DEFENCES
from straybit_nodes.topology import CLIENT


class ClusterSystem(System):
    """The `System` of a reference cluster.

    `traffic` replaces the default traffic for the flipped link, and `steady` the probe of the cluster.
    `keys` is the prefix of the keys that trials write, which decide where objects are stored.
    By default, each trial has a new prefix.
    """

    is_own = True
    steady_s = 0.0  # a probe compares what all servers hold, so a few in a row are enough

    def __init__(
        self,
        cluster: Cluster,
        *,
        traffic: Traffic | None = None,
        steady: Callable[[Cluster], Iterable[str]] | None = None,
        keys: str = "",
    ) -> None:
        self.backend = self._cluster = cluster
        self._wires = cluster.topology.wires()
        self._own_traffic = self._traffic = today(traffic)
        self._own_steady = steady
        self.checks = () if traffic else (*DEFENCES, *LUCK, "client:checksum")
        self._keys = keys
        self._frames: dict[str, int] = {}
        self._unwritten: Mapping[str, int] = {}
        self._first_line = self._first_unread = self._first_fault = 0
        self.trials = Trials(self)

    def apart(self) -> ClusterSystem:
        """Return a copy for one trial, because `prepare` changes the object."""
        return copy(self)

    def replay_command(self, flips: Sequence[Flip], budgets: Mapping[str, float]) -> str:
        """Return the replay line; empty if no command can express the test's own traffic, probe or topology."""
        if self._own_traffic or self._own_steady:
            return ""
        spec, backend = self._cluster.spec, self._cluster.backend
        played = Settings(
            defences=spec.defences, backend=backend, seed=spec.seed, topology=spec.topology, budgets=dict(budgets)
        )
        return played.replay_command(flips)

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Return the reasons why no trial can begin: toxics, marks, services that are away, and wrong views.

        Also record the current position in the logs and in the receivers' lists of frames, and the count of lost lines.
        """
        if self._own_steady is None:
            doubts = self._cluster.doubts()
        else:  # existing damage would count as this trial's
            doubts = (*self._own_steady(self._cluster), *map(str, self._cluster.wrong()))
        if self._own_traffic is None and not doubts:
            name = self._keys or f"t{next(self._cluster.serials):05}"
            self._traffic = traffic_for(self._cluster, flips[0].link, name=name)
        self._frames = {name: self._next_frame(name) for name in {flip.receiver for flip in flips} - {CLIENT}}
        self._unwritten = self._count_unwritten()
        self._first_line = self._first_unread = self._cluster.observers.mark()
        self._first_fault = len(self._cluster.struck)
        return doubts

    def steady(self) -> Iterable[str]:
        """Return what is wrong, ignoring services that a test paused or stopped."""
        return self._own_steady(self._cluster) if self._own_steady else probe_steady(self._cluster, tolerate_away=True)

    def drive(self, link: str) -> Iterator[Answer]:
        """Send traffic. Ignore a control port that does not answer, because the trial detects that itself."""
        with suppress(ControlError):
            yield from (self._traffic.step() or ()) if self._traffic is not None else ()

    def reread(self) -> Iterator[Answer]:
        """Read again what the traffic wrote, and each object in which a bit rotted during the trial."""
        yield from () if self._traffic is None else self._traffic.reread() or ()
        for rot, after in _find_rotten(self._cluster.struck, self._first_fault):
            yield from self._read_rotten(rot, after)

    def _read_rotten(self, rot: BitRot, after: int) -> Iterator[Answer]:
        """Read an object through every balancer. It is damaged if it has the byte that rotted."""
        for balancer in self._cluster.endpoints():
            client = self._cluster.keep(f"rot:{balancer}", partial(self._cluster.s3, balancer))
            reply = client.get(rot.bucket, rot.key)
            is_rotten = reply.ok and reply.body[rot.offset : rot.offset + 1] == bytes([after])
            yield Answer(
                request=f"GET /{rot.bucket}/{rot.key}",
                wrong="was answered with a byte that rotted on a disk" if is_rotten else "",
                noticed_by=reply.noticed_by,
                link=str(Link(CLIENT, balancer)),
            )

    def golden(self) -> State:
        """Return every service with no facts, because `state` contains only what is wrong."""
        return {service.name: {} for service in self._cluster.topology.services()}

    def state(self) -> State:
        """Return the values that a member holds and their owners never announced: none while nothing is wrong."""
        views = self._cluster.views()
        silent = [name for name, view in views.items() if isinstance(view, NodeSilentError)]
        return wrong_state(self.golden(), self._cluster.wrong(views), silent=silent)

    def notices(self) -> Iterable[Notice]:
        """Return what nodes rejected or could not parse, according to their logs."""
        new = self._cluster.observers.seen(since=self._first_unread)
        self._first_unread += len(new)
        return [notice for line in new if (notice := notice_of(line)) is not None]

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the message. Every member lists the gossip frames that it has read."""
        if self._wires.get(receipt.proxy) == "http1":
            return request_felt(receipt, self._cluster.observers.seen(since=self._first_line))
        name = receiver_of(receipt)
        with suppress(ControlError):
            frames = self._cluster.control(name).frames(self._frames.get(name, 0)).frames
            return found if (found := felt(receipt, frames)) is not None else math.inf
        return math.inf

    def came(self, link: str) -> str:
        """Return how many gossip frames of each kind the receiver read from the other end."""
        found: Counter[str] = Counter()
        for name, since in self._frames.items():
            with suppress(ControlError):
                frames = self._cluster.control(name).frames(since).frames if name in link.split(":") else ()
                found.update(frame.kind or "unreadable" for frame in frames if frame.sender in (*link.split(":"), ""))
        return ", ".join(f"{count} {kind}" for kind, count in sorted(found.items()))

    def lost(self) -> Iterable[str]:
        """Return a line for each node that could not write log lines since `prepare`."""
        for name, count in self._count_unwritten().items():
            before = self._unwritten.get(name, 0)
            if lost := count - before if count >= before else count:  # a restarted node counts from 0
                yield f"{name}: {lost} log lines are missing"

    def aftershock(self) -> Iterator[Step]:
        """Restart every service, one after another."""
        for service in self._cluster.topology.services():
            self._cluster.restart(service.name)
            yield None

    def _next_frame(self, name: str) -> int:
        try:
            return self._cluster.control(name).frames(sys.maxsize).next
        except ControlError:
            return 0

    def _count_unwritten(self) -> dict[str, int]:
        return {name: view.unwritten for name, view in self._cluster.views().items() if isinstance(view, View)}


def _find_rotten(receipts: Sequence[HostReceipt], since: int) -> Iterator[tuple[BitRot, int]]:
    """Yield each rot from receipt number `since` on with the byte that it left, unless it undid earlier rot."""
    originals: dict[tuple[object, int], int] = {}  # by the place of a rotten byte and its value
    for number, receipt in enumerate(receipts):
        rot = receipt.fault
        if isinstance(rot, BitRot):
            place = rot.host, rot.bucket, rot.key, rot.offset
            original = originals.pop((place, receipt.before), receipt.before)
            originals[place, receipt.after] = original
            if number >= since and receipt.after != original:
                yield rot, receipt.after
