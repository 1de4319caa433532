"""What all drivers do alike: connect, tell a refusal from a doubt, and follow a redirection.

Theory of operation.
Connecting is apart from sending, so whatever fails before the request is a certain refusal.
Afterwards, only an error that the driver knows is one. Any other error closes the connection,
because a late reply would answer the next request.
An idle connection is checked before its use, so that an earlier fault fails no later request.
"""

from __future__ import annotations

import math
import select
import socket
import time
from abc import abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import ClassVar, Generic, Self, TypeVar

from straybit.chaos.history.survey import NodeRole
from straybit.chaos.workload.connections.connection import (
    Kind,
    LeaderQuery,
    RefusedError,
    UnmetError,
)
from straybit.chaos.workload.connections.limits import Limit
from straybit.chaos.workload.connections.room import Room
from straybit.stores.listeners import Listener
from straybit.stores.node import S, StoreNode
from straybit.stores.settings import StoreSettings
from straybit.stores.surveyor import Surveyor

C = TypeVar("C")
T = TypeVar("T")

ROLE_LIFETIME_S = 0.1
"""For how long a node counts as a leader before it is asked again."""
IDLE_S = 0.02
"""A connection that has rested for this long is checked before its use."""


class LoginError(RefusedError):
    """The server rejects the login, or does not let it do this."""


class UnsupportedServerError(RefusedError):
    """The server needs something that the driver lacks. The message names it."""


class FollowerError(RefusedError):
    """The node leaves this to another one, which it may name as `host`."""

    def __init__(self, message: str = "it is not the leader", *, host: str = "") -> None:
        super().__init__(message)
        self.host = host


class ServerError(OSError):
    """The server has answered with an error. A write may still have had its effect."""


class _UnreachedError(RefusedError):
    """The connection has failed before the request, without a word from the server."""


class _UnansweredError(_UnreachedError, TimeoutError):
    """The server has not even answered what comes before the request."""


class Driver(LeaderQuery, Generic[S, C]):
    """A connection to a node of a known store. `C` is the client of its library.

    It connects at the first request, and again after any doubt. All its errors are OSErrors.
    `KeyDriver` and `BrokerDriver` add the requests, and `capabilities` has the optional parts.
    """

    settings_type: ClassVar[type[StoreSettings]]
    kinds: ClassVar[frozenset[Kind]]
    """What it can send, apart from the question for the leader."""
    always_has_leader = False
    """Whether no set-up has equal nodes. Otherwise, the nodes are asked before the first write."""
    removes_through_any_node = False
    """Whether `remove_data` on any one node is enough. Otherwise, each leader is asked."""
    only_leaders_write = False
    """Whether a follower refuses each new key or message. Otherwise, it passes that on."""
    takes_proxies = True
    """False if its clients must connect to each node by themselves."""
    speaks_http = False
    """Whether an application's web server could mistake its requests for its own."""
    max_idle_s = math.inf
    """How long a login lasts without a request."""
    server_errors: ClassVar[tuple[type[Exception], ...]] = (ServerError,)
    """What its library raises if the server answers with an error."""

    def __init__(self, node: StoreNode[S], timeout_s: float) -> None:
        self.node = node
        self.settings = node.settings
        self.run = node.run
        self.timeout_s = timeout_s
        self.room = Room()
        """Counts its connection. Probes and the removal of data must always get one."""
        self._client: C | None = None
        self._cleanup = ExitStack()
        self._incarnation: object = None
        self._descriptor: int | None = None
        self._used_at = 0.0
        self._leads_until = 0.0
        self._peers: dict[str, Self] = {}
        self._is_pinned = False

    # -- what each driver defines ------------------------------------------------------------------

    @abstractmethod
    def _open(self) -> C:
        """Connect and log in. Give `_cleanup` whatever has to be closed."""

    @abstractmethod
    def _as_refusal(self, error: Exception) -> RefusedError | None:
        """Return a refusal only if an error proves that the request had no effect."""

    def _is_answer(self, error: Exception) -> bool:
        return isinstance(error, self.server_errors)

    def _explain(self, error: Exception) -> str:
        return str(error) or type(error).__name__

    @abstractmethod
    def require_health(self) -> None:
        """Raise OSError unless the node works, and sees its peers."""

    @abstractmethod
    def remove_data(self) -> None:
        """Remove all that this run has written."""

    @abstractmethod
    def require_login(self) -> None:
        """Raise OSError unless the node answers this user."""

    def surveyor(self) -> Surveyor:
        """Return what answers the questions of a survey, through this connection."""
        return Surveyor()

    def role(self) -> NodeRole:
        """Return what the node says of itself. This writes nothing."""
        try:
            self.require_leader()
        except FollowerError:
            return NodeRole.FOLLOWER
        return NodeRole.LEADER

    def find_listeners(self) -> Iterable[Listener]:
        """Yield whatever else would get this run's writes. It writes nothing itself.

        Raises RefusedError if the login may not see more, and OSError.
        """
        return ()

    def find_limits(self) -> Iterable[Limit]:
        """Yield the limits that this run shares with the user. Raises as `find_listeners` does."""
        return ()

    def keeps_data_in_memory(self) -> bool:
        """Return whether the server needs more memory with each write."""
        return False

    # -- requests ----------------------------------------------------------------------------------

    @contextmanager
    def _request(self) -> Iterator[C]:
        """Yield the client for one request."""
        client = self._connected()
        began = time.monotonic()
        try:
            yield client
        except RefusedError:
            raise
        except Exception as error:  # a damaged reply can make a library raise anything
            raise self._translate(error, began) from None
        finally:
            self._used_at = time.monotonic()

    def _translate(self, error: Exception, began: float) -> OSError:
        if refusal := self._as_refusal(error):
            return refusal
        self._disconnect()
        if self._is_answer(error):
            return ServerError(self._explain(error))
        if time.monotonic() - began >= self.timeout_s:
            return TimeoutError(f"no reply within {self.timeout_s:g} s")
        return OSError(self._explain(error))

    def _refuse_on_follower(self) -> None:
        """Call this before a write that a follower may take, and would never pass on."""
        with before_sending():
            self._connected()
            if time.monotonic() >= self._leads_until:
                self.require_leader()
                self._leads_until = time.monotonic() + ROLE_LIFETIME_S

    def _wherever(self, send: Callable[[Self], T]) -> T:
        """Send a request here, or else to the node that this one names."""
        try:
            return send(self)
        except FollowerError as error:
            if not error.host or self.node.is_proxy:
                raise
            redirection = error
        refusal: RefusedError = redirection
        others = [node for node in self.run.nodes if node is not self.node]
        # A node may announce an address that only its own clients know, such as a published port.
        for node in [node for node in others if redirection.host in node.hosts()] or others:
            if node.name not in self._peers:
                self._peers[node.name] = type(self)(node, self.timeout_s)
            try:
                return send(self._peers[node.name])
            except UnmetError:
                raise
            except RefusedError as error:
                refusal = error
        raise refusal

    # -- the connection ----------------------------------------------------------------------------

    @contextmanager
    def _in_one_session(self) -> Iterator[None]:
        """Let all requests of the block use one connection, or fail. A transaction needs that."""
        self._connected()
        self._is_pinned = True
        try:
            yield
        finally:
            self._is_pinned = False

    def _connected(self) -> C:
        if self._is_pinned and self._client is None:
            raise _UnreachedError("the connection has ended")
        if self._client is None or (not self._is_pinned and self._is_stale()):
            self._disconnect()
            self._incarnation = self.node.incarnation()
            self.room.add_connection(self.node.name)
            self._cleanup.callback(self.room.remove_connection, self.node.name)
            began = time.monotonic()
            try:
                self._client = self._open()
            except Exception as error:
                failure = error if isinstance(error, RefusedError) else None
                failure = failure or _not_sent(self._translate(error, began), "no connection: ")
                self._disconnect()
                raise failure from None
            self._used_at = time.monotonic()
        return self._client

    def _is_stale(self) -> bool:
        """A container that was killed may have had no time to close its connections."""
        idle_s = time.monotonic() - self._used_at
        if self.node.incarnation() != self._incarnation or idle_s > self.max_idle_s:
            return True
        if self._descriptor is None or idle_s < IDLE_S:
            return False
        poll = select.poll()
        poll.register(self._descriptor, select.POLLIN)
        return bool(poll.poll(0))

    def _open_socket(self, *, starts_tls_later: bool = False) -> socket.socket:
        sock = self._cleanup.enter_context(self.node.open_socket(self.timeout_s))
        self._descriptor = sock.fileno()
        if self.settings.tls and not starts_tls_later:
            return self._cleanup.enter_context(self.node.tls_context.wrap_socket(sock))
        return sock

    def _disconnect(self) -> None:
        self._client = self._descriptor = None
        self._leads_until = 0.0
        with suppress(Exception):  # the server may be gone
            self._cleanup.close()

    def close(self) -> None:
        """See Connection."""
        self._disconnect()
        for peer in self._peers.values():
            peer.close()


@contextmanager
def before_sending() -> Iterator[None]:
    """Turn each error into a refusal, because the block only prepares a write."""
    try:
        yield
    except OSError as error:
        raise _not_sent(error) from None


def _not_sent(error: OSError, prefix: str = "") -> RefusedError:
    if isinstance(error, RefusedError):
        return error
    if isinstance(error, ServerError):
        return RefusedError(str(error))
    kind = _UnansweredError if isinstance(error, TimeoutError) else _UnreachedError
    return kind(f"{prefix}{error}")


def has_answered(error: OSError) -> bool:
    """Return whether an error of a driver is the server's own answer."""
    return isinstance(error, ServerError | RefusedError) and not isinstance(error, _UnreachedError)
