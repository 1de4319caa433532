"""Force absent nodes to need a full resync, by making the others trim their replication log.

Theory of operation.
A node that is paused or cut off still gets what is on its way when it returns. So first, the others
close their links to it, or send as much as they ever will without an answer.
Then the workload writes some keys, and the leader reports the end of its log, the *mark*.
Filler follows, until no other node has the log up to the mark, since any of them may lead later.
Those keys can then reach the node only in a full copy, and the audit reads them there.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress

from straybit.chaos.errors import InvalidTrial
from straybit.chaos.history.full_copy import FullCopy, describe_filler
from straybit.chaos.workload.capabilities import Capability
from straybit.chaos.workload.connections.leader import POLL_INTERVAL_S, ask_for_leaders
from straybit.chaos.workload.connections.replication import EndlessLogError
from straybit.chaos.workload.once.filler import Filler
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.recorder import describe_error

MARKED_KEYS = 500
"""How many keys are written that only a full copy can bring to an absent node.

A copy that lacks one write in a hundred has all of these less than once in a hundred times.
"""


class LogOutrunner(Capability):
    """A workload that can force a replica to resync fully, and then check that replica's data."""

    @abstractmethod
    def plan_outrun(self, *, away: Sequence[str], peers: Sequence[str], max_bytes: float) -> Outrun:
        """Return an object that keeps writing until absent replicas must resync all their data."""


class Outrun:
    """Forces absent replicas to need a full resync when they return.

    It writes until `peers` have dropped the part of their replication log that the `away` nodes
    need.
    """

    def __init__(
        self, keys: UniqueKeys, *, away: Sequence[str], peers: Sequence[str], max_bytes: float
    ) -> None:
        assert keys.store.log is not None, "the trial has checked that"
        self.away = away
        self._peers = self._keepers = peers
        self._keys = keys
        self._clock = keys.clock
        self._log = keys.store.log
        self._filler = Filler(self._log, keys.clock, room=keys.store.room, max_bytes=max_bytes)
        self._marked: list[str] = []
        self._mark: int | None = None
        self._leader = ""
        self._error = ""

    def run(self, is_late: Callable[[], bool], *, patience_s: float) -> list[FullCopy]:
        """Write until a store's live nodes have trimmed the replication log that absent ones need.

        Return a record for each absent node. Raises InvalidTrial at a limit of time or data.
        Errors may last for `patience_s`, as they do during an election.
        """
        began = worked_at = self._clock.now()
        try:
            while self._keepers:
                is_stuck = self._clock.now() - worked_at > patience_s
                if is_stuck or is_late() or self._filler.is_used_up:
                    raise InvalidTrial(self._explain_limit(self._clock.now() - began))
                if self._try_step():
                    worked_at = self._clock.now()
        except EndlessLogError as error:
            raise InvalidTrial(f"the log cannot be outrun: {error}") from None
        finally:
            if self._leader:
                self._filler.remove(self._leader)
        return [self._record(node, began) for node in self.away]

    def _try_step(self) -> bool:
        try:
            self._step()
        except OSError as error:
            self._error = describe_error(error)
            self._clock.pause(POLL_INTERVAL_S)
            return False
        self._error = ""
        return True

    def _step(self) -> None:
        if self._error or not self._leader:
            self._leader = self._find_leader()
            for peer in self._peers:
                with suppress(OSError):  # the user may lack the right, and the link will time out
                    self._log.disconnect(peer, self.away)
        if self._filler.writes < self._log.max_in_flight:
            self._filler.write(self._leader)
        elif len(self._marked) < MARKED_KEYS:
            self._write_marked_key()
        elif self._mark is None:
            self._mark = self._log.end(self._leader)
        else:
            self._filler.write_round(self._leader)
            self._keepers = self._filler.find_keepers(self._keepers, self._mark)

    def _find_leader(self) -> str:
        for node, reason in ask_for_leaders(self._keys.store, self._peers, self._clock).items():
            if reason is None:
                return node
        raise OSError(f"there is no leader among {', '.join(self._peers)}")

    def _write_marked_key(self) -> None:
        key = self._keys.new_key()
        if error := self._keys.write(self._leader, key=key).error:
            raise OSError(error)
        self._marked.append(key)

    def _explain_limit(self, took_s: float) -> str:
        filler, away = self._filler, ", ".join(self.away)
        if self._error:
            return (
                f"outrun_log could not go on without {away}: {self._error}\n"
                "The other nodes must take writes. Take one follower away: cluster.follower()"
            )
        limit = "max_megabytes" if filler.is_used_up else "within_s"
        lines = [
            f"outrun_log reached its limit: after "
            f"{describe_filler(filler.writes, filler.size, took_s)}, "
            f"{away} may still catch up from the log of {', '.join(self._keepers)}",
            f"{self._log.advice} You can also raise `{limit}` of outrun_log.".strip(),
        ]
        if filler.trim_error:
            lines.append(f"A request to trim the log has failed: {filler.trim_error}")
        return "\n".join(lines)

    def _record(self, node: str, began: float) -> FullCopy:
        return FullCopy(
            store=self._keys.store.name,
            node=node,
            began=began,
            ended=self._clock.now(),
            filler_writes=self._filler.writes,
            filler_bytes=self._filler.size,
            keys=tuple(self._marked),
        )
