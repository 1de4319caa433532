"""The base of toxics that replace a whole message, which is held until it is complete."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from straybit_faults.flip import is_data_fault
from straybit_faults.toxics.base import LineClock, Timer
from straybit_faults.toxics.content import Content, Decision, Natural
from straybit_faults.toxics.copies import Copy
from straybit_faults.wire import Direction, Message

__all__ = ["Claim", "Copies", "Decision", "Memory", "Natural", "Whole"]


Memory = dict[str, Any]
"""Data that a toxic keeps between messages."""
Copies = Sequence[Copy] | None
"""The messages to send instead of the original; None if the toxic has not decided yet."""


@dataclass(eq=False)
class Claim:
    """A complete message on which a toxic acts; `copy` includes the changes of earlier toxics.

    `decision` is None if the toxic was not aimed at the message and only needs to see it.
    `missed` reports why the toxic could not act;
    `resume` passes the message on once `answer` is set.
    """

    copy: Copy
    decision: Decision | None
    connection: int
    clock: LineClock
    missed: Callable[[str], None]
    resume: Callable[[], None]
    answer: Copies = None
    timer: Timer | None = None

    def put_off(self, seconds: float, reason: str | None = None) -> None:
        """Wait for `wake`; if it is not called within `seconds`, call `pass_on`."""
        self.timer = self.clock.at(self.clock.now() + seconds, lambda: self.pass_on(reason))

    def pass_on(self, reason: str | None) -> None:
        """Pass the message on unchanged. With a `reason`, report that the toxic could not act."""
        if reason is not None:
            self.missed(reason)
            self.decision = None
        self.answer = (self.copy,)
        self.wake()

    def wake(self) -> None:
        """Stop waiting and continue with `answer`."""
        self.cancel()
        self.clock.later(self.resume)

    def cancel(self) -> None:
        """Stop waiting."""
        if self.timer is not None:
            self.timer.cancel()


class Whole(Content, kw_only=True, omit_defaults=True):
    """A content toxic that acts on a complete message.

    With `skip_empty`, replies that their wire calls empty do not count.
    """

    skip_empty: bool = False

    ends: ClassVar[bool] = False
    """Whether to close the connection after the message."""
    exchanges: ClassVar[bool] = False
    """Whether a message that is not sent here is sent on another connection."""

    @property
    def fault(self) -> str:
        """Return the fault's name in flip ids.

        By default the toxic's type, which is the name of its module.
        """
        return type(self).__module__.rpartition(".")[2]

    @property
    def has_flip_id(self) -> bool:
        """Return whether flip ids can express the fault."""
        return is_data_fault(self.fault) and not self.skip_empty

    def skips(self, message: Message) -> bool:
        """Return whether the message is an empty reply that does not count."""
        return self.skip_empty and message.is_empty

    def check(self, direction: Direction) -> None:
        """Raise ValueError for an aim at bytes, since the toxic needs messages."""
        super().check(direction)
        if self.is_about_bytes or self.repair:
            raise ValueError(f"{self.fault} is aimed by wire and message, without repair")
        if self.wire == "raw":
            raise ValueError(
                f"{self.fault} needs whole messages, but raw treats a stream as one endless message"
            )

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the messages to send instead, or None to decide later.

        Raises ValueError if the toxic cannot act.
        """
        raise NotImplementedError  # implemented by each toxic; a Struct cannot also be an ABC
