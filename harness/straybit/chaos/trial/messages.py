"""Send traffic for the flips of a trial, and wait for the changed messages to arrive."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.history.records import (
    FaultPeriod,
)
from straybit.chaos.trial.observer import Observer
from straybit.waiting import waiting_for

POLL_INTERVAL_S = 0.02


class MessageWatch:
    """Waits until a trial's flips have hit network messages, and watches for wrong data.

    It sends traffic for them to hit only with `sends_traffic`.
    Otherwise, the code that runs the trial must do that.
    Once `is_judged` returns true, it no longer asks the receivers whether they read the messages.
    """

    def __init__(
        self,
        observer: Observer,
        faults: Sequence[Fault],
        *,
        log: FaultLog,
        sends_traffic: bool,
        is_judged: Callable[[], bool],
    ) -> None:
        self._observer = observer
        self._history = observer.history
        self._subject = observer.subject
        self._system = observer.subject.system
        self._clock = observer.subject.clock
        self._faults = faults
        self._log = log
        self._sends_traffic = sends_traffic
        self._is_judged = is_judged

    def drive(self, link: str) -> None:
        """Send requests over a link, so that a flip has a message to corrupt.

        First look for wrong data in the system, since these requests could overwrite it.
        """
        self._look_if_due(after_each_receipt=True)
        workloads = self._observer.workloads  # a system that was not steady has none
        active = [fault for fault in self._faults if fault in self._log.active]
        if self._history.unsteady or not any(fault.provoke(workloads) for fault in active):
            self._observer.drive(link)

    def _look_if_due(self, *, after_each_receipt: bool = False) -> None:
        history = self._history
        interval_s = self._subject.look_interval_s
        sent_times = [receipt.sent for receipt in history.receipts if receipt.sent is not None]
        if interval_s is None or not sent_times:
            return
        looked_at = history.states[-1].at if history.states else min(sent_times)
        is_unseen = after_each_receipt and max(sent_times) >= looked_at
        if is_unseen or self._clock.now() >= looked_at + interval_s:
            self._observer.read_state()

    def wait_delivered(self, within_s: float) -> bool:
        """Send traffic until each flip has corrupted a message, and that message has arrived.

        Return whether that happened within `within_s` seconds.
        """

        def drive_and_check() -> bool:
            unsent = self.unsent_periods()
            if self._sends_traffic and (unsent or self._has_unsent_traffic()):
                self.drive(unsent[0].links[0] if unsent else self._history.links[0])
                unsent = self.unsent_periods()
            if unsent:
                return False
            is_acknowledged = all(one.delivered is not None for one in self._history.receipts)
            return is_acknowledged or self._ask_receivers().delivery.is_complete

        with waiting_for("a message that the fault can hit", within_s):
            return self.watch_until(drive_and_check, within_s)

    def _has_unsent_traffic(self) -> bool:
        return bool(self._history.links) and self._system.has_unsent_traffic()

    def unsent_periods(self) -> list[FaultPeriod]:
        """Return the trial's faults on links, such as flips, that have not hit a message yet."""
        self._observer.fetch_receipts()
        return [period for period in self._history.faults if period.links and not period.receipts]

    def wait_felt(self, within_s: float) -> bool:
        """Wait until each flipped message is known to be read; return whether that was in time."""
        with waiting_for("the changed message to be read", within_s):
            return self.watch_until(
                lambda: not self._ask_receivers().delivery.unconfirmed, within_s
            )

    def watch_until(self, condition: Callable[[], bool], within_s: float) -> bool:
        """Wait until a condition holds, and keep looking for wrong data in the system meanwhile.

        Looking only afterwards would be too late, because a later message may overwrite the damage.
        """

        def look_and_check() -> bool:
            self._look_if_due()
            return condition()

        return self._clock.wait_until(look_and_check, within_s, every_s=POLL_INTERVAL_S)

    def _ask_receivers(self) -> TrialFindings:
        if not self._is_judged():
            self._observer.fetch_reads()
            self._observer.fetch_notices()
        return TrialFindings(self._history)
