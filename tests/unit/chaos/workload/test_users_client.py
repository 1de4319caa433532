"""How the workloads call a client that a user has written."""

import threading
from contextlib import ExitStack, closing

import pytest

from straybit import RefusedError
from straybit.backends.clock import LIVE
from straybit.chaos.history.operations import Status
from straybit.chaos.workload.connections.client import ClientConnection, kinds_of
from straybit.chaos.workload.connections.pool import MAX_IDLE, ConnectionPool
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.keys import UniqueKeys


class Client:
    def __init__(self, on_write):
        self.on_write = on_write

    def write(self, key, value):
        self.on_write()

    def read(self, keys):
        return {}


def write_with(on_write, count=1, timeout_s=10):
    """Return the log of some writes in a row."""
    client = Client(on_write)
    store = Store("", {"a": kinds_of(client)}, lambda *_: ClientConnection(client, timeout_s))
    with closing(store):
        keys = UniqueKeys(store, store.path, LIVE)
        for _ in range(count):
            keys.write("a")
    return keys.operations()


class ReadOnlyError(RefusedError):
    pass


@pytest.mark.parametrize(
    ("error", "status"),
    [
        (RefusedError, Status.REFUSED),
        (ReadOnlyError, Status.REFUSED),
        (ConnectionRefusedError, Status.UNKNOWN),
        (TimeoutError, Status.UNKNOWN),
        (SystemExit, Status.UNKNOWN),
    ],
)
def test_only_a_refusal_certainly_had_no_effect(error, status):
    """The log names the method and its error."""

    def fail():
        raise error("no")

    (write,) = write_with(fail)
    assert (write.status, write.error) == (status, f"Client.write raised {error.__name__}: no")


def test_a_client_keeps_its_thread_until_the_store_is_closed():
    """So it keeps a connection that belongs to that thread."""
    threads = set()
    write_with(lambda: threads.add(threading.current_thread()), count=20)
    (thread,) = threads
    thread.join(10)
    assert not thread.is_alive()


def test_a_call_that_hangs_does_not_hold_up_the_next():
    """That one gets a new thread, and so a new connection."""
    released = threading.Event()
    is_first = iter([True, False])

    def write():
        return released.wait(30) if next(is_first) else released.set()

    hung, following = write_with(write, count=2, timeout_s=0.5)
    assert (hung.status, following.status) == (Status.UNKNOWN, Status.OK)
    assert "did not return within 0.5 s" in hung.error


def test_a_pool_keeps_a_limited_number_of_connections():
    """The others are closed when they are returned, and the rest with the pool."""
    closed = []

    class Counted:
        def close(self):
            closed.append(self)

    pool = ConnectionPool(lambda *_: Counted())
    with ExitStack() as stack:
        for _ in range(MAX_IDLE + 2):
            stack.enter_context(pool.lend("a", 1))
    assert len(closed) == 2
    pool.close()
    assert len(set(closed)) == MAX_IDLE + 2
