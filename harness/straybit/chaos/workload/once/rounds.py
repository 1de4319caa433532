"""Carry the keys that are written once from each round of a storm to the next.

The clients go on writing. What the last audit has covered moves from the log to the archive,
and what has ended since then, or is still open, is owed in the new round.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.checkers.ledger import check_ledger
from straybit.chaos.history.operations import Operation, Status, TrialStage
from straybit.chaos.workload.archive import Archive
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import SEED_WRITES
from straybit.chaos.workload.protocol import NextRound, layout_for_next_round
from straybit.chaos.workload.recorder import next_event

SAMPLE_SIZE = 20


class KeyRounds:
    """Archives the workload's write-once keys between storm rounds, and picks some to reread."""

    def __init__(self, keys: UniqueKeys) -> None:
        self.archive = Archive(SAMPLE_SIZE)
        self._keys = keys
        self._archived_until = 0
        self._suspects: list[Operation] = []

    def begin(self, round_: NextRound) -> None:
        """Begin a storm's next round: archive the keys written so far, and pick some to recheck.

        In the last round, no write may be in progress.
        """
        keys = self._keys
        log = keys.so_far()
        horizon = keys.layout.owed_until or next_event()
        layout = layout_for_next_round(keys.layout, first_event=horizon)
        if not self._archived_until:
            # Otherwise, a node that breaks between two rounds would be taken for a follower.
            layout.has_no_followers = all(write.is_ok for write in log.writes)

        new = [put for put in log.puts.values() if self._archived_until <= put.completed < horizon]
        self.archive.add(list(filter(self._is_worth_reading, new)), round_.dice)
        self._archived_until = horizon
        # Faults of disks aim at keys that every node has shown.
        keys.forget_until(horizon, apart_from=list(log.promised)[-SEED_WRITES:])
        keys.layout = layout

        if round_.is_last:
            self._suspects += self.archive.sweep(self._find_suspects)
        keys.adopt(self._suspects if round_.is_last else self.archive.sample(round_.dice))

    def _is_worth_reading(self, write: Operation) -> bool:
        must_agree = self._keys.layout.replicates_one_log and write.status is Status.UNKNOWN
        return write.is_ok or must_agree

    def _find_suspects(self, writes: Sequence[Operation]) -> set[str]:
        own_layout = self._keys.layout
        keys = UniqueKeys(self._keys.store, self._keys.path, self._keys.clock)
        keys.layout = msgspec.structs.replace(own_layout, last_audit=next_event())
        keys.adopt(writes)
        keys.read_through(keys.path.readers, TrialStage.RECOVERY)

        log = keys.so_far()
        ledger = check_ledger(log)
        doubtful = (*ledger.lost, *ledger.changed, *ledger.split, *ledger.unverified)
        suspects = {write.key for write in doubtful}
        for node in own_layout.readers:
            suspects.update(log.audit[node].unread if node in log.audit else ())
        self._note_swept([write for write in ledger.intact if write.key not in suspects])
        return suspects

    def _note_swept(self, writes: Sequence[Operation]) -> None:
        layout = self._keys.layout
        ends = [write.ended for write in writes]
        if layout.oldest_swept_at is not None:
            ends.append(layout.oldest_swept_at)
        layout.swept += len(writes)
        layout.oldest_swept_at = min(ends, default=None)
