"""Bit rot on a node's disk."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.chaos.disks import FileDamage, RotAim
from straybit.chaos.faults.fault import Fault
from straybit.chaos.site import Site
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.quoting import gate
from straybit_faults.flip import FlipIdError

MAX_BLOCK_BYTES = 1 << 24


class BitRot(RotAim, frozen=True, tag=True):
    """Damage to one file of the node `host`: by default, a flipped bit in the workload's data.

    It can also aim at the object `key` in `bucket`, or at a `value`, and `offset` then counts from
    their start. Without them, `offset` is a position in the file.
    `path` chooses the file, with the wildcards of a shell.
    `bit` is 0 to 7; the default is the lowest one that is 0.
    Instead of a flip, `zero` clears the block of that many bytes, and `truncate` cuts the file.
    With `restart=False`, a container is only paused for the change.
    With `control=True`, everything happens except the change.
    """

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that applies this bit rot to a file on the given cluster.

        Raises FlipIdError if that is impossible.
        """
        check_arguments(self)
        return [_Rot(self, site.disks.damage(self))]


class _Rot(Fault):
    damage: FileDamage
    needs_preparation = True

    def __init__(self, rot: BitRot, damage: FileDamage) -> None:
        self.name = gate.mask(repr(rot))
        self.description = f"the bit rot on {rot.host}"
        self.services = (damage.node,)
        self.is_control = rot.control
        self.needs_trial = damage.needs_trial
        self.damage = damage
        self._written: Sequence[UniqueValues] = ()

    def prepare(self) -> None:
        self.damage.prepare()

    def aim(self, workloads: WorkloadSet) -> None:
        self._written = workloads.stored_values()

    def apply(self) -> None:
        self.damage.inflict(self._written)

    def receipts(self) -> list[str]:
        return [str(self.damage.history.receipt)]

    def revert(self) -> None:
        """Leave a file's bit rot in place when the fault ends, since the node has to find it."""


def check_arguments(rot: BitRot) -> None:
    """Raise FlipIdError if the arguments of a bit rot fault conflict, or are out of range."""
    is_file_offset = rot.offset is not None and rot.key is None and rot.value is None
    is_block_size = type(rot.zero) is int and 0 <= rot.zero <= MAX_BLOCK_BYTES
    is_text = isinstance(rot.value, str | bytes) and len(rot.value) > 0
    kinds = [rot.bit is not None, bool(rot.zero), rot.truncate]
    rules = {
        "pass both a bucket and a key": (rot.bucket is None) == (rot.key is None),
        "aim at either an object or a value": rot.key is None or rot.value is None,
        "value= must be text or bytes, and not empty": rot.value is None or is_text,
        "offset= must be 0 or a positive integer": _is_below(rot.offset, 2**63),
        "bit= must be 0 to 7": _is_below(rot.bit, 8),
        "zero= must be the size of a block, such as 4096, and at most 16 MiB": is_block_size,
        "choose one of bit=, zero= and truncate=": sum(kinds) <= 1,
        "path= must be text": rot.path is None or isinstance(rot.path, str),
        "an offset in a file needs path=": bool(rot.path) or not is_file_offset,
    }
    for advice, holds in rules.items():
        if not holds:
            raise FlipIdError(f"{rot!r}: {advice}")


def _is_below(number: object, limit: int) -> bool:
    return number is None or (isinstance(number, int) and 0 <= number < limit)
