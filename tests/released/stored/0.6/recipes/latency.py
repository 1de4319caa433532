"""Which acknowledged writes were slow."""

from straybit.trial.history import TrialHistory
from straybit.workload.operations import DataWrite


def slow_writes(history: TrialHistory, limit_s: float) -> list[DataWrite]:
    """Return the acknowledged writes that took longer than `limit_s`."""
    writes = [write for store in history.data for write in store.acknowledged]
    return [write for write in writes if write.ended - write.began > limit_s]
