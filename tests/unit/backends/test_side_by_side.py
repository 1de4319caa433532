"""Work side by side, and Ctrl-C at the worst moment."""

import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from straybit.backends.threads import DeferredSignals, Workers


def test_answers_come_in_order_and_several_are_under_way_at_a_time():
    """Four items run concurrently, and their results are returned in order."""
    meet = threading.Barrier(4, timeout=30)
    with closing(Workers(4, "workers")) as workers:
        assert workers.each(lambda n: (meet.wait(), n)[1], [3, 1, 2, 0]) == [3, 1, 2, 0]
        assert workers.each(str, []) == []


def test_the_first_error_is_raised_once_all_have_ended():
    """After all items have ended, the error of the first item is raised, not the earliest error."""
    last, done = threading.Event(), []

    def work(n):
        if n == 0:
            last.wait(30)
        last.set()
        done.append(n)
        raise ValueError(n)

    with closing(Workers(2, "workers")) as workers:
        with pytest.raises(ValueError, match="0"):
            workers.each(work, range(2))
    assert sorted(done) == [0, 1]


def test_an_interrupt_while_work_is_handed_out_comes_after_that(monkeypatch):
    """An interrupt during submission, which would leave a lock held, is deferred.

    All work still runs.
    """
    submit, done = ThreadPoolExecutor.submit, threading.Semaphore(0)

    def interrupted(self, *args):
        if args[1] == 1:
            signal.raise_signal(signal.SIGINT)
        return submit(self, *args)

    monkeypatch.setattr(ThreadPoolExecutor, "submit", interrupted)
    workers = Workers(2, "workers")
    with pytest.raises(KeyboardInterrupt):
        workers.each(lambda _: done.release(), range(3))
    assert all(done.acquire(timeout=30) for _ in range(3))
    workers.close()


def test_an_interrupt_while_waiting_comes_at_once():
    """An interrupt during the wait is raised before the running work has ended."""
    go = threading.Event()

    def work(_):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        go.wait(30)

    workers = Workers(1, "workers")
    with pytest.raises(KeyboardInterrupt):
        workers.each(work, [0])
    assert not go.is_set()
    go.set()
    workers.close()


def test_the_usual_handler_is_back_and_other_threads_change_none():
    """The previous signal handler is restored, and only the main thread changes handlers."""
    usual = signal.getsignal(signal.SIGINT)
    seen = []

    def look():
        with DeferredSignals():
            seen.append(signal.getsignal(signal.SIGINT))

    with DeferredSignals():
        assert signal.getsignal(signal.SIGINT) is not usual
    aside = threading.Thread(target=look)
    aside.start()
    aside.join()
    assert seen == [usual]
    assert signal.getsignal(signal.SIGINT) is usual


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_termination_signals_are_deferred_until_the_block_ends(number):
    """A termination signal that has a handler is deferred until the block ends,
    then delivered once.
    """
    heard, held = [], []
    usual = signal.signal(number, lambda number, _: heard.append(number))
    try:
        with DeferredSignals():
            signal.raise_signal(number)
            signal.raise_signal(number)
            held = [*heard]
    finally:
        signal.signal(number, usual)
    assert (held, heard) == ([], [number])


def test_a_deferred_signal_that_raises_does_not_suppress_others():
    """After Ctrl-C and SIGTERM,
    as when a job is cancelled, both are delivered and both handlers are restored.
    """
    heard = []
    usual = signal.signal(signal.SIGTERM, lambda *_: heard.append(signal.getsignal(signal.SIGINT)))
    ctrl_c = signal.getsignal(signal.SIGINT)
    try:
        with pytest.raises(KeyboardInterrupt):
            hold(signal.SIGINT, signal.SIGTERM)
        assert signal.getsignal(signal.SIGTERM) is not usual
    finally:
        signal.signal(signal.SIGTERM, usual)
    assert heard == [ctrl_c]
    assert signal.getsignal(signal.SIGINT) is ctrl_c


def hold(*numbers, error=None):
    with DeferredSignals():
        for number in numbers:
            signal.raise_signal(number)
        if error:
            raise error


def test_a_cleanup_error_is_the_context_of_a_deferred_interrupt():
    """An error during cleanup becomes the context of the deferred KeyboardInterrupt."""
    error = ValueError("it would not go")
    with pytest.raises(KeyboardInterrupt) as caught:
        hold(signal.SIGINT, error=error)
    assert caught.value.__context__ is error


def test_default_signal_actions_are_not_deferred():
    """SIGTERM keeps its default action if it has no handler."""
    with DeferredSignals():
        assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
