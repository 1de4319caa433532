"""The kinds of fault that a storm can aim by itself."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.empty_disk import EmptyDisk
from straybit.chaos.faults.host_faults import FullDisk, Kill, Pause, Restart
from straybit.chaos.faults.packet_loss import PacketLoss
from straybit.chaos.faults.partition import Isolate
from straybit.chaos.faults.plan import name_of_kind
from straybit.chaos.faults.power_loss import PowerLoss
from straybit.chaos.faults.split import OneWayCut, Split
from straybit.chaos.site import FaultValue
from straybit_faults.flip import Flip

LOSS_RATES = (0.1, 0.3)

Values = Sequence[FaultValue | Flip]
MakeValues = Callable[[list[str], list[str], random.Random], Values]
"""A function that makes faults from the victims, the other nodes, and a random generator."""


class Aim(Enum):
    """Which nodes a storm's fault hits: one, the leader, a minority or all.

    If the store has no leader, any node is hit instead.
    """

    NODE = auto()
    LEADER = auto()
    MINORITY = auto()
    """Up to half of the nodes, so that they are not a majority."""
    EVERYBODY = auto()


_ONE = (Aim.LEADER, Aim.NODE)
_SOME = (*_ONE, Aim.MINORITY)
_ANY = (*_SOME, Aim.NODE, Aim.EVERYBODY)


@dataclass(frozen=True, eq=False)
class FaultKind:
    """One kind of fault that a storm can choose, and the function that creates it.

    `aims` are the ways to choose its target nodes. Its first round uses the first of them.
    """

    name: str
    make: MakeValues
    aims: tuple[Aim, ...] = _ANY
    stops: bool = False
    """Whether the fault's nodes exit, and are started again."""
    provokes_failover: bool = False
    """Whether the kind's first round lasts longest, so that the leader can be replaced."""
    is_usual: bool = False
    """Whether a suite usually has its own test for this kind, as one from `straybit init` does."""
    takes_group: bool = True
    """Whether the fault can take a group's name for all its nodes.

    If not, a group's name would make the fault hit only the group's links to other services.
    """
    is_solo: bool = False
    """Whether this kind needs a round of its own.

    A store may rightly lose data if another fault joins it.
    """


def _on_each(value_type: Callable[[str], FaultValue]) -> MakeValues:
    return lambda victims, _others, _dice: list(map(value_type, victims))


def _split(victims: list[str], others: list[str], _: random.Random) -> Values:
    return [Split(victims, others)]


def _cut_one_way(victims: list[str], others: list[str], dice: random.Random) -> Values:
    return [dice.choice([OneWayCut(victims, others), OneWayCut(others, victims)])]


def _lose_packets(victims: list[str], _: list[str], dice: random.Random) -> Values:
    return [PacketLoss(*victims, rate=dice.choice(LOSS_RATES))]


KINDS: dict[type, FaultKind] = {
    Kill: FaultKind("Kill", _on_each(Kill), stops=True, is_usual=True),
    Pause: FaultKind("Pause", _on_each(Pause)),
    Isolate: FaultKind("Isolate", _on_each(Isolate), _ONE, provokes_failover=True, is_usual=True),
    Split: FaultKind("Split", _split, (Aim.MINORITY, *_SOME), is_usual=True),
    OneWayCut: FaultKind("OneWayCut", _cut_one_way, _SOME),
    PacketLoss: FaultKind("PacketLoss", _lose_packets, takes_group=False),
    Restart: FaultKind("Restart", _on_each(Restart), stops=True),
    PowerLoss: FaultKind("PowerLoss", _on_each(PowerLoss), (Aim.EVERYBODY, *_SOME), stops=True),
    FullDisk: FaultKind("FullDisk", _on_each(FullDisk), _ONE, is_solo=True),
    EmptyDisk: FaultKind("EmptyDisk", _on_each(EmptyDisk), _ONE, stops=True, is_solo=True),
    BitRot: FaultKind("BitRot", _on_each(BitRot), _ONE, stops=True, is_solo=True),
}
DEFAULT_FAULTS = (Kill, Pause, Isolate, Split, OneWayCut, PacketLoss)


def kind_of(fault: type | FaultValue | Flip) -> FaultKind:
    """Return how a storm creates and aims a fault that a test gave as a class or an instance.

    An instance, such as a flip, keeps its own target.
    """
    if isinstance(fault, type):
        return KINDS[fault]
    return FaultKind(name_of_kind(fault), lambda *_: [fault], (Aim.NODE,), is_solo=True)
