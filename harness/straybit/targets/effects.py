"""Find out whether a target reports the effect of a flip, by flipping a bit that certainly has one.

Such a bit is in the data of a message, and leaves the value plausible: `19.99` becomes `18.99`.
In a reply, it gives a client wrong data. In a request, it gives the server wrong data.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import takewhile

from straybit.backends.processes.fork_server import ForkServer
from straybit.capture.change import changed_value
from straybit.capture.messages import CapturedMessage, TrafficReader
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
"""Number of values that are changed in each direction, one after the other,
until the target reports an effect.
"""


def find_unreported(target: Target, fork_server: ForkServer) -> Iterator[str]:
    """Yield a line for each direction in which the target reports none of the changes.

    Each change is made on a new system. Raises TargetError and BackendError.
    """
    with start_target(target, fork_server=fork_server) as system:
        sent = [
            message
            for link in system.backend.links.wires()
            for message in _messages_on(system, link)
        ]
    for direction in (Direction.DOWN, Direction.UP):
        changes = [*_changes_in(one for one in sent if one.direction is direction)]
        chosen = changes[::-1][
            :TRIES
        ]  # the last ones, since keys and names come before what they name
        lines = [
            *takewhile(
                bool, (_try_change(target, fork_server, flip, change) for flip, change in chosen)
            )
        ]
        if len(lines) == len(chosen):
            yield from lines[:1]


def _try_change(target: Target, fork_server: ForkServer, flip: Flip, change: str) -> str:
    """Play the flip, and return what is wrong with the target, or an empty string."""
    with start_target(target, fork_server=fork_server) as system:
        try:
            record = Trial(system, flip, budgets=dict(system.trial_budgets), raises=False).play()
        except (
            TargetError
        ):  # one of its methods raised an exception, so the flip had a visible effect
            return ""
    if record.outcome is Outcome.INVALID:
        return f"{change}, and the trial proves nothing: {record.why}"
    if record.outcome is not Outcome.MASKED:
        return ""
    advice = (
        "let drive() compare what its clients get"
        if flip.direction is Direction.DOWN
        else "return what is stored from state(), or read it again in reread()"
    )
    return f"{change}, and the target reported nothing: {advice}"


def _messages_on(system: System, link: str) -> tuple[CapturedMessage, ...]:
    """Return the messages that one call of `drive` sends over new connections of `link`,
    and their replies.
    """
    proxy = system.backend.proxy
    with proxy.observe(link):
        proxy.cut(link)
        Guard(system).drive(link)
        passages = [one for one in proxy.traffic().passages if one.proxy == link]
    return TrafficReader(system.backend.links.wires()).read(passages).messages


def _changes_in(messages: Iterable[CapturedMessage]) -> Iterator[tuple[Flip, str]]:
    """Yield the changes of all messages that do not set up a connection."""
    numbers = Counter[tuple[str, str]]()
    for sent in messages:
        if not about_wire(sent.wire).is_setup(sent):
            yield from _changes_of(sent, numbers[sent.link, sent.kind])
        numbers[sent.link, sent.kind] += 1


def _changes_of(sent: CapturedMessage, number: int) -> Iterator[tuple[Flip, str]]:
    """Yield a flip for each value that can stay plausible, and what it does.

    `number` counts messages of the kind.
    """
    message = f"the reply to {sent.identity}" if sent.direction is Direction.DOWN else sent.identity
    for value in values_in(sent.wire, sent):
        if not (bits := [*plausible_bits(sent, value)]):
            continue
        bit = bits[len(bits) // 2]
        if change := changed_value(sent, value.field, bit):
            flip = Flip(
                Link.parse(sent.link),
                sent.direction,
                FieldAim(sent.kind, number, value.field, (bit,)),
            )
            yield flip, f"{message} was changed from {change.before!r} to {change.after!r}"
