"""A reference cluster as trials see it, through its control ports, logs and clients."""

from __future__ import annotations

import math
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from copy import copy
from functools import partial

from straybit.compat.traffic import today
from straybit.journal.records import Recovery
from straybit.outcome import LUCK
from straybit.target import Answer, Notice, State, Step
from straybit.targets.reference.alarms import BadDigestMonitor
from straybit.targets.reference.beliefs import wrong_state
from straybit.targets.reference.cluster import Cluster, OperatedSystem
from straybit.targets.reference.control import ControlError, NodeSilentError, View
from straybit.targets.reference.faulty_balancer import FaultyBalancer, expand, is_faulty_balancer
from straybit.targets.reference.host_faults import BitRot, HostReceipt
from straybit.targets.reference.probe import probe_steady
from straybit.targets.reference.receivers import felt, notice_of, request_felt
from straybit.targets.reference.restore import RestoreError, restore
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.traffic import CustomerTraffic, Traffic, traffic_for
from straybit.targets.reference.with_blocks import WithBlocks
from straybit.trial.attribution import receiver_of
from straybit.trial.budgets import budgets_with
from straybit.trial.errors import TrialFailed
from straybit.trial.recovery import expect_recovery, find_budget, to_seconds
from straybit.trial.trial import Trial
from straybit.trial.trials import Trials
from straybit.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM, checksum_name
from straybit_faults.flip import Flip, Link
from straybit_faults.receipt import Receipt
from straybit_nodes.defences import DEFENCES
from straybit_nodes.storage.digests import ALGORITHMS
from straybit_nodes.topology import CLIENT


class ClusterSystem(OperatedSystem):
    """The `System` of a reference cluster.

    `traffic` replaces the default traffic for the flipped link,
    and `steady` the probe of the cluster.
    `checksum` is what the clients of the default traffic send.
    `keys` is the prefix of the keys that trials write, which decide where objects are stored.
    By default, each trial has a new prefix.
    """

    trials: Trials
    is_own = True
    steady_s = 0.0  # a probe compares what all servers hold, so a few in a row are enough

    def __init__(
        self,
        cluster: Cluster,
        *,
        traffic: Traffic | None = None,
        checksum: str = DEFAULT_CHECKSUM,
        steady: Callable[[Cluster], Iterable[str]] | None = None,
        keys: str = "",
    ) -> None:
        self.backend = self._cluster = cluster
        self._wires = cluster.topology.wires()
        self._own_traffic = self._traffic = today(traffic)
        self._own_steady = steady
        self.checks = () if traffic else (*DEFENCES, *LUCK, "client:checksum", "md5", *ALGORITHMS)
        self._keys = keys
        self._checksum = checksum
        self._monitor: BadDigestMonitor | None = None
        self._frames: dict[str, int] = {}
        self._unwritten: Mapping[str, int] = {}
        self._first_line = self._first_unread = self._first_fault = 0
        self.trials = Trials(self)
        self.with_blocks = WithBlocks()

    def trial(
        self,
        *flips: Flip | FaultyBalancer,
        title: str = "",
        aftershock: bool = False,
        checksum: str | None = DEFAULT_CHECKSUM,
    ) -> Trial:
        """See `Cluster.trial`."""
        variant = copy(self)
        variant._checksum = checksum_name(checksum)
        if self._own_traffic and variant._checksum != DEFAULT_CHECKSUM:
            raise ValueError(
                "checksum= is for the default traffic; in straybit_workload, pass it to cluster.s3"
            )
        expanded = expand(flips, self._cluster.topology)
        return self.trials(*expanded, title=title, aftershock=aftershock, on=variant)

    def restore(self, *, batch: int, within_s: float | str) -> None:
        """See `Cluster.restore`."""
        try:
            restore(self._cluster, "staged", budget_s=to_seconds(within_s), batch=batch)
        except RestoreError as error:
            raise TrialFailed(
                f"the restore failed at the stage {error.stages[-1].name!r}: {error}"
            ) from None

    def expect_recovery(
        self, *, within_s: float | str | None, budget: str
    ) -> AbstractContextManager[None]:
        """See `Cluster.expect_recovery`."""
        budget_s = find_budget(budget, budgets_with(self.trials.budgets or {}))
        if within_s is not None:
            budget_s = to_seconds(within_s)

        def record(recovery: Recovery) -> None:
            self.trials.recoveries += (recovery,)

        return expect_recovery(
            self._cluster,
            self._problems,
            test=self.trials.id,
            budget_s=budget_s,
            on_measured=record,
        )

    def _problems(self) -> tuple[str, ...]:
        """Return what keeps the cluster from having recovered.

        Unlike in a trial, a missing service counts.
        """
        if self._own_steady:
            return tuple(self._own_steady(self._cluster))
        return (*probe_steady(self._cluster), *self._cluster.marks())

    def apart(self) -> ClusterSystem:
        """Return a copy for one trial, because `prepare` changes the object."""
        return copy(self)

    def replay_command(self, flips: Sequence[Flip], budgets: Mapping[str, float]) -> str:
        """Return the replay line.

        Empty if no command can express the test's own traffic, probe or topology.
        """
        if self._own_traffic or self._own_steady:
            return ""
        spec, backend = self._cluster.spec, self._cluster.backend
        played = Settings(
            defences=spec.defences,
            backend=backend,
            seed=spec.seed,
            topology=spec.topology,
            budgets=dict(budgets),
            checksum=self._checksum,
        )
        return played.replay_command(flips)

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Return the reasons why no trial can begin:
        toxics, marks, services that are away, and wrong views.

        Also record the current position in the logs and in the receivers' lists of frames,
        and the count of lost lines.
        """
        if self._own_steady is None:
            doubts = self._cluster.doubts()
        else:  # existing damage would count as this trial's
            doubts = (*self._own_steady(self._cluster), *map(str, self._cluster.wrong()))
        is_about_objects = any(self._wires[str(flip.link)] == "http1" for flip in flips)
        if is_about_objects and not doubts:
            doubts = self._detours()
        if self._own_traffic is None and not doubts:
            self._traffic = self._default_traffic(flips)
        if is_about_objects:
            self._monitor = BadDigestMonitor(self._cluster, clock=self._cluster.clock.now)
            self._monitor.ignore_past()
        self._frames = {
            name: self._next_frame(name) for name in {flip.receiver for flip in flips} - {CLIENT}
        }
        self._unwritten = self._count_unwritten()
        self._first_line = self._first_unread = self._cluster.observers.mark()
        self._first_fault = len(self._cluster.struck)
        return doubts

    def _detours(self) -> tuple[str, ...]:
        """Return a line for each storage node that requests still avoid
        because of an earlier fault.
        """
        views = [view for view in self._cluster.views().values() if isinstance(view, View)]
        avoided = ((view.name, node) for view in views for node in view.suspected)
        return tuple(
            f"{name} still avoids {node}"
            for name, node in avoided
            if self._cluster.in_service(node)
        )

    def _default_traffic(self, flips: Sequence[Flip]) -> Traffic:
        name = self._keys or f"t{next(self._cluster.serials):05}"
        link = flips[0].link
        if (
            is_faulty_balancer(flips, self._cluster.topology)
            and link.caller in self._cluster.endpoints()
        ):
            return CustomerTraffic(self._cluster, link.caller, name=name, checksum=self._checksum)
        return traffic_for(self._cluster, link, name=name, checksum=self._checksum)

    def alarms(self) -> Iterator[tuple[str, str]]:
        """Yield the alarms about balancers, then those that gossip nodes raised."""
        if self._monitor is not None:
            self._monitor.look()
            yield from ((alarm.name, alarm.culprit) for alarm in self._monitor.alarms)
        for line in self._cluster.observers.seen("alarm", since=self._first_line):
            yield str(line.fields["defence"]), str(line.fields["culprit"])

    def why_blind(self, check: str) -> str:
        """Return why a check cannot have noticed:
        its defence is off, or the trial's clients do not send it.
        """
        defences = self._cluster.defences
        if check in DEFENCES:
            return "" if check in defences else f"The defence {check} is off."
        if check not in CHECKSUMS or self._monitor is None:  # no checksum of an upload
            return ""
        if "content-checksum" not in defences:
            return "The defence content-checksum is off, so storage nodes ignore checksums."
        sent = ("crc32", "sha256") if self._checksum == DEFAULT_CHECKSUM else (self._checksum,)
        if self._own_traffic or check in sent:
            return ""
        return (
            f'The clients of this trial send no {check}: pass checksum="{check}" to cluster.trial.'
        )

    def steady(self) -> Iterable[str]:
        """Return what is wrong, ignoring services that a test paused or stopped."""
        return (
            self._own_steady(self._cluster)
            if self._own_steady
            else probe_steady(self._cluster, tolerate_away=True)
        )

    def drive(self, link: str) -> Iterator[Answer]:
        """Send traffic.

        Ignore a control port that does not answer, because the trial detects that itself.
        """
        with suppress(ControlError):
            yield from (self._traffic.step() or ()) if self._traffic is not None else ()

    def reread(self) -> Iterator[Answer]:
        """Read again what the traffic wrote,
        and each object in which a bit rotted during the trial.
        """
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
        """Return the values that a member holds and their owners never announced:
        none while nothing is wrong.
        """
        views = self._cluster.views()
        silent = [name for name, view in views.items() if isinstance(view, NodeSilentError)]
        return wrong_state(self.golden(), self._cluster.wrong(views), silent=silent)

    def notices(self) -> Iterable[Notice]:
        """Return what nodes rejected or could not parse, according to their logs."""
        new = self._cluster.observers.seen(since=self._first_unread)
        self._first_unread += len(new)
        return [notice for line in new if (notice := notice_of(line)) is not None]

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the message.

        Every member lists the gossip frames that it has read.
        """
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
                frames = (
                    self._cluster.control(name).frames(since).frames
                    if name in link.split(":")
                    else ()
                )
                found.update(
                    frame.kind or "unreadable"
                    for frame in frames
                    if frame.sender in (*link.split(":"), "")
                )
        return ", ".join(f"{count} {kind}" for kind, count in sorted(found.items()))

    def lost(self) -> Iterable[str]:
        """Return a line for each node that could not write log lines since `prepare`."""
        for name, count in self._count_unwritten().items():
            before = self._unwritten.get(name, 0)
            if (
                lost := count - before if count >= before else count
            ):  # a restarted node counts from 0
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
        return {
            name: view.unwritten
            for name, view in self._cluster.views().items()
            if isinstance(view, View)
        }


def _find_rotten(receipts: Sequence[HostReceipt], since: int) -> Iterator[tuple[BitRot, int]]:
    """Yield each rot from receipt number `since` on with the byte that it left,
    unless it undid earlier rot.
    """
    originals: dict[tuple[object, int], int] = {}  # by the place of a rotten byte and its value
    for number, receipt in enumerate(receipts):
        rot = receipt.fault
        if isinstance(rot, BitRot):
            place = rot.host, rot.bucket, rot.key, rot.offset
            original = originals.pop((place, receipt.before), receipt.before)
            originals[place, receipt.after] = original
            if number >= since and receipt.after != original:
                yield rot, receipt.after
