"""Check that a target reports the effect of a flip, by flipping a bit that certainly has one.

Such a bit is in the data of a message, and leaves the value plausible: `19.99` becomes `18.99`.
In a reply, it gives a client wrong data. In a request, it gives the server wrong data.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from straybit.backends.processes.fork_server import ForkServer
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.target_view import TargetView
from straybit.engine.capture.change import changed_value
from straybit.engine.capture.listener import listen
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import plausible_flips
from straybit.engine.experiment.loop import run_experiment
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.trials import PlannedTrial, TrialDriver, retry_invalid
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.target import Target
from straybit.targets.start import start_target
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction

MAX_CHANGES_PER_DIRECTION = 3
"""Maximum number of values to change, one at a time, until the target reports an effect."""

_ADVICE = {
    Direction.DOWN: "let drive() compare what its clients get",
    Direction.UP: "return what is stored from state(), or read it again in reread()",
}


class _Change(NamedTuple):
    """A flip and a description of its effect."""

    flip: Flip
    description: str


def find_unreported(target: Target, fork_server: ForkServer) -> Iterator[str]:
    """Yield a warning for each direction in which the target reports none of the changes.

    Each change is made on a new system. Raises TargetError and BackendError.
    """
    start_system = partial(start_target, target, fork_server=fork_server)
    messages: list[CapturedMessage] = []
    with start_system() as system:
        for link, wire in system.backend.links.wires().items():
            with listen(system.backend.proxy, {link: wire}) as listener:
                TargetView(system).drive(link)
                messages += listener.take()

    driver = TrialDriver(supply_system=start_system)
    for direction in (Direction.DOWN, Direction.UP):
        in_direction = [message for message in messages if message.direction is direction]
        changes = list(_find_changes(in_direction))
        changes.reverse()  # prefer values, which come after their keys in a message
        chosen = changes[:MAX_CHANGES_PER_DIRECTION]
        try:
            trials = run_experiment(driver, partial(_plan_until_reported, chosen), retry_invalid)
        except TargetError:
            # An exception in the target counts as a visible effect of the flip.
            # Start the target again, so that a failure to start is still raised.
            with start_system():
                continue
        if trials and not any(map(_has_effect, trials)):
            yield _describe_unreported(chosen[0], trials[0])


def _plan_until_reported(
    changes: Sequence[_Change], so_far: Sequence[Trial]
) -> Iterator[Probe[PlannedTrial]]:
    for number, change in enumerate(changes, 1):
        if any(map(_has_effect, so_far)):
            return
        yield Probe("target", PlannedTrial(f"t{number}", (change.flip,)))


def _has_effect(trial: Trial) -> bool:
    return trial.outcome not in (Outcome.INVALID, Outcome.MASKED)


def _describe_unreported(change: _Change, trial: Trial) -> str:
    if trial.outcome is Outcome.INVALID:
        return f"{change.description}, and the trial proves nothing: {trial.why}"
    advice = _ADVICE[change.flip.direction]
    return f"{change.description}, and the target reported nothing: {advice}"


def _find_changes(messages: Iterable[CapturedMessage]) -> Iterator[_Change]:
    """Yield the changes of all messages that do not set up a connection."""
    ordinals = Counter[tuple[str, str]]()
    for message in messages:
        if not about_wire(message.wire).is_setup(message):
            yield from _find_changes_in_message(message, ordinals[message.link, message.kind])
        ordinals[message.link, message.kind] += 1


def _find_changes_in_message(message: CapturedMessage, ordinal: int) -> Iterator[_Change]:
    """Yield a change for each value that can stay plausible.

    `ordinal` is the number of earlier messages of the same kind.
    """
    name = message.identity
    if message.direction is Direction.DOWN:
        name = f"the reply to {name}"

    for field, bit in plausible_flips(message):
        if change := changed_value(message, field, bit):
            aim = FieldAim(message.kind, ordinal, field, (bit,))
            flip = Flip(Link.parse(message.link), message.direction, aim)
            yield _Change(flip, f"{name} was changed from {change.before!r} to {change.after!r}")
