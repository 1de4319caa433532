"""Detecting a host that stalls or is busy with other programs."""

import itertools
import os
from types import SimpleNamespace
from unittest.mock import patch

import psutil
import pytest

from straybit.backends.processor_time import ProcessorTime, measure_time
from straybit.backends.stalls import MAX_STALL_FRACTION, TICK_S, HostWatch

STALL_S = MAX_STALL_FRACTION * 0.5


class Time:
    """A clock that advances only during a sleep, by the next value of `naps`."""

    def __init__(self, *naps):
        self.now = 100.0
        self.naps = list(naps)

    def sleep(self, seconds):
        """Return True, to stop the watch, when no nap is left."""
        if not self.naps:
            return True
        self.now += max(seconds, self.naps.pop(0))
        return False


def watch(*naps, looks=()):
    """Return a watch that has observed these naps and this processor time."""
    time, looks = Time(*naps), iter(looks)
    with (
        patch("straybit.backends.stalls.measure_time", lambda **_: next(looks, ProcessorTime())),
        HostWatch(STALL_S, sleep=time.sleep, clock=lambda: time.now) as host,
    ):
        pass
    return host


def test_who_wakes_on_time_saw_nothing():
    """A tick of normal length is not a stall."""
    host = watch(TICK_S, TICK_S)
    assert (round(host.late_s, 9), host.excuse) == (0.0, "")


def test_a_stall_is_as_long_as_the_longest_oversleeping():
    """One tick that takes a second is late by a second minus the normal tick."""
    host = watch(TICK_S, 1.0, TICK_S)
    assert abs(host.late_s - (1.0 - TICK_S)) < 1e-9
    assert host.excuse == "the machine stalled for 0.98 s, long enough to cause a timeout"


def test_what_no_time_out_can_mind_is_no_stall():
    """A delay up to the limit does not invalidate a verdict."""
    assert watch(TICK_S + STALL_S * 0.9).excuse == ""


def samples(*busy_ticks):
    """Return samples between which other programs took this many of 100 ticks."""
    totals = [0, *itertools.accumulate(busy_ticks)]
    return [ProcessorTime(busy, 100 * index - busy) for index, busy in enumerate(totals)]


def periods(host):
    """Return the losses of a watch, with times that count from its start."""
    return [
        (round(one.began - 100, 1), round(one.ended - 100, 1), one.share) for one in host.losses
    ]


def test_each_long_stall_is_a_loss():
    """Short ones excuse nothing."""
    assert periods(watch(1.0, 0.1, 2.0)) == [(0.0, 1.0, 1.0), (1.1, 3.1, 1.0)]


def test_a_busy_second_is_lost_only_once():
    """The samples before and after it find an idle machine."""
    host = watch(*[TICK_S] * 150, looks=samples(0, 60, 10))
    assert periods(host) == [(0.6, 1.7, 0.6)]


def test_load_counts_until_a_sample_finds_none():
    """The time since the last sample may have been lost, too."""
    host = watch(*[TICK_S] * 50, looks=samples(60))
    assert periods(host) == [(0.0, 0.6, 0.6), (0.6, 2.0, 0.75)]


def test_an_overload_is_lost_from_its_start():
    """It is only known to be one after three seconds."""
    looks = [ProcessorTime(busy=100 * index, ours={1: 100 * index}) for index in range(6)]
    host = watch(*[TICK_S] * 300, looks=[*looks, ProcessorTime(500, 100, ours={1: 500})])
    assert periods(host) == [(0.1, 3.7, 0.5), (3.7, 4.7, 0.5)]


def test_on_the_real_clock_it_ends_when_told():
    """The watch runs until its block ends, and is never a minute late."""
    with HostWatch(STALL_S) as host:
        pass
    assert host.late_s < 60


@pytest.mark.parametrize(
    ("ours", "excuse"),
    [(10, "other programs took 40% of the processors"), (25, ""), (90, "")],
    ids=str,
)
def test_processors_that_others_take_are_an_excuse(ours, excuse):
    """Half of the time was busy;
    what counts is the share that was not spent by our own processes.
    """
    looks = [
        ProcessorTime(busy=100, idle=100, ours={1: 40}),
        ProcessorTime(busy=150, idle=150, ours={1: 40, 2: ours}),
    ]
    assert watch(*[TICK_S] * 110, looks=looks).excuse == excuse


@pytest.mark.parametrize(
    ("waited_s", "excuse"), [(1.0, ""), (1.5, "other programs took 60% of the processors")]
)
def test_neighbours_are_an_excuse_only_if_our_processes_queue(waited_s, excuse):
    """Another worker of the same run is busy.

    That delays a cluster at work, but not a service that hangs.
    """
    looks = [
        ProcessorTime(100, 100, ours={1: 40}, neighbours={2: 10}, waited_s={1: 7.0}, at=5.0),
        ProcessorTime(
            200, 100, ours={1: 80}, neighbours={2: 70}, waited_s={1: 7.0 + waited_s, 3: 1.0}, at=6.0
        ),
    ]
    assert watch(*[TICK_S] * 110, looks=looks).excuse == excuse


@pytest.mark.parametrize(
    ("idle", "overload"), [(4, "the processors were fully busy for 3 s"), (6, "")], ids=str
)
def test_a_machine_without_idle_processors_is_too_small(idle, overload):
    """In the second look, half of the time was idle, and in the next three this share."""
    times = [(0, 0), (50, 50), *((50 + n * (100 - idle), 50 + n * idle) for n in (1, 2, 3))]
    looks = [ProcessorTime(busy, idle, ours={1: busy}) for busy, idle in times]
    host = watch(*[TICK_S] * 265, looks=looks)
    assert (host.overload, host.excuse) == (overload, "")


@pytest.mark.parametrize(
    ("processes", "late_s"), [(1, 2.98), (1000, 0.0)], ids=["stalled", "many processes"]
)
def test_a_stall_during_a_look_counts_and_its_usual_cost_does_not(
    tmp_path, monkeypatch, processes, late_s
):
    """A scan takes three seconds, spent either on one process or evenly on a thousand."""
    time = Time(*[TICK_S] * 51)

    def look(*, on_process):
        for _ in range(processes):
            on_process()
            time.now += 3.0 / processes
        return ProcessorTime()

    monkeypatch.setattr("straybit.backends.stalls.measure_time", look)
    with HostWatch(3.0, sleep=time.sleep, clock=lambda: time.now) as host:
        pass
    assert host.late_s == pytest.approx(late_s, abs=1e-9)


def stat(pid, name, parent, group, ticks):
    """A line as the kernel writes it; a program may have any name."""
    return f"{pid} ({name}) S {parent} {group} {group} 0 -1 0 0 0 0 0 {ticks} 1 1 1 20 0 1 0 0"


def test_our_processes_are_our_descendants_the_kernel_and_containers(tmp_path, monkeypatch):
    """Processes that work for a trial do not count as other programs,
    whatever session they are in.
    """
    (tmp_path / "stat").touch()
    times = SimpleNamespace(user=1, nice=0.1, system=0.2, idle=5, iowait=0.05, steal=0.06)
    monkeypatch.setattr(psutil, "cpu_times", lambda: times)
    monkeypatch.setattr(psutil, "pids", lambda: [int(one.name) for one in tmp_path.glob("[0-9]*")])
    monkeypatch.setattr(os, "getpid", lambda: 20)
    monkeypatch.setattr(os, "getpgrp", lambda: 10)
    for pid, name, parent, of, ticks in [
        (1, "init", 0, 1, 7),
        (2, "kthreadd", 0, 0, 0),
        (3, "kswapd0", 2, 0, 5),
        (10, "pytest", 1, 10, 1),
        (11, "another worker", 10, 10, 2),
        (12, "its node", 11, 12, 3),
        (20, "this worker", 10, 10, 10),
        (21, "node) S 1 1", 20, 21, 20),
        (22, "its child", 21, 22, 30),
        (30, "containerd-shim", 1, 30, 40),
        (31, "postgres", 30, 31, 50),
        (40, "somebody else", 1, 40, 60),
    ]:
        (tmp_path / str(pid)).mkdir()
        (tmp_path / str(pid) / "stat").write_text(stat(pid, name, parent, of, ticks))
        (tmp_path / str(pid) / "schedstat").write_text(f"9 {pid * 10**9} 9\n")
    read = []
    found = measure_time(tmp_path, on_process=lambda: read.append(1))
    assert (found.busy, found.idle, len(read)) == (136, 505, 12 + 3)
    assert found.ours == {2: 3, 3: 8, 20: 13, 21: 23, 22: 33, 30: 43, 31: 53}
    assert found.neighbours == {10: 4, 11: 5, 12: 6}
    assert found.waited_s == {20: 20.0, 21: 21.0, 22: 22.0}


def test_processor_time_is_measured_without_proc(tmp_path):
    """psutil's figure for this process lies between two that were read in the usual way."""
    before, portable, after = measure_time(), measure_time(tmp_path), measure_time()
    pid = os.getpid()
    assert 0 < before.ours[pid] <= portable.ours[pid] <= after.ours[pid]
    assert portable.waited_s == {}


@pytest.mark.parametrize(("idle", "share"), [(0, 0.6), (20, 0.0)])
def test_without_waiting_times_neighbours_count_if_no_processor_is_idle(idle, share):
    """macOS does not say how long a process has queued."""
    now = ProcessorTime(100, idle, ours={1: 40}, neighbours={2: 60}, at=1.0)
    assert now.others_since(ProcessorTime()) == share


@pytest.mark.parametrize(("throttled", "is_full"), [(5, False), (6, True)])
def test_idle_processors_beyond_a_quota_do_not_count(tmp_path, monkeypatch, throttled, is_full):
    """A CI job may have half a processor of a large and idle machine."""
    files = (tmp_path / "v2", tmp_path / "v1")
    files[1].write_text(f"nr_periods 10\nnr_throttled {throttled}\nthrottled_time 7\n")
    monkeypatch.setattr("straybit.backends.processor_time.QUOTA_FILES", files)
    assert (measure_time().idle_since(ProcessorTime()) == 0) is is_full


def test_the_load_is_known_before_a_client_times_out():
    """A test may fail with its first request, after one second."""
    looks = [ProcessorTime(busy=100, idle=100), ProcessorTime(busy=200, idle=100)]
    assert "took 100%" in watch(*[TICK_S] * 40, looks=looks).excuse
