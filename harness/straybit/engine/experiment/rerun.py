"""The rerun driver: run a finite subject, such as a test or a command, with or without a fault.

One run has these steps:

  * services.revive()       start the services that an earlier fault made exit
  * services.reset()        remove the data of the previous run
    runner.prepare()        fixtures; nothing is flipped yet
    network.arm()           one bit of one message
    runner.call()           the test function, or the command
  * linger                  wait for work that services do after the subject has ended
    network.exchange()      what the links carried; messages that follow are not changed
  * services.complaints()   exits and log lines
    runner.state()          what the subject left behind, if that can be read
    runner.finish()         fixtures again
    network.receipt()       proof that the flip was delivered

The steps with a star are for subjects that use an application whose services keep running.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Sequence
from typing import Generic, Protocol, TypeVar

import msgspec

from straybit.engine.capture.messages import Capture
from straybit.engine.experiment.model import F
from straybit.engine.experiment.runner import Failure, Runner
from straybit.engine.state.facts import StateError, StoredFacts
from straybit.quoting.complaints import Complaint
from straybit.target import Exit
from straybit_faults.receipt import Receipt

F_contra = TypeVar("F_contra", contravariant=True)

BASELINE_LIMIT_S = 600.0
"""Time limit of a baseline run, whose normal duration is not known yet."""

CLEANUP_LIMIT_S = 10.0
"""Time limit for cleaning up after a flip.

A connection may wait forever for the rest of a reply.
"""


class ProxiedNetwork(Protocol[F_contra]):
    """The links of a subject, with one fault at a time."""

    def arm(self, fault: F_contra, /) -> None:
        """Apply the fault to the next message that it names."""

    def exchange(self, since: float, /) -> Capture:
        """Return the traffic since the monotonic time `since`, and remove any armed fault."""

    def receipt(self) -> Receipt | None:
        """Return the receipt of the fault that `exchange` removed, if it was delivered."""

    def cut(self) -> None:
        """Close every connection, so that a subject that hangs stops waiting."""


class ApplicationServices(Protocol):
    """The services of an application that keep running between the runs of a subject."""

    def revive(self) -> None:
        """Start the services that have exited."""

    def reset(self) -> None:
        """Prepare the data for the next run."""

    def exits(self) -> Sequence[Exit]:
        """Return all exits so far, oldest first."""

    def complaint_for(self, exit: Exit, /) -> Complaint:
        """Return an exit as a complaint. Raises BackendError if the machine caused it."""

    def complaints(self) -> Iterable[Complaint]:
        """Return the complaints in the logs since the last call."""


class Rerun(msgspec.Struct, frozen=True, kw_only=True):
    """The observations from one run of a subject.

    `was_called` is False if its preparation failed. `receipt` proves that the fault was delivered.
    `began_clean` means that the subject had passed a run without a fault since the previous fault.
    `complaints` has the exits of services, followed by the complaints in their logs.
    """

    failure: Failure | None = None
    hung: bool = False
    was_called: bool = True
    began_clean: bool = True
    took_s: float = 0.0
    capture: Capture = Capture()
    state: StoredFacts | None = None
    receipt: Receipt | None = None
    complaints: tuple[Complaint, ...] = ()

    @property
    def trouble(self) -> str:
        """Why the subject did not pass; empty if it did."""
        if self.hung:
            return "it hangs"
        return "" if self.failure is None else self.failure.what


class RerunDriver(Generic[F]):
    """Runs subjects through `runner`, with faults on `network`.

    `services` are those of the application that the subjects use, if straybit controls them.
    If `drains` is true, each run first waits for the links to go quiet and discards old traffic.
    """

    def __init__(
        self,
        runner: Runner,
        network: ProxiedNetwork[F],
        services: ApplicationServices | None = None,
        *,
        drains: bool = False,
    ) -> None:
        self.runner = runner
        self.network = network
        self.services = services
        self._drains = drains
        self.linger_s = 0.0
        """How long services may go on working after the subject has ended."""
        self.has_run_faults = False
        """Whether any run had a fault."""
        self.is_clean = True
        """Whether a subject has passed without a fault since the last fault."""

    def run(
        self,
        subject: str,
        limit_s: float = BASELINE_LIMIT_S,
        fault: F | None = None,
        *,
        on_prepared: Callable[[], None] = lambda: None,
    ) -> Rerun:
        """Run a subject once, and call `on_prepared` right before the fault is armed.

        Raises StateError if the state of a baseline run cannot be read.
        """
        return self._run(
            subject,
            limit_s,
            fault,
            on_prepared=on_prepared,
            is_observed=True,
            may_be_damaged=fault is not None,
        )

    def restore(
        self,
        subject: str,
        limit_s: float,
        *,
        remedies: Iterable[Callable[[], None]],
        find_damage: Callable[[Rerun], str] = lambda _: "",
        is_observed: bool = False,
    ) -> str:
        """Run a subject without a fault until it passes, and apply one remedy after each failure.

        `find_damage` describes any remaining damage in a run that passed.
        The run includes captured messages only if `is_observed` is true.
        Return the problem that remains after the last remedy, or an empty string.
        """
        untried = iter(remedies)
        while True:
            run = self._run(subject, limit_s, None, is_observed=is_observed, may_be_damaged=True)
            trouble = run.trouble or find_damage(run)
            self.is_clean = not trouble
            remedy = next(untried, None)
            if not trouble or remedy is None:
                return trouble
            remedy()

    def _run(
        self,
        subject: str,
        limit_s: float,
        fault: F | None,
        *,
        on_prepared: Callable[[], None] = lambda: None,
        is_observed: bool,
        may_be_damaged: bool,
    ) -> Rerun:
        began_clean = self.is_clean
        if fault is not None:
            self.is_clean = False
            self.has_run_faults = True
        earlier_exits = self._prepare_application()
        failure = self.runner.prepare(subject)
        if failure is not None:
            self.runner.finish(CLEANUP_LIMIT_S, self.network.cut)
            return Rerun(failure=failure, was_called=False, began_clean=began_clean)
        on_prepared()
        if fault is not None:
            self.network.arm(fault)
        began = time.monotonic()
        failure, hung = self._call(limit_s)
        took_s = time.monotonic() - began
        if self.linger_s:
            time.sleep(self.linger_s)  # no event signals that the services have finished
        capture = self.network.exchange(began) if is_observed else Capture()
        complaints = self._collect_complaints(earlier_exits)
        state = self._read_state(may_be_damaged=may_be_damaged)
        cleanup_s = BASELINE_LIMIT_S if fault is None else CLEANUP_LIMIT_S
        cleanup_failure = self.runner.finish(cleanup_s, self.network.cut)
        return Rerun(
            failure=cleanup_failure or failure,
            hung=hung,
            began_clean=began_clean,
            took_s=took_s,
            capture=capture,
            state=state,
            receipt=None if fault is None else self.network.receipt(),
            complaints=complaints,
        )

    def _prepare_application(self) -> int:
        """Get the services and links ready for a run, and return the number of exits so far."""
        if self.services is not None:
            # Before the first fault, a service that has exited is a job that has finished.
            if self.has_run_faults:
                self.services.revive()
            self.services.reset()
        if self._drains:
            self.network.exchange(time.monotonic())
        if self.services is None:
            return 0
        return len(self.services.exits())

    def _collect_complaints(self, earlier_exits: int) -> tuple[Complaint, ...]:
        if self.services is None:
            return ()
        new_exits = self.services.exits()[earlier_exits:]
        exit_complaints = [self.services.complaint_for(exit) for exit in new_exits]
        return (*exit_complaints, *self.services.complaints())

    def _call(self, limit_s: float) -> tuple[Failure | None, bool]:
        """Return how the subject failed, and whether its connections had to be cut."""
        hung = False

        def cut() -> None:
            nonlocal hung
            hung = True
            self.network.cut()

        failure = self.runner.call(limit_s, cut)
        return failure, hung

    def _read_state(self, *, may_be_damaged: bool) -> StoredFacts | None:
        """Read the state. After a fault, a state that cannot be read counts as a difference."""
        try:
            return self.runner.state()
        except StateError as error:
            if not may_be_damaged:
                raise
            return {"state": str(error)}
