"""Find out whether a store's surviving nodes have finished replicating."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.chaos.checkers.readings import USUAL_LAG_S, find_owed
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.recorder import next_event


def have_settled(keys: UniqueKeys, survivors: Sequence[str]) -> bool:
    """Return whether a store's surviving nodes all answer, and have finished replicating.

    Even a write that none of them returns may appear once they have elected a leader.
    """
    since, due_by = next_event(), keys.clock.now() - USUAL_LAG_S
    keys.read_through(survivors, TrialStage.INTERLUDE)
    log = keys.so_far()
    holdings = log.holdings(since, TrialStage.INTERLUDE)
    if any(reading.error for reading in holdings.values()):
        return False
    if len(survivors) == 1 and keys.store.replicates_one_log:  # it has nobody to get a write from
        return True
    owed = (key for lacking in find_owed(log, holdings).values() for key in lacking)
    return all(log.puts[key].ended > due_by for key in owed)
