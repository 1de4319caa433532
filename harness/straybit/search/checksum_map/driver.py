"""Run one round as a trial, and collect what the judge needs."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.trial import Trial
from straybit.chaos.workload.values import MARKER
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.wrong_values import wrong_value_of
from straybit.engine.experiment.model import Probe
from straybit.search.checksum_map import objections
from straybit.search.checksum_map.judge import holders_of
from straybit.search.checksum_map.model import Holdings, Objection, Round, RoundObservation
from straybit.search.checksum_map.outline import written_words
from straybit.search.checksum_map.places import FilePlace, MessagePlace, file_pattern, place_of
from straybit.search.checksum_map.supply import ClusterSupply, SpoiledClusterError
from straybit.targets.compose.network.traffic import sender_and_receiver
from straybit.targets.compose.system.host import ComposeHost
from straybit_faults.flip import FlipIdError

STEP_S = 0.2
SPREAD_S = 1.5
"""How long the last flip of a round gets to show its effect."""


class RoundDriver:
    """See `Driver`. Raises SpoiledClusterError, TargetError, BackendError and ProxyError."""

    def __init__(self, supply: ClusterSupply) -> None:
        self._supply = supply
        self._has_rot = False

    @property
    def _host(self) -> ComposeHost:
        return self._supply.system.backend

    def run(self, probe: Probe[Round], /) -> RoundObservation:
        """Run a round, on a new cluster if it needs one or the old one does not work any more."""
        round = probe.fault
        if self._has_rot:
            self._has_rot = False
            self._supply.undo_bit_rot()
        if not round.needs_new_cluster and self._supply.accept_known_damage():
            try:
                return self._run(round)
            except SpoiledClusterError:
                if not self._supply.can_renew:
                    raise
        self._supply.renew()
        return replace(self._run(round), is_new_cluster=True)

    def _run(self, round: Round) -> RoundObservation:
        before = self._read_holdings() if round.shots else Holdings()
        try:
            history = self._flip_file(round) if round.event is None else self._flip(round, before)
        except InvalidTrial as error:  # the cluster did not work before the round
            raise SpoiledClusterError(error.explanation) from None
        except (FlipIdError, UnsupportedError) as refusal:
            if not round.shots:
                raise
            return RoundObservation(history=None, refusal=str(refusal).removesuffix("."))

        messages = self._host.tracer.messages(since=history.start) if round.event else []
        return RoundObservation(
            history=history,
            before=before,
            after=self._read_holdings() if history.receipts else before,
            objections=[
                *self._logged_objections(since=history.start),
                *objections.in_replies(messages),
                *_objections_of_clients(history),
            ],
            messages=self._by_place(messages),
            files={} if round.shots else self._find_files(),
        )

    def _flip(self, round: Round, before: Holdings) -> TrialHistory:
        """Unlike a test, go on without the flips whose messages do not come."""
        assert round.event is not None
        faults = [shot.fault for shot in round.shots]
        trial = self._supply.cluster.trial(*faults, round.event, trace=True)
        history = trial.history

        def hold() -> None:
            self._await_messages(trial, round.patience_s)

        def is_decided() -> bool:
            last_at = max((receipt.sent or 0.0 for receipt in history.receipts), default=0.0)
            LIVE.pause(max(0.0, last_at + SPREAD_S - LIVE.now()))
            return self._has_crashed(history) or self._has_stored_wrong_value(trial, before)

        trial.explore(hold, is_decided=is_decided, grace_s=SPREAD_S)
        return history

    def _await_messages(self, trial: Trial, patience_s: float) -> None:
        """Send traffic until the event is over, and then for as long as a flip may wait."""
        history = trial.history
        deadline = math.inf
        while not trial.wait_delivered(0.0):
            if history.faults[-1].receipts:
                deadline = min(deadline, LIVE.now() + patience_s)
            if LIVE.now() >= deadline or self._has_crashed(history):
                return
            LIVE.pause(STEP_S)

    def _has_crashed(self, history: TrialHistory) -> bool:
        return any(exit.t >= history.start for exit in self._host.exits())

    def _has_stored_wrong_value(self, trial: Trial, before: Holdings) -> bool:
        values = list(filter(None, map(wrong_value_of, trial.history.receipts)))
        now = self._read_holdings() if values else before
        return any(holders_of(value, now) and not holders_of(value, before) for value in values)

    def _flip_file(self, round: Round) -> TrialHistory:
        trial = self._supply.cluster.trial(round.shots[0].fault)

        def is_decided() -> bool:
            (rot,) = TrialFindings(trial.history).rots
            is_unreadable = rot.latest.problems and not rot.latest.unhealthy
            return bool(rot.harm or is_unreadable)

        trial.explore(lambda: None, is_decided=is_decided, grace_s=SPREAD_S)
        (rot,) = TrialFindings(trial.history).rots
        self._has_rot = rot.repaired_at is None or bool(rot.harm)
        return trial.history

    # -- what the trial's history lacks ------------------------------------------------------------

    def _read_holdings(self) -> Holdings:
        description = self._host.services.description
        return Holdings(
            self._print(description.state, "state"), self._print(description.read, "read")
        )

    def _print(self, commands: Mapping[str, str], key: str) -> dict[str, str]:
        services = self._host.services
        outputs = {}
        for name, command in services.by_container(commands).items():
            with suppress(BackendError):  # the trial notices a node that does not answer
                outputs[name] = services.shell(name, command, key=key)
        return outputs

    def _logged_objections(self, *, since: float) -> Iterator[Objection]:
        services = self._host.services
        after = services.clock.unix_now() - (LIVE.now() - since)
        for name in services.names:
            for at, line in services.whole_log(name, after=after):
                objection = objections.in_log_line(
                    self._host.node_of(name),
                    services.clock.from_unix(at),
                    line,
                    checks=services.description.checks,
                    services=services.names,
                )
                if objection is not None:
                    yield objection

    def _by_place(
        self, messages: Sequence[CapturedMessage]
    ) -> dict[MessagePlace, list[CapturedMessage]]:
        ports = self._host.links.survey().ports
        by_place = defaultdict(list)
        for message in messages:
            by_place[place_of(message, self._supply.roles, ports)].append(message)
        return by_place

    def _find_files(self) -> dict[FilePlace, BitRot]:
        system = self._supply.system
        if system.copy_disks is None or not system.disks.nodes():
            return {}
        words = [MARKER] if system.data.stores else written_words(self._host.services)[:1]
        faults: dict[FilePlace, BitRot] = {}
        for word in words:
            for name, files in sorted(system.disks.files_with(word.encode()).items()):
                node = self._host.node_of(name)
                for pattern in sorted({file_pattern(file.path) for file in files}):
                    rot = BitRot(node, path=pattern, value=None if word == MARKER else word)
                    faults.setdefault(FilePlace(self._supply.roles.of(node), pattern), rot)
        return faults


def _objections_of_clients(history: TrialHistory) -> Iterator[Objection]:
    """Yield the checksum errors of S3 clients, as if the receiver of the flip had reported them."""
    for receipt in history.receipts:
        _, node = sender_and_receiver(receipt.proxy, receipt.direction)
        for answer in TrialFindings(history).clients.driven:
            if answer.noticed_by and answer.request == receipt.identity and receipt.sent:
                by = answer.noticed_by
                yield Objection(node=node, at=receipt.sent, kind=by, text=by)
