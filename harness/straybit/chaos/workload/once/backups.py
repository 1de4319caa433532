"""Read the write-once keys before and after a backup. `checkers/restores.py` judges the result."""

from __future__ import annotations

from abc import abstractmethod

from straybit.chaos.checkers.readings import find_owed
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.capabilities import ValueWriter
from straybit.chaos.workload.once.keys import UniqueKeys


class BackupWitness:
    """Reads the workload's keys through every node, before and after a backup is taken."""

    def __init__(self, keys: UniqueKeys) -> None:
        self._keys = keys

    def measure_lags(self) -> dict[str, float]:
        """Return, for each lagging replica, the age in seconds of the oldest write it lacks."""
        holdings = self._keys.read_everywhere(TrialStage.INTERLUDE)
        log = self._keys.so_far()
        lags_s = {}
        for node, keys in find_owed(log, holdings).items():
            oldest = min(log.puts[key].ended for key in keys)
            lags_s[node] = round(max(0.0, holdings[node].began - oldest), 3)
        return lags_s

    def find_missing(self) -> set[str]:
        """Return the workload's keys that are on no node, or missing from one of their replicas."""
        holdings = self._keys.read_everywhere(TrialStage.INTERLUDE)
        owed = find_owed(self._keys.so_far(), holdings)
        by_node = [set(reading.missing) for reading in holdings.values()]
        nowhere = set.intersection(*by_node) if by_node else set()
        return nowhere.union(*owed.values())

    def describe_survivors(self) -> str:
        """Check that the workload's data was really erased before a backup is restored.

        Return a sentence that names a node which still has some of it, or an empty string.
        """
        holdings = self._keys.read_everywhere(TrialStage.INTERLUDE)
        acknowledged = self._keys.so_far().promised.keys()
        for node, reading in holdings.items():
            if shown := acknowledged - {*reading.missing, *reading.unread, *reading.expired}:
                return f"{node} still had {len(shown):,} of straybit's writes before the restore"
        return ""


class BackupFollower(ValueWriter):
    """A workload that can take part in a test of backup and restore, the fault `Disaster`.

    The code that judges its data must know which writes the backup need not contain.
    """

    @abstractmethod
    def follow_backup(self) -> BackupWitness:
        """Return an object that reads the workload's data before and after a backup."""
