"""Carry out the faults on a whole link, which last for several runs of the test."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Any

from straybit.apps.disrupt.driver import DisruptDriver
from straybit.apps.disrupt.faults import LATE_S, MAX_REPEATS, CallFault
from straybit.apps.disrupt.history import TrialRecord
from straybit.apps.disrupt.model import Move, MoveResult, PlannedFault, Turn
from straybit.apps.disrupt.overtaking import describe_mix_up, find_read
from straybit.apps.disrupt.sites import CallSite, all_sites_in, sites_with
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.experiment.model import Probe
from straybit_faults.server_errors import errors_of

USUAL_POOL_SIZE = 10
SERIES_S = 45.0
"""No further request is lost after this long, if enough were lost to empty a usual pool."""
HEAD_START_S = 0.8
"""How long before a late reply arrives the next request is sent."""


class LinkDriver(DisruptDriver):
    """A driver for all faults. One on open connections stays until the move END_FAULT."""

    _toxics: ExitStack | None = None

    def run(self, probe: Probe[Turn]) -> MoveResult:
        """Carry out one move."""
        planned = probe.fault.planned
        if probe.fault.move is Move.END_FAULT:
            self._end_fault()
        if probe.fault.move is not Move.DISRUPT or not planned.fault.spec.is_on_link:
            return super().run(probe)
        if planned.fault is CallFault.REPEATED:
            return self._repeat(planned)
        if planned.fault is CallFault.OVERTAKEN:
            return self._overtake(planned)
        return self._hit_open_connections(planned)

    def _repeat(self, planned: PlannedFault) -> MoveResult:
        """Apply a fault in one run after another, and return the last run that it has hit."""
        began = time.monotonic()
        last = result = self._disrupt(planned)
        while (trial := last.trial) is not None and trial.hits < MAX_REPEATS:
            # A service that has stopped calling is stuck, or backs off. Its recovery shows which.
            is_quiet = time.monotonic() > trial.run.ended + self._options.budget_s
            is_quiet &= result.trial is None
            is_enough = trial.hits >= USUAL_POOL_SIZE and time.monotonic() > began + SERIES_S
            if trial.run.exits or is_quiet or is_enough:
                break
            if not self._baseline.accumulates:
                self._runs.reset()
            result = self._disrupt(planned)
            if result.trial is not None:
                result.trial.hits += trial.hits
                result.trial.run.crashes += trial.run.crashes
                last = result
        return last

    # -- a late reply, and the next request --------------------------------------------------------

    def _overtake(self, planned: PlannedFault) -> MoveResult:
        reads = (find_read(planned.key.link, calls) for calls in self._recent_calls())
        read = next(filter(None, reads))
        before = self._ask(read)
        result = self._disrupt(planned)
        trial = result.trial
        late = None if self._disrupted is None else self._disrupted.hit
        if trial is None or late is None:
            return result
        trial.ended = trial.began + LATE_S
        if time.monotonic() < trial.ended:  # otherwise the caller has waited for its reply
            _sleep_until(trial.ended - HEAD_START_S)
            during = self._ask(read)
            _sleep_until(trial.ended)
            after = self._ask(read)
            trial.mix_up = describe_mix_up(read, late, before=before, during=during, after=after)
        return result

    def _ask(self, read: CallSite) -> Sequence[CapturedMessage]:
        seen = self._runs.resend(read.requests, self._options.patience_s)
        self._observer.add_look(seen)
        self._history.until = seen.at
        return seen.messages

    def _recent_calls(self) -> list[list[CallSite]]:
        runs = (self._latest, self._baseline.messages[-1])
        return [all_sites_in(run, self._observer.background) for run in runs]

    # -- open connections --------------------------------------------------------------------------

    def _hit_open_connections(self, planned: PlannedFault) -> MoveResult:
        server, link, spec = self._runs.session.traffic.server, planned.key.link, planned.fault.spec
        self._look(pauses=False)
        self._toxics = ExitStack()
        names = []
        for number, attributes in enumerate(self._attributes_for(planned)):
            names.append(f"link-{self._runs.count}-{number}")
            server.add_toxic(link, spec.toxic, attributes, name=names[-1])
            self._toxics.callback(server.remove_toxic, link, names[-1])
        began = time.monotonic()
        self._runs.note_fault()
        run = self._runs.run()
        self._disrupted, self._disrupted_id = self._add(run), run.order_id
        record = self._disrupted.record
        while True:
            receipts = [receipt for name in names for receipt in server.receipts(toxic=name)]
            if receipts or self._history.until >= record.ended + self._baseline.late_s:
                break
            self._look(pauses=True)
        if not receipts:
            self._end_fault()
            return MoveResult(miss="no connection was kept open for it")
        redelivery_s = self._baseline.redelivery_s.get(planned.key.caller, 0.0)
        trial = TrialRecord(
            id=planned.id,
            fault=planned.fault,
            caller=planned.key.caller,
            began=began,
            # A timeout only starts with a request.
            ended=min((step.began for step in record.steps), default=began),
            patience_s=self._patience_for(planned) + redelivery_s,
            run=record,
            redelivery_s=redelivery_s,
            hits=len({receipt.connection for receipt in receipts}),
            drops_packets=all(receipt.dropped for receipt in receipts),
        )
        return MoveResult(trial=trial, receipt=receipts[0])

    def _attributes_for(self, planned: PlannedFault) -> list[dict[str, Any]]:
        """Return the attributes of each toxic. An error needs one for each kind of request."""
        message = sites_with(planned.key, self._recent_calls()[-1])[0].messages[0]
        attributes = planned.fault.spec.attributes(message)
        if "error" not in attributes:
            return [attributes]
        kinds = errors_of(message.wire)[attributes["error"]].kinds
        return [{**attributes, "wire": message.wire, "message": kind, "every": 1} for kind in kinds]

    def _end_fault(self) -> None:
        if self._toxics is not None:
            self._toxics.close()


def _sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))
