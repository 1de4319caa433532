"""The base class of ready-made systems: servers that replicate a shop's prices, stored by key."""

from __future__ import annotations

import itertools
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from typing import ClassVar, TypeVar, cast

from straybit.backends.processes.host import ProcessHost
from straybit.chaos.trial.states import Unreadable
from straybit.chaos.workload.recorder import describe_error
from straybit.search.systems.clients import Client
from straybit.search.systems.history import Contents, History, compare_stamps
from straybit.search.systems.programs import Program
from straybit.target import Answer, Host, Late, State, Step, System
from straybit_faults.flip import Flip

C = TypeVar("C", bound=Client)

PRICE = "19.99"
OTHER_PRICE = "24.50"
POLL_INTERVAL_S = 0.3
"""Pause between rounds of traffic while waiting for a periodic message."""


class Replicated(System, ABC):
    """A replicated system, which also serves as its own `Target`.

    `settings` are the user's options for the servers. Three attributes list the messages to flip:

    - `usual` messages are sent during ordinary traffic.
    - `rare` messages are sent only after `rearrange`.
    - `rejoining` messages are sent when a server leaves and rejoins.

    The format is that of flip ids: `LINK/up|down/KIND`, or `LINK/up|down/KIND=IDENTITY`.
    `holders` are the `servers` that hold the data, by default all.
    The methods of a subclass may raise OSError.
    """

    stalls_change_state = True

    program: ClassVar[Program]
    servers: ClassVar[Sequence[str]]
    usual: ClassVar[Sequence[str]]
    rare: ClassVar[Sequence[str]] = ()
    rejoining: ClassVar[Sequence[str]] = ()
    away_s: ClassVar[float] = 0.0
    """How long the server stays stopped in `rejoin`."""
    start_errors: ClassVar[str] = ""
    """A pattern for the errors that a server logs whenever it rejoins."""
    holders: ClassVar[Sequence[str]] = ()
    wires: ClassVar[Sequence[str]] = ()
    restarted_first: ClassVar[Sequence[str]] = ()
    """Servers to restart before the full restart, to reveal damage in the other servers' memory."""
    can_change: ClassVar[bool] = True
    """Whether values can be replaced and deleted."""
    lanes: ClassVar[int] = 2
    """Number of trials that can share one processor, since they mostly wait."""

    recovery_s: ClassVar[float] = 5.0
    """Time limit for recovery.

    A server that still lags after twice this time counts as hung.
    """

    backend: ProcessHost
    steady_s = 0.0
    restart_within_s = 20.0
    drives_after = 1

    def __init__(self, settings: Mapping[str, str] = {}) -> None:
        self.settings = settings
        self.has_restarted = False
        self._history = History()
        self._key_numbers = itertools.count(1000)
        self._required_position = self._history.ledger.mark()  # a server before it is lagging
        self._drive_count = 0
        # Triggers the message to flip, if ordinary traffic does not send it.
        self._trigger_message: Callable[[], None] | None = None
        self._clients = ExitStack()

    # -- what a system provides --------------------------------------------------------------------

    @abstractmethod
    def launch(self) -> None:
        """Create the links and run the servers on `backend`."""

    @abstractmethod
    def write(self, key: str, value: str | None) -> None:
        """Store a value, or delete the key if `value` is None."""

    @abstractmethod
    def read(self, server: str) -> Contents:
        """Return a snapshot of the data that this server stores locally."""

    @classmethod
    def preload(cls) -> None:
        """Fill caches that `launch` uses, so that the processes of a check can inherit them."""

    def problems(self) -> Iterable[str]:
        """Return a description of each problem that keeps the servers from working."""
        return ()

    def view(self, server: str) -> Mapping[str, object]:
        """Return other facts that must not change, such as the server's list of members."""
        return {}

    def use(self) -> Iterable[Answer]:
        """Make requests other than writes."""
        return ()

    def rearrange(self) -> None:
        """Trigger the `rare` messages with a routine event, such as a change of leader."""

    # -- common behaviour --------------------------------------------------------------------------

    def connect(self, client: type[C]) -> dict[str, C]:
        """Return a client for each server, on a free port. `close` closes the clients."""
        return {
            name: self._clients.enter_context(closing(client(self.backend.port())))
            for name in self.servers
        }

    def start(self, backend: Host) -> System:
        """Return a new system with the same settings, so that this object can be started again."""
        system = type(self)(self.settings)
        system.backend = cast(ProcessHost, backend)
        system.launch()
        return system

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System."""
        self._drive_count = 0
        self._trigger_message = self._find_trigger(flips)
        return self.steady()

    def steady(self) -> Iterable[str]:
        """Return the system's problems, such as servers that lack a write.

        If a server lags, write again, to distinguish a lost write from a late one.
        """
        try:
            if problems := list(self.problems()):
                return problems
            if self._lagging_servers():
                self._history.record(self._new_key(), PRICE, self.write)
                self.backend.clock.wait_until(lambda: not self._lagging_servers(), POLL_INTERVAL_S)
            return [f"{name} is behind" for name in self._lagging_servers()]
        except OSError as error:
            return [f"a request failed: {error}"]

    def drive(self, link: str) -> Iterable[Answer]:
        """Add, change and delete prices.

        Each call uses new keys, so later writes cannot hide a flip's damage.
        """
        self._drive_count += 1
        if self._trigger_message is not None and self._drive_count == 1:
            self._run_event(self._trigger_message)
        elif self._drive_count > 2:
            self.backend.clock.pause(POLL_INTERVAL_S)

        kept, changed, deleted, last = (self._new_key() for _ in range(4))
        writes: list[tuple[str, str | None]] = [(kept, PRICE)]
        if self.can_change:
            writes += [(changed, PRICE), (deleted, PRICE), (changed, OTHER_PRICE), (deleted, None)]
        writes.append((last, PRICE))
        try:
            for key, value in writes:
                self._required_position = self._history.ledger.mark()
                self._history.record(key, value, self.write)
            return [*self.use()]
        except OSError as error:
            return [Answer(request="a client's request", lost=True, error=describe_error(error))]

    def state(self) -> State:
        """Return each server's view, and the keys whose values are wrong."""
        held: dict[str, Contents] = {}
        state: dict[str, Mapping[str, object] | None] = dict.fromkeys(self.servers)
        for name in self.servers:
            try:
                if name in (self.holders or self.servers):
                    held[name] = self.read(name)
                state[name] = self.view(name)
            except OSError as error:
                state[name] = Unreadable(describe_error(error))

        for name, contents in held.items():
            view = state[name]
            if view is None or isinstance(view, Unreadable):
                continue
            wrong = self._history.compare(contents) or compare_stamps(contents, [*held.values()])
            if wrong or self._history.position(contents) >= self._required_position:
                state[name] = {**view, **wrong}
            else:
                state[name] = Late()
        return state

    def aftershock(self) -> Iterator[Step]:
        """Restart the servers in `restarted_first`. If the system recovers, restart all servers."""
        self.has_restarted = True
        if not self.restarted_first or self._restart(self.restarted_first):
            self._restart(self.servers)
        self.restart_within_s = 0.0  # `_restart` has already waited
        yield None

    def rejoin(self) -> None:
        """Stop the last server, and start it again."""
        self.backend.terminate(self.servers[-1])
        self.backend.clock.pause(self.away_s)
        self.backend.error_log.resume(self.start_errors)  # the flipped message is still to come
        self.backend.start(self.servers[-1])

    def close(self) -> None:
        """Close the clients."""
        self._clients.close()

    def _find_trigger(self, flips: Sequence[Flip]) -> Callable[[], None] | None:
        """Return the event that causes the message of a flip, if it needs one."""
        events = dict.fromkeys(self.rare, self.rearrange)
        events.update(dict.fromkeys(self.rejoining, self.rejoin))
        for flip in flips:
            for message, event in events.items():
                if f"/{message}/" in str(flip):
                    return event
        return None

    def _run_event(self, event: Callable[[], None]) -> None:
        with suppress(OSError):  # ignore errors; the system's health is checked next
            event()
        if self._wait_until_steady(self.restart_within_s / 2):
            # A server may only have a snapshot so far. Wait until it replicates a new write.
            self._required_position = self._history.ledger.mark()
            self._wait_until_steady(self.restart_within_s / 8)

    def _restart(self, servers: Sequence[str]) -> bool:
        """Stop these servers and start them again.

        Return whether a new write then reaches every server.
        """
        host = self.backend
        self._required_position = self._history.ledger.mark()
        for name in reversed(servers):
            host.terminate(name)
        for name in servers:
            host.start(name)
        return self._wait_until_steady(self.restart_within_s)

    def _wait_until_steady(self, within_s: float) -> bool:
        """Wait until the system is steady. Return False on timeout, or if a server exits."""
        host = self.backend
        is_over = host.clock.wait_until(
            lambda: bool(host.exits()) or not self.steady(), within_s, every_s=0.15
        )
        return is_over and not host.exits()

    def _new_key(self) -> str:
        return f"order-{next(self._key_numbers)}"

    def _lagging_servers(self) -> list[str]:
        return [
            name
            for name in self.holders or self.servers
            if self._history.position(self.read(name)) < self._required_position
        ]
