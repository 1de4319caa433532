"""Compare the verdict on one test with what a witness and the engine have seen. It does no I/O."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from .containers import Exit
from .witness import Testimony

KILLED = 137
_FAULTS_THAT_KILL = ("Kill", "PowerLoss", "Reboot")


@dataclass(frozen=True)
class Claim:
    """What straybit has reported of a test. All but `status` is about its last trial."""

    status: str
    lost: int | None
    """How many acknowledged writes are missing or changed; None if it has written none."""
    killed: Collection[str] = ()
    crashed: Collection[str] = ()

    @classmethod
    def read(cls, test, history):
        """Take it from a test in result.json, and from the stored history of that trial."""
        faults = [fault for fault in history["faults"] if fault["kind"] in _FAULTS_THAT_KILL]
        return cls(
            status=test["status"],
            lost=_count_lost(test["data"][-1]) if test["data"] else None,
            killed={service for fault in faults for service in fault["services"]},
            crashed={one["service"] for one in history["exits"]},
        )


def _count_lost(check):
    """A changed message is a value that nobody sent, whether or not it also counts as missing."""
    if not check["lanes"]:
        return None
    strays = re.search(r"(\d+) values? that nobody sent", check["summary"])
    return max(sum(lane["lost"] for lane in check["lanes"]), int(strays[1]) if strays else 0)


def find_disagreements(
    claim: Claim, owed: Mapping[str, str], testimony: Testimony, exits: Sequence[Exit]
) -> Iterator[str]:
    """Yield a line for each false alarm, each miss, and each fault that did not happen."""
    if not owed:
        yield "the witness had nothing to look for"

    lost = testimony.lost(owed)
    if claim.lost is not None and claim.lost != len(lost):
        yield f"straybit counts {claim.lost} lost or changed writes, and the witness {len(lost)}"

    killed = {one.service for one in exits if one.was_signalled and one.code == KILLED}
    for service in sorted(set(claim.killed) - killed):
        yield f"the engine has no record of a kill of {service}"

    crashed = {one.service for one in exits if not one.was_signalled}
    if crashed != set(claim.crashed):
        yield f"straybit saw {sorted(claim.crashed)} exit, and the engine {sorted(crashed)}"

    harm = {"lost": lost, "unreadable": testimony.unreadable(owed), "crashed": crashed}
    seen = {kind: sorted(names)[:3] for kind, names in harm.items() if names}
    deserved = "failed" if seen else "passed"
    if claim.status != deserved:
        yield f"the status is {claim.status}, but the witness saw {seen or 'no harm'}"
