"""The clauses about requests that fail, for keys and messages alike.

A *refusal* promises that a write had no effect. Any other error is a *doubt*.
"""

from collections.abc import Callable
from contextlib import closing
from functools import partial

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.drivers.contract.checks import assert_equal, error_of, eventually, retry
from straybit.drivers.contract.process import free_port
from straybit.drivers.contract.run import (
    AnyDriver,
    PrepareRead,
    PrepareWrite,
    Run,
    Write,
)
from straybit.drivers.contract.samples import MARKED_BYTES
from straybit.drivers.contract.server import HOST, Node

SHORT_TIMEOUT_S = 1.0
"""The time limit of a request that may get no reply."""
MAX_REQUESTS = 200
"""A sweep needs one request for each reply that a request takes, with its login."""
MAX_SWEEPS = 10
"""A sweep can miss the acknowledgement, since the number of replies before it may vary."""


class _NotReachedError(Exception):
    """The machine was so slow that a request has timed out before it met the fault."""


def a_write_that_is_not_sent_is_refused(run: Run, prepare: PrepareWrite) -> None:
    def node_is_down() -> tuple[str, int]:
        raise OSError("its container is not running")

    write = prepare(run)
    leader = run.leader()
    closed_port = free_port()
    for address in (node_is_down, lambda: (HOST, closed_port)):
        run.addresses[leader] = address
        error = error_of(partial(write.send, run.connect(leader, SHORT_TIMEOUT_S)))
        assert isinstance(error, RefusedError), f"a write that is not sent is refused: {error!r}"
    assert not write.has_effect(leader), "a refused write must have no effect"


def a_follower_passes_a_write_on_or_refuses_it(run: Run, prepare: PrepareWrite) -> None:
    write = prepare(run)
    error = error_of(partial(write.send, run.connect(run.follower())))
    if error is None:
        assert write.has_effect(run.leader()), "an acknowledged write must be on the leader"
        return
    assert isinstance(error, RefusedError), f"a follower's no is a refusal, got {error!r}"
    for node in run.server.nodes:
        assert not write.has_effect(node), "a refused write must have no effect"


def a_lost_reply_is_no_refusal(run: Run, prepare: PrepareWrite) -> None:
    """Each reply is lost in turn, from the first of the login to the acknowledgement."""
    write = prepare(run)
    leader = run.leader()
    for _ in range(MAX_SWEEPS):
        has_doubted = False
        sweep = _Sweep(run, leader, keeps_half=False)
        while not sweep.is_done:
            error = sweep.send(write.send)
            if write.has_effect(leader):
                assert not isinstance(error, RefusedError), f"a lost reply is no refusal: {error!r}"
                has_doubted |= error is not None
            else:
                assert error is not None, "an acknowledged write must have its effect"
            write = prepare(run)
        if has_doubted:
            return
    raise AssertionError("a driver must never repeat a write, and none failed with its reply lost")


def a_cut_reply_is_no_answer(run: Run, prepare: PrepareRead) -> None:
    """Otherwise, data that was not read would seem lost or damaged."""
    read = prepare(run)

    def check(driver: AnyDriver) -> None:
        assert_equal(read.ask(driver), read.expected, "a read must fail, or else be right")

    sweep = _Sweep(run, run.leader(), keeps_half=True)
    errors = []
    while not sweep.is_done:
        errors.append(sweep.send(check))
    assert any(errors), "a driver must never repeat a read, and none failed with its reply cut"


class _Sweep:
    """Gives each request a new driver, and loses a later reply each time."""

    def __init__(self, run: Run, node: Node, *, keeps_half: bool) -> None:
        self.is_done = False
        """Whether a request has succeeded, because all its replies have passed."""
        self._run, self._node, self._keeps_half = run, node, keeps_half
        self._passing_replies = 0
        self._requests = 0

    def send(self, request: Callable[[AnyDriver], object]) -> OSError | None:
        """Return the error of a request."""
        relay = self._run.relays[self._node]
        with closing(self._run.connect(self._node, SHORT_TIMEOUT_S)) as driver:
            relay.lose_reply(after_replies=self._passing_replies, keeps_half=self._keeps_half)
            error = error_of(partial(request, driver))
            relay.heal()

        self._requests += 1
        assert self._requests < MAX_REQUESTS, f"a request must succeed in the end, got {error!r}"
        if relay.has_struck:
            self._passing_replies += 1
        else:
            self.is_done = error is None
        return error


def a_late_reply_is_a_timeout(run: Run, prepare: PrepareWrite) -> None:
    """The second write gets the late reply to the first, if its driver has kept the connection."""
    first = prepare(run)
    leader = run.leader()
    driver = run.connect(leader, SHORT_TIMEOUT_S)
    retry(lambda: prepare(run).send(driver))  # it has logged in, and created its table

    error = _send_with_late_reply(run, driver, first, leader)
    assert not isinstance(error, RefusedError), f"a timeout is no refusal: {error!r}"
    assert isinstance(error, TimeoutError), f"a write without a reply must time out: {error!r}"
    eventually(lambda: assert_equal(first.has_effect(leader), True, "the write must arrive"))

    error = _send_with_late_reply(run, driver, prepare(run), leader)
    assert error is not None, "a late reply must not answer the next request"
    retry(lambda: prepare(run).send(driver))


def _send_with_late_reply(run: Run, driver: AnyDriver, write: Write, node: Node) -> OSError | None:
    relay = run.relays[node]

    def attempt() -> OSError | None:
        relay.delay_reply(after_bytes=MARKED_BYTES)
        error = error_of(partial(write.send, driver))
        if isinstance(error, RefusedError) and not relay.has_struck:
            raise _NotReachedError(error)
        return error

    return retry(attempt, (_NotReachedError,))


def a_late_reply_answers_no_other_read(run: Run, prepare: PrepareRead) -> None:
    first = prepare(run)
    leader = run.leader()
    driver = run.connect(leader, SHORT_TIMEOUT_S)
    retry(partial(first.ask, driver))  # it has logged in

    second = prepare(run)
    run.relays[leader].delay_reply(after_bytes=1)
    error = error_of(partial(first.ask, driver))
    assert isinstance(error, TimeoutError), f"a read without a reply must time out: {error!r}"
    answer = retry(partial(second.ask, driver))
    assert_equal(answer, second.expected, "a late reply must not answer the next request")
