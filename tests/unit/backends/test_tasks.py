"""Tasks on virtual time: one runs at a time, and the loop decides which is next."""

import asyncio

import pytest

from straybit.backends.virtual.loop import DeadlockError, VirtualLoop
from straybit.backends.virtual.tasks import Tasks, VirtualEvent, VirtualWorkers


@pytest.fixture
def tasks():
    """Tasks on an otherwise empty loop."""
    return Tasks(VirtualLoop())


def test_tasks_take_turns_in_the_order_of_their_times(tasks):
    """Each task runs when its pause is over, regardless of the order in which they started."""
    seen = []

    def wait(name, seconds):
        tasks.pause(seconds)
        seen.append((name, tasks.loop.time()))

    VirtualWorkers(tasks, 2).each(lambda call: wait(*call), [("slow", 2.0), ("quick", 1.0)])
    assert seen == [("quick", 1.0), ("slow", 2.0)]


def test_the_size_of_a_crew_bounds_how_many_run(tasks):
    """With two workers, at most two of five calls run at once, and the results keep their order."""
    running, most = [], []

    def work(number):
        running.append(number)
        most.append(len(running))
        tasks.pause(1.0)
        running.remove(number)
        return number

    assert VirtualWorkers(tasks, 2).each(work, range(5)) == [0, 1, 2, 3, 4]
    assert max(most) == 2
    assert tasks.loop.time() == 3.0


def test_the_first_error_is_raised_when_all_have_ended(tasks):
    """An error does not stop the other calls; the error of the first call is raised."""
    ended = []

    def fail(kind, seconds):
        tasks.pause(seconds)
        ended.append(kind)
        raise kind(f"after {seconds} s")

    with pytest.raises(KeyError):
        VirtualWorkers(tasks, 2).each(
            lambda call: fail(*call), [(KeyError, 2.0), (IndexError, 1.0)]
        )
    assert ended == [IndexError, KeyError]


def test_a_wait_that_nothing_can_end_is_an_error_and_no_hang(tasks):
    """If nothing is scheduled, a wait raises a deadlock error at once.

    The next wait works again.
    """
    with pytest.raises(DeadlockError, match="nothing is left to happen"):
        tasks.wait(tasks.loop.create_future())
    tasks.pause(1.0)
    assert tasks.loop.time() == 1.0


def test_a_task_is_woken_only_once(tasks):
    """Neither the time limit of a wait that has ended nor a future
    that is done too late cuts a later pause short.
    """
    early, late = tasks.loop.create_future(), tasks.loop.create_future()
    early.set_result(None)
    tasks.wait(early, 2.0)
    assert tasks.loop.time() == 0.0
    tasks.wait(late, 1.0)
    late.set_result(None)
    tasks.pause(5.0)
    assert tasks.loop.time() == 6.0


def test_no_calls_take_no_time(tasks):
    """An empty list of calls returns at once."""
    assert VirtualWorkers(tasks, 1).each(str, []) == []
    assert tasks.loop.time() == 0.0


def test_a_coroutine_is_waited_for_and_given_up_in_time(tasks):
    """Its result and its errors come back; one that takes too long is cancelled."""
    ended = []

    async def work(seconds):
        try:
            await asyncio.sleep(seconds)
            return 1 / (seconds - 1)
        finally:
            ended.append(tasks.loop.time())

    assert tasks.run(work(2)) == 1.0
    with pytest.raises(ZeroDivisionError):
        tasks.run(work(1))
    with pytest.raises(TimeoutError):
        tasks.run(work(60), within_s=5)
    tasks.pause(0)
    assert ended == [2.0, 3.0, 8.0]


def test_synchronous_code_may_run_a_loop_of_its_own(tasks):
    """While a task runs, no loop is running as far as asyncio knows."""

    async def answer():
        return 42

    tasks.pause(1.0)
    assert VirtualWorkers(tasks, 2).each(lambda _: asyncio.run(answer()), range(2)) == [42, 42]


def test_work_for_a_thread_may_wait_on_virtual_time(tasks):
    """Work that a node sends to a thread does not block others while it sleeps."""
    seen = []

    async def both():
        thread = asyncio.to_thread(tasks.pause, 3.0)
        thread = asyncio.ensure_future(thread)
        await asyncio.sleep(1.0)
        seen.append(tasks.loop.time())
        await thread
        seen.append(tasks.loop.time())

    tasks.run(both())
    assert seen == [1.0, 3.0]


@pytest.mark.parametrize("divisor", [1, 0], ids=["returns", "raises"])
def test_work_for_a_thread_may_end_after_its_caller_gave_up(tasks, caplog, divisor):
    """The outcome is discarded without an error in the log,
    as when a request times out on a slow disk.
    """

    def work():
        tasks.pause(3.0)
        return 1 / divisor

    with pytest.raises(TimeoutError):
        tasks.run(asyncio.to_thread(work), within_s=1.0)
    tasks.pause(5.0)
    assert caplog.messages == []


def test_an_event_wakes_everyone_who_waits_for_it(tasks):
    """Two tasks wait until the event is set, and a third with a shorter timeout gives up."""
    event, seen = VirtualEvent(tasks), []

    def wait(timeout):
        seen.append((event.wait(timeout), tasks.loop.time()))

    workers = VirtualWorkers(tasks, 3)
    for timeout in (9.0, 1.0, 9.0):
        workers.submit(lambda timeout=timeout: wait(timeout))
    tasks.pause(2.0)
    event.set()
    workers.close()
    assert seen == [(False, 1.0), (True, 2.0), (True, 2.0)]
    assert event.wait(5.0)
    assert tasks.loop.time() == 2.0


def test_the_loop_of_an_async_test_goes_on(tasks):
    """A test may be a coroutine:
    its own loop is the running one again after each wait on virtual time.
    """

    async def test():
        mine = asyncio.get_running_loop()
        for _ in range(2):
            tasks.pause(1.0)
            assert asyncio.get_running_loop() is mine
            await asyncio.sleep(0)

    asyncio.run(test())
    assert tasks.loop.time() == 2.0
