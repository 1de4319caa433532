"""The results of all checkers for one history, and the conclusions drawn from them."""

from __future__ import annotations

from functools import cached_property

import msgspec

from straybit.chaos.checkers.clients import ClientFindings, check_clients
from straybit.chaos.checkers.damage import check_damage, receivers_of
from straybit.chaos.checkers.data.catalog import check_data
from straybit.chaos.checkers.data.protocol import DataFindings
from straybit.chaos.checkers.delivery import Delivery, check_delivery
from straybit.chaos.checkers.dependents import excused_exits
from straybit.chaos.checkers.detection import DetectionFindings, check_detection
from straybit.chaos.checkers.ledger import LedgerFindings, check_ledger, store_logs
from straybit.chaos.checkers.recovery import RecoveryBounds, check_recovery, without_data
from straybit.chaos.checkers.rot import RotFindings, with_restarts
from straybit.chaos.checkers.spread import Spread
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import sentences
from straybit.chaos.history.records import TESTS_OWN_PROBE, StateReading, TrialHistory
from straybit.chaos.steady import MAX_PROBLEMS_SHOWN
from straybit.journal.records import Detection
from straybit.quoting.excerpts import one_line


class TrialFindings:
    """Everything that a trial's recorded history shows, such as lost data and recovery time.

    Each finding is computed at most once, so create a new object when the history has grown.
    """

    def __init__(self, history: TrialHistory) -> None:
        self.history = history

    @cached_property
    def clients(self) -> ClientFindings:
        """The replies that clients got in the trial, grouped by the harm that they show."""
        return check_clients(self.history)

    @cached_property
    def detection(self) -> DetectionFindings:
        """Which checks of the system or its clients noticed each flipped message."""
        return check_detection(self.history, self.clients.answers)

    @cached_property
    def delivery(self) -> Delivery:
        """The evidence on whether the trial's faults reached the system under test."""
        return check_delivery(self.history, self.detection.by_receipt)

    @cached_property
    def spread(self) -> Spread:
        """The wrong values in the services' state, and how far they spread."""
        return check_damage(self.history)

    @cached_property
    def data(self) -> list[DataFindings]:
        """The findings on lost or wrong data, for each workload and for the user's own data."""
        return check_data(self.history)

    @property
    def ledgers(self) -> list[LedgerFindings]:
        """For each store, which of the default workload's writes are intact, lost or changed."""
        return list(map(check_ledger, store_logs(self.history)))

    @cached_property
    def rots(self) -> list[RotFindings]:
        """For each file with bit rot, whether it did harm, and was detected and repaired."""
        return [RotFindings(rot, self.history) for rot in self.history.rot]

    @property
    def detections(self) -> list[Detection]:
        """The reports of all checks that noticed a flipped message or a damaged file."""
        of_files = [detection for rot in self.rots for detection in rot.detections]
        return list(dict.fromkeys([*self.detection.detections, *of_files]))

    # -- wrong data --------------------------------------------------------------------------------

    @property
    def has_lost_writes(self) -> bool:
        """Whether an acknowledged write of the workload is missing, changed or undone."""
        return any(data.harm for data in self.data)

    @cached_property
    def data_problems(self) -> tuple[str, ...]:
        """Failure messages about missing, changed or unreadable writes, the worst first."""
        harm = [line for data in self.data for line in data.harm]
        unread = [line for data in self.data for line in sentences(data.unread)]
        return tuple(map(one_line, [*harm, *unread]))

    @property
    def rot_harm(self) -> list[str]:
        """Failure messages about wrong data that came from files with bit rot."""
        return [line for rot in self.rots for line in rot.harm]

    @property
    def reached(self) -> list[str]:
        """The servers that held a wrong value, although no fault hit them."""
        return sorted(set(self.spread.reached).union(*(rot.reached for rot in self.rots)))

    @property
    def has_damage(self) -> bool:
        """Whether any data was wrong or lost, in a service's state or in what clients read back."""
        return bool(
            self.spread.all_damage or self.clients.stored or self.has_lost_writes or self.rot_harm
        )

    @property
    def has_wrong_data(self) -> bool:
        """Whether a trial damaged data, or a wrong value went to a client or another node."""
        return self.has_damage or bool(self.clients.misled or self.history.sent_on)

    @cached_property
    def is_sticky(self) -> bool:
        """Whether any wrong or lost data remained after the trial's recovery."""
        state = self.history.last_state(TrialStage.RECOVERY)
        had_lost_writes = self.has_lost_writes and not self.history.audited_aftershock
        return bool(state.wrong or state.missing or self.clients.stored or had_lost_writes)

    @property
    def is_latent(self) -> bool:
        """Whether damage was hidden until the trial's final routine event, such as a restart."""
        if not self.history.had_aftershock or self.is_sticky or self.rot_harm:
            return False
        return bool(self.spread.all_damage or self.clients.after_aftershock or self.has_lost_writes)

    @property
    def survives_aftershock(self) -> bool:
        """Whether damage that outlasted the recovery also outlasted the trial's aftershock.

        An aftershock is an ordinary event at the end of a trial, such as a restart.
        """
        state = self.history.last_state(TrialStage.AFTERSHOCK)
        return self.is_sticky and bool(
            state.wrong or state.missing or self.clients.after_aftershock
        )

    # -- crashes and hangs -------------------------------------------------------------------------

    @property
    def crashed(self) -> tuple[str, ...]:
        """The services that crashed, that is, whose process exited by itself.

        A node that exits after it has reported a damaged file has not crashed.
        """
        refusing = {rot.node for rot in self.rots if rot.has_named_damage}
        refusing.update(excused_exits(self.history))
        exited = dict.fromkeys(exit.service for exit in self.history.exits if not exit.host)
        return tuple(service for service in exited if service not in refusing)

    @cached_property
    def final_state(self) -> StateReading:
        """The final snapshot of the services' data, which also says who did not answer, and why."""
        after_recovery = self.history.last_state(TrialStage.RECOVERY)
        if after_recovery.unresponsive:
            return after_recovery
        return self.history.last_state(TrialStage.AFTERSHOCK)

    @cached_property
    def unresponsive(self) -> tuple[str, ...]:
        """The services that never reported their state again after the fault."""
        silent = self.final_state.unresponsive
        refusals = [rot for rot in self.rots if rot.refusal]
        if any(rot.latest.is_down for rot in refusals):  # the others may need that node
            return ()
        refusing = {rot.node for rot in refusals}
        return tuple(service for service in silent if service not in refusing)

    @property
    def silent(self) -> list[str]:
        """The services that no longer answer when asked for their data, for no known reason.

        Known reasons are an error message, or replication lag.
        """
        state = self.final_state
        explained = {*state.lagging, *state.errors}
        return [service for service in self.unresponsive if service not in explained]

    @cached_property
    def hung(self) -> tuple[str, ...]:
        """The services that count as hung after the fault.

        Those are the services that no longer answer when asked for their data.
        If there are none, but the system keeps failing its probes,
        they are the services that the faults hit.
        """
        if not self.unresponsive and (self._has_never_answered or self._aftershock_problems):
            return tuple(sorted(receivers_of(self.history)))
        return self.unresponsive

    @property
    def _has_never_answered(self) -> bool:
        """Whether the system has failed every probe since a fault corrupted one of its messages.

        This applies only to a system whose services have no state to compare.
        """
        history = self.history
        rounds = history.rounds(TrialStage.RECOVERY)
        if history.compared or history.away or not history.receipts or not rounds:
            return False
        if rounds[0].results[0].name == TESTS_OWN_PROBE:
            return False  # it may object to anything, and the system itself was not asked
        return all(probes.problems for probes in rounds)

    # -- recovery ----------------------------------------------------------------------------------

    @property
    def _aftershock_problems(self) -> tuple[str, ...]:
        rounds = self.history.rounds(TrialStage.AFTERSHOCK)
        return rounds[-1].problems if rounds and not self.is_sticky else ()

    @property
    def lasting_problems(self) -> tuple[str, ...]:
        """The problems, such as damaged data, from which the system cannot recover by waiting."""
        stored = tuple(f"{answer.request} {answer.damage}" for answer in self.clients.stored)
        halted = (self.history.halt.reason,) if self.history.halt else ()
        return stored or halted or self._aftershock_problems or self.history.away

    @cached_property
    def _stalls(self) -> list[str]:
        """Messages about workload requests that failed after a node rejected a damaged file."""
        if not any(rot.refusal for rot in self.rots):
            return []
        return [line for data in self.data for line in data.describe_stalls()]

    @cached_property
    def recovery(self) -> RecoveryBounds:
        """How long the system took to work again, with all its services and the right data."""
        bounds = with_restarts(check_recovery(self.history), self.rots, self.history)
        unseen = [line for data in self.data for line in data.describe_unseen_returns()]
        unread = (*self.data_problems, *unseen)
        others = [line for line in (*bounds.problems, *unread) if line not in self._stalls]
        problems = (*self.lasting_problems, *self._stalls, *others)
        if unread:
            read_times = [at for data in self.data for at in data.read_times()]
            bounds = without_data(bounds, self.history, read_times)
        if problems:
            return msgspec.structs.replace(
                bounds, at_most_s=None, problems=problems, last_problem=""
            )
        return bounds

    @property
    def recovery_limit_s(self) -> float:
        """The budget for the recovery, in seconds."""
        start = self.history.recovery
        return self.history.budgets["recovered" if start is None else start.budget]

    @property
    def stays_broken(self) -> bool:
        """Whether the system failed to recover, although the test had left no service stopped.

        A node that refuses to use a damaged file does not count,
        as long as the workload's requests still succeed.
        """
        if any(rot.refusal for rot in self.rots) and not self._stalls:
            return False
        return self.recovery.at_most_s is None and not self.history.away

    def describe_problems(self) -> str:
        """Return the first few reasons why the system has not recovered, as one line."""
        if self.history.halt:  # the others follow from that
            return self.history.halt.reason
        distinct = list(dict.fromkeys(self.recovery.problems))
        return "; ".join(distinct[:MAX_PROBLEMS_SHOWN])

    # -- all together ------------------------------------------------------------------------------

    @property
    def is_harm_proven(self) -> bool:
        """Whether the trial showed wrong data, a crash or a hang."""
        return bool(self.has_wrong_data or self.crashed or self.hung)

    @property
    def had_visible_effect(self) -> bool:
        """Whether the faults had any visible effect, such as a rejection, a crash or damage."""
        # A log line is not a rejection: a service may log an error and use the message anyway.
        was_rejected = any(detection.by != "log" for detection in self.detection.detections)
        clients = self.clients
        return bool(
            was_rejected
            or self.crashed
            or clients.lost
            or clients.hung
            or self.recovery.problems
            or self.spread.all_damage
        )
