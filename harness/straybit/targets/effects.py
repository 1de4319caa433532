"""Find out whether a target reports the effect of a flip, by flipping a bit that certainly has one.

Such a bit is in the data of a message, and leaves the value plausible: `19.99` becomes `18.99`.
In a reply, it gives a client wrong data. In a request, it gives the server wrong data.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from straybit.check.reading import Sent, TrafficReader
from straybit.outcome import Outcome
from straybit.target import System, Target
from straybit.targets.start import start_target
from straybit.trial.errors import TargetError
from straybit.trial.guard import Guard
from straybit.trial.trial import Trial
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.values import about_wire, plausible_bits, values_in
from straybit_faults.wire import Direction

TRIES = 3
"""Number of values that are changed in each direction, one after the other, until the target reports an effect."""


class Tried(msgspec.Struct, frozen=True):
    """A flip, and what it does to the value that it hits."""

    flip: Flip
    message: str
    before: str
    after: str

    def __str__(self) -> str:
        reply = "the reply to " if self.flip.direction is Direction.DOWN else ""
        return f"{reply}{self.message} was changed from {self.before!r} to {self.after!r}"


def unreported(target: Target) -> Iterator[str]:
    """Yield a line for each direction in which the target reports none of the changes.

    Each change is made on a new system. Raises TargetError and BackendError.
    """
    with start_target(target) as system:
        sent = [message for link in system.backend.links.wires() for message in messages_on(system, link)]
    for direction in (Direction.DOWN, Direction.UP):
        changes = [*changes_in([one for one in sent if one.direction is direction])][:TRIES]
        lines = []
        for change in changes:
            if not (line := _unreported(target, change)):
                break
            lines.append(line)
        else:
            yield from lines[:1]


def _unreported(target: Target, change: Tried) -> str:
    """Make the change, and return what is wrong with the target, or an empty string."""
    with start_target(target) as system:
        try:
            record = Trial(system, change.flip, raises=False).play()
        except TargetError:  # an exception in one of its methods cannot be missed either
            return ""
    if record.outcome is Outcome.INVALID:
        return f"{change}, and the trial proves nothing: {record.why}"
    if record.outcome is not Outcome.MASKED:
        return ""
    advice = (
        "let drive() compare what its clients get"
        if change.flip.direction is Direction.DOWN
        else "return what is stored from state(), or read it again in reread()"
    )
    return f"{change}, and the target reported nothing: {advice}"


def messages_on(system: System, link: str) -> tuple[Sent, ...]:
    """Return the messages that one call of `drive` sends over new connections of `link`, and their replies."""
    proxy = system.backend.proxy
    with proxy.observe(link):
        proxy.cut(link)
        Guard(system).drive(link)
        passages = [one for one in proxy.traffic().passages if one.proxy == link]
    return TrafficReader(system.backend.links.wires()).read(passages).messages


def changes_in(messages: list[Sent]) -> Iterator[Tried]:
    """Yield a change for each value in the messages, the last one first: keys and names come before what they name."""
    numbers: dict[tuple[str, str], int] = {}
    changes: list[Tried] = []
    for sent in messages:
        number = numbers.get((sent.link, sent.kind), 0)
        numbers[sent.link, sent.kind] = number + 1
        if not about_wire(sent.wire).is_setup(sent):
            changes += _changes_of(sent, number)
    return reversed(changes)


def _changes_of(sent: Sent, number: int) -> Iterator[Tried]:
    """Yield a change for each value that stays plausible with one flipped bit. `number` counts messages of the kind."""
    for value in values_in(sent.wire, sent):
        if not (bits := [*plausible_bits(sent, value)]):
            continue
        bit = bits[len(bits) // 2]
        field = next(field for field in sent.fields if field.name == value.field)
        data = bytearray(sent.data)
        byte, place = field.locate(bit)
        data[field.at + byte] ^= 1 << place
        before, after = (bytes(text[value.at : value.at + value.length]) for text in (sent.data, data))
        flip = Flip(Link.parse(sent.link), sent.direction, FieldAim(sent.kind, number, field.name, (bit,)))
        yield Tried(flip, sent.identity, _shown(before), _shown(after))


def _shown(data: bytes) -> str:
    text = data.decode(errors="backslashreplace")
    return text if len(text) <= 40 else f"{text[:40]}..."
