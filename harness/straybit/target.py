"""What straybit needs from a system under test.

Write a `Target` that starts your system, and a `System` that answers questions about it.
Only `steady` and `drive` are required. Every other method has a default that reports nothing:
without `state` no trial can end SPREAD,
and without `notices` only clients and errors in logs detect anything.
docs/reference/api.md builds one step by step.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Protocol

import msgspec

from straybit.environment import (
    Address,
    Backend,
    Exit,
    Host,
    Links,
    LoggingBackend,
    Managed,
    Time,
    Watch,
)

if TYPE_CHECKING:
    from straybit_faults.flip import Flip
    from straybit_faults.receipt import Receipt

__all__ = [
    "Address",
    "Answer",
    "Backend",
    "Exit",
    "Host",
    "Late",
    "Links",
    "Notice",
    "State",
    "Step",
    "System",
    "Target",
    "Time",
    "Watch",
]

State = Mapping[str, Mapping[str, object] | None]
"""The facts that each service holds, by service and name of the fact.

A running service that does not respond maps to None.
"""
Step = tuple[str, ...] | None
"""The services that have just exchanged messages, if known."""

QUIET_S = 1.0
"""How long a trial waits by default for damage to spread."""
_STEPS_PER_QUIET_PERIOD = 5


class Late(dict[str, object]):
    """The state of a service that is behind, such as a replica that lacks the last write.

    This is not damage, but the system has not recovered until the service has caught up.
    A service that never catches up counts as hanging.
    """


class Answer(msgspec.Struct, frozen=True, kw_only=True):
    """The answer that a client got to one request.

    `request` names the request as receipts do, such as `GET /bucket/key`;
    it is empty if the client cannot tell.
    `wrong` says what is wrong with an answer that the client accepted,
    such as "returned another price".
    `noticed_by` names the client's own check that rejected the answer.
    `lost` means that no answer came: the connection broke, or the client stopped waiting.
    With an `error`, it means that the request was not served, although a server may have answered.
    `hung` means that the client blocked indefinitely and had to be killed.
    `link` is the link that carried the answer, if not the one passed to `drive`.
    `at` is the time, by default now.
    """

    request: str
    wrong: str = ""
    noticed_by: str = ""
    lost: bool = False
    hung: bool = False
    link: str = ""
    at: float | None = None
    error: str = ""

    @property
    def label(self) -> str:
        """The request with its error, for the start of a sentence."""
        request = self.request or "a client"
        return f"{request} ({self.error})" if self.error else request

    @property
    def about(self) -> str:
        """The requested resource: `request` without its method."""
        return self.request.partition(" ")[2] or self.request


class Notice(msgspec.Struct, frozen=True, kw_only=True):
    """A report that the defence `by` noticed something at `service`.

    `about` identifies the message:
    a request by its target, any other message by its checksum (`crc 0123abcd`).
    `is_damage`: the defence compares bytes,
    so it rejects only messages that were changed in transit.
    `is_sure`: only the trial's own flips can have caused this notice.
    `algorithm` names the checksum that did not match, in lower case, such as `md5` or `crc32c`.
    `is_single`: the defence reports each message that it rejects,
    so this notice counts for only one of the trial's flips.
    """

    by: str
    service: str
    at: float
    about: str = ""
    is_damage: bool = False
    is_sure: bool = False
    algorithm: str = ""
    is_single: bool = False


class System(Managed):
    """A running system. All times that it reports are on the clock `backend.clock`."""

    steady_s = 2.0
    """How many seconds the system must stay healthy before it counts as recovered."""
    checks: Collection[str] = ()
    """Names of all checks that can notice a corrupted message, for `expect_detected(by=NAME)`.

    Empty means any name.
    """
    restart_within_s = 60.0
    """How long services may take to work again after the aftershock, in seconds."""
    sent_within_s = 5.0
    """How long a trial waits for the message to flip, in seconds.

    A campaign waits twice as long when it records a message.
    """
    call_within_s = 30.0
    """How long one call of a method may take, in seconds.

    If a call takes longer, the trial has no verdict.
    """
    trial_budgets: Mapping[str, float] = {}
    """Budgets in seconds, such as `{"recovered": 20}`, for campaigns and `check_target`.

    Tests set their own.
    """
    drives_after = 0
    """How many more times `drive` is called after the flip.

    Some damage shows only with the next request.
    """
    application_replicas: Collection[str] | None = None
    """In an application, the services that copy data from another one.

    If this is set, all other services count as one server.
    So a wrong value that a web service writes to its database counts as stored, not as spread.
    """

    # -- required ----------------------------------------------------------------------------------

    def steady(self) -> Iterable[str]:
        """Return one line for each thing that is wrong right now, and nothing if all is well."""
        raise NotImplementedError(f"{type(self).__name__} needs a method steady()")

    def drive(self, link: str) -> Iterable[Answer]:
        """Send a little traffic over `link`, and return the answers that its clients got."""
        raise NotImplementedError(f"{type(self).__name__} needs a method drive(link)")

    # -- optional ----------------------------------------------------------------------------------

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Prepare for a trial of these flips, and return any reasons why it cannot begin.

        Only what happens after this call counts as evidence.
        """
        return self.steady()

    def state(self) -> State:
        """Return the facts that each service holds. They must not change while nothing is wrong.

        If a value changes legitimately, return a description that does not,
        such as "as announced" or "growing".
        """
        return {}

    def golden(self) -> State:
        """Return the baseline: what `state` should return while nothing is wrong.

        Called right before the flips are armed.
        """
        return self.state()

    def notices(self) -> Iterable[Notice]:
        """Return everything that was noticed since the last call.

        Typical sources are log lines, counters and alarms.
        By default, each error in the output of a service is a notice by the check `log`.
        """
        try:
            backend = self.backend
        except AttributeError:  # `Target.start` has not returned yet
            return []
        if not isinstance(backend, LoggingBackend):
            return []
        return [
            Notice(by="log", service=service, at=backend.clock.now(), about=line)
            for service, line in backend.error_log.take()
        ]

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver processed the changed message.

        Return infinity if the message was not processed, and None if the system cannot tell.
        """
        return None

    def came(self, link: str) -> str:
        """Describe the messages that passed on `link` since `prepare`.

        Used in the error message if no message matched a flip.
        """
        return ""

    def lost(self) -> Iterable[str]:
        """Return a line for each gap in the evidence, such as log lines that were dropped."""
        return ()

    def go_on(self) -> Iterator[Step]:
        """Let time pass so that damage can spread. `state` is compared after each step."""
        clock = self.backend.clock
        began = clock.now()
        for step in range(1, _STEPS_PER_QUIET_PERIOD + 1):
            due = began + step * QUIET_S * self.slow_motion / _STEPS_PER_QUIET_PERIOD
            clock.pause(max(0.0, due - clock.now()))
            yield None

    def reread(self) -> Iterable[Answer]:
        """Read again what `drive` or the changed request wrote, after the fault was removed."""
        return ()

    def aftershock(self) -> Iterator[Step]:
        """Cause an ordinary event that reveals latent damage, such as a restart or a failover.

        `state` is compared after each step.
        """
        yield from ()

    def close(self) -> None:
        """Close what the system object itself opened. The backend stops the services."""


class Target(Protocol):
    """A system under test that straybit can start.

    The optional attribute `start_within_s` (default: 60) is the time limit for `start`.
    The wait for a steady system, which follows, has the same limit.
    """

    def start(self, backend: Host) -> System:
        """Start every service with its links, and return the running system."""
