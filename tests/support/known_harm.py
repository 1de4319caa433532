"""The harm that a short storm may find in real stores. Any other failure is a false alarm."""

import re
from dataclasses import dataclass

from straybit.journal.records import SuiteTest
from straybit.journal.storms import RoundVerdict, StormRound

MISSING = r"[\d,]+ of [\d,]+ acknowledged writes (is|are) missing on "
OVERWRITE_LOST = r"[\d,]+ of [\d,]+ hot keys lost an acknowledged write: "
DELETE_LOST = r"[\d,]+ of [\d,]+ hot keys came back after a delete: "


@dataclass(frozen=True)
class KnownHarm:
    """`lines` are patterns, and each line of a round's reason must begin with one of them."""

    lines: tuple[str, ...]
    needs_fault: bool = True


FAILOVER = KnownHarm((MISSING, OVERWRITE_LOST, DELETE_LOST))
"""Replication is asynchronous, so a new leader lacks the last writes of the old one."""
KNOWN_HARM = {
    "sentinel": FAILOVER,
    "patroni": KnownHarm(tuple(f"postgres: {line}" for line in FAILOVER.lines)),  # not its etcd
    "valkey-cluster": FAILOVER,
    "opensearch": KnownHarm((OVERWRITE_LOST, DELETE_LOST)),  # see docs/reference/drivers.md
    # These two lose only keys that are written again; see docs/results/storms.md.
    "minio": KnownHarm((OVERWRITE_LOST, DELETE_LOST)),
    "garage": KnownHarm((OVERWRITE_LOST,), needs_fault=False),
}


def find_unknown_harm(store: str, test: SuiteTest) -> list[str]:
    """Return why a storm's test did not pass, apart from the harm that is known of this store."""
    if test.status == "passed":
        return []
    rounds = [round_ for storm in test.storms for round_ in storm.rounds]
    failed = [round_ for round_ in rounds if round_.verdict is RoundVerdict.FAILED]
    if test.status != "failed" or not failed:
        return [f"{test.status} without a failed round"]
    return [line for round_ in failed for line in _unknown_lines(store, round_)]


def _unknown_lines(store: str, round_: StormRound) -> list[str]:
    lines = round_.reason.splitlines() or ["a round failed without a reason"]
    known = KNOWN_HARM.get(store)
    if known is None or (known.needs_fault and not round_.faults):
        return lines
    return [line for line in lines if not any(re.match(one, line) for one in known.lines)]
