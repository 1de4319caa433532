"""The interfaces that straybit provides to a system under test: backend, clock and links."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from signal import Signals
from typing import TYPE_CHECKING, Any, Protocol, Self

import msgspec

if TYPE_CHECKING:
    from straybit_faults.client import ProxyServer
    from straybit_faults.flip import Flip

Address = tuple[str, int]

ERRORS = (
    r'\b(ERROR|FATAL|PANIC|CRITICAL)\b|\[(ERR|FTL|error|crit)\]|level"?[=:] ?"?(error|fatal|panic)'
)
"""A regular expression that matches error lines in common log formats."""


class Exit(msgspec.Struct, frozen=True):
    """The exit of a service at the monotonic time `t`.

    `status` is its exit code, or minus the number of the signal that killed it.
    `host` describes an external cause, such as a lack of memory; it is empty for a crash.
    An exit with an external cause proves nothing about a flip.
    `words` is the last line of the service's log, if known.
    `was_signalled` means that the external cause is another program's request or signal.
    """

    t: float
    service: str
    status: int
    host: str = ""
    words: str = ""
    was_signalled: bool = False


class Watch(AbstractContextManager["Watch"], Protocol):
    """A context manager that monitors the machine, which can make a healthy system look broken."""

    late_s: float
    """The longest stall of the machine so far."""
    taken: float
    """The largest share of the processors that other programs took, from 0 to 1."""

    @property
    def excuse(self) -> str:
        """A description of a stall or load that could explain a delay; empty if there was none."""

    @property
    def overload(self) -> str:
        """A description of sustained CPU overload; empty if there was none."""


class Links(Protocol):
    """The links between services, each named `CALLER:CALLEE`."""

    def wires(self, caller: str | None = None) -> Mapping[str, str]:
        """Return the wire of each link, or only of the links of `caller`."""

    def owners(self) -> Collection[str]:
        """Return the names that fields such as `gossip-1.version` can begin with.

        Empty means any name.
        """


class Time(Protocol):
    """The clock of a system: monotonic, in seconds."""

    def now(self) -> float:
        """Return the current time, on the same clock as logs and receipts."""

    def pause(self, seconds: float) -> None:
        """Wait for this many seconds."""

    def wait_until(
        self, done: Callable[[], bool], within_s: float, *, every_s: float = 0.05
    ) -> bool:
        """Return whether `done` became true within `within_s` seconds.

        `done` is called at least once.
        """


class Backend(Protocol):
    """The environment of a system: its services, its clock, and the proxies on its links."""

    @property
    def links(self) -> Links:
        """The links that have a proxy."""

    @property
    def proxy(self) -> ProxyServer:
        """The proxy server that flips bits."""

    @property
    def clock(self) -> Time:
        """The clock of the system."""

    @property
    def serials(self) -> Iterator[int]:
        """An iterator of numbers, each of which is used only once in the life of the system."""

    @property
    def fronted(self) -> bool:
        """Whether callers connect through a second proxy, which hides whether a reply arrived."""

    def server(self, service: str) -> str:
        """Return the name of a service's machine. Damage is counted per machine."""

    def exits(self) -> tuple[Exit, ...]:
        """Return the services that exited without being asked to, in order."""

    def away(self) -> tuple[str, ...]:
        """Return a line for each service that a test paused, stopped or killed."""

    def doubts(self) -> tuple[str, ...]:
        """Return any reasons why a trial cannot begin, such as leftover toxics."""

    def watch_host(self) -> Watch:
        """Return a new monitor for stalls and overload of the machine."""


class Host(Backend, Protocol):
    """A backend on which a target starts its services and links."""

    folder: Path
    """A folder for the services' files; it is removed afterwards."""
    seed: int
    """The seed of every random choice."""

    def port(self) -> int:
        """Return a free port of 127.0.0.1 for a service."""

    def link(self, name: str, to: Address, wire: str) -> Address:
        """Put a proxy in front of `to` and return the address that the caller must use.

        `name` is `CALLER:CALLEE`, or `any:CALLEE` if several services share the link.
        Raises ValueError for an unknown wire.
        """

    def run(
        self,
        service: str,
        command: Sequence[str],
        *,
        server: str = "",
        env: Mapping[str, str] = {},
        user: str = "",
        ready: Callable[[], object] | None = None,
        stop: Signals = Signals.SIGTERM,
        errors: str = ERRORS,
    ) -> None:
        """Start a service in the current folder and supervise it.

        Services with the same `server` share a machine.
        `env` is added to the service's environment.
        If straybit runs as root, the service runs as `user`, who then owns `folder`.
        This call, and `restart`, wait until `ready` neither raises an exception nor returns False.
        `stop` is the signal for an ordinary stop.
        Output lines that match the regular expression `errors` are reported as notices.
        """

    def group(self, name: str, services: Collection[str]) -> None:
        """Give some started services a common name, such as a region, for `cluster.partition`."""

    def s3(
        self,
        link: str,
        *,
        keys: tuple[str, str] = ("", ""),
        region: str = "us-east-1",
        uploads: bool = True,
    ) -> None:
        """Declare that a link, such as `client:lb`, leads to a service that speaks S3.

        `keys` are the access key and the secret key.
        Trials and probes then add their own uploads, in a bucket that is removed afterwards.
        With `uploads=False`, only trials with `checksum=` do.
        Raises ValueError for an unknown link.
        """

    def log(self, service: str) -> str:
        """Return everything that a service has written to its standard output and error."""

    def kill(self, service: str) -> None:
        """Kill a service immediately, as SIGKILL does."""

    def pause(self, service: str) -> None:
        """Suspend a service; its connections stay open."""

    def unpause(self, service: str) -> None:
        """Resume a paused service."""

    def restart(self, service: str) -> None:
        """Stop a service and start it again with the same command."""


class ErrorSource(Protocol):
    """The errors that services log."""

    def begin(self) -> None:
        """Begin a trial: ignore everything that was written so far."""

    def take(self) -> list[tuple[str, str]]:
        """Return the service and the line of each error since the last call."""


class LoggingBackend:
    """The base of a backend that follows the output of its services."""

    error_log: ErrorSource


class OwnBackend:
    """The base of every backend that is built into straybit."""

    seed: int


def seed_of(backend: Backend) -> int:
    """Return the seed of a backend, or 0 for a user's backend that has none."""
    if isinstance(backend, OwnBackend):
        return backend.seed
    return getattr(backend, "seed", 0)


class Managed:
    """The base of `System`, managed by straybit. Only built-in systems override its members."""

    backend: Backend
    """The backend that the system runs on; set after `Target.start` has returned."""
    is_stepped = False
    """Whether the system only advances when it is called, so that trials never need to wait."""
    found_as = ""
    """The system's name for `--target`, such as `shop:Shop`; set by the code that started it."""
    is_own = False
    """Whether the system is built into straybit.

    User-defined systems are called through a `Guard`, one trial at a time.
    """
    slow_motion = 1
    """The factor for all times in a trial. Only the model of S3 can run in slow motion."""
    check_advice: Mapping[str, str] = {}
    """What to look into if a check seems to have missed a flip, by the name of the check."""
    first_probe_s = 0.0
    """Unused. The duration of a probe separates the bounds of a recovery time."""
    stalls_change_state = False
    """Whether a stall of the machine can change `state`, for example by an election."""
    trials: Callable[..., Any] | None = None
    """The function that creates trials for `trial`; set by the code that started the system."""

    def trial(self, *flips: Flip, title: str = "", aftershock: bool = False) -> Any:  # noqa: ANN401 - importing Trial would be circular
        """Return a `straybit.Trial` of these flips, for use in a `with` block.

        With `aftershock`, the trial ends with an ordinary event that reveals latent damage,
        such as a restart.
        Raises FlipIdError for an impossible flip; the message says what is possible.
        """
        if self.trials is None:
            raise RuntimeError(
                f"{type(self).__name__} was not started by straybit; use the fixture `cluster`"
            )
        return self.trials(*flips, title=title, aftershock=aftershock)

    def apart(self) -> Self:
        """Return a view of the system for one trial, so that several trials can run at once."""
        return self

    def turn(self) -> AbstractContextManager[None]:
        """Return a context manager that is held for as long as a trial runs."""
        return nullcontext()

    def sampling_in_background(self, keep: Callable[[Any], None]) -> AbstractContextManager[None]:
        """Return a context manager in which another thread passes the `state` to `keep`.

        So damage is seen while the test's own code runs. By default, nothing is sampled.
        """
        return nullcontext()

    def alarms(self) -> Iterable[tuple[str, str]]:
        """Return the name and the culprit of each alarm since the trial began."""
        return ()

    def why_blind(self, check: str) -> str:
        """Return why a check or an algorithm cannot notice anything in this trial.

        Return an empty string if the check is able to detect the flips.
        """
        return ""

    def is_beyond_recovery(self) -> bool:
        """Return whether the system's own rules prove that its damage stays as it is."""
        return False

    def why_no_alarm(self) -> str:
        """Return why no alarm is possible in this trial, or an empty string."""
        return ""

    def replay_command(self, flips: Sequence[Flip], budgets: Mapping[str, float]) -> str:
        """Return the command that replays these flips, or an empty string if there is none."""
        return ""
