"""Watching July: when the cluster counts as down, and when a stalled host is to blame."""

from contextlib import nullcontext
from functools import partial
from itertools import product
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from straybit.search.scenarios.july_2008 import play
from straybit.search.scenarios.july_2008.play import BASELINE_S, DOWN_S, ROLLING_S, VERIFY_S, July
from straybit.search.scenarios.load import Load, RequestResult
from straybit.targets.reference.virtual.clock import SimClock
from straybit_nodes.topology import Topology

NOW_S = 20.0


class Told(Load):
    """A load with given results:
    each region's share of success and requests per second until now.
    """

    def __init__(self, now_s=NOW_S, **regions):
        super().__init__(
            None, rates=dict.fromkeys(regions, 1.0), deadline_s=1, now=lambda: now_s, clock=None
        )
        self.started_s = 0.0
        for region, (share, rate) in regions.items():
            for number in range(int(rate * now_s)):
                ok = number % 100 >= 100 * (1 - share)
                self._samples.append(RequestResult(region, number / rate, ok))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        return None


@pytest.fixture
def july():
    """A July whose run is not played."""
    topology = Topology()
    run = SimpleNamespace(
        topology=topology,
        seed=1,
        slowed=lambda seconds: seconds,
        recovery="staged",
        regions=lambda: ("eu", "us"),
        balancers=lambda _: ["lb"],
    )
    return July(run)


@pytest.mark.parametrize(
    ("regions", "after_s", "down"),
    [
        ({"eu": (0.0, 20), "us": (0.0, 20)}, 0.0, True),
        ({"eu": (0.04, 100), "us": (0.04, 100)}, 0.0, True),
        ({"eu": (0.0, 20), "us": (1.0, 20)}, 0.0, False),
        ({"eu": (1.0, 20), "us": (0.0, 20)}, 0.0, False),
        ({"eu": (0.0, 20), "us": (0.05, 100)}, 0.0, False),
        ({"eu": (0.0, 20), "us": (0.0, 20)}, NOW_S - DOWN_S, True),
        ({"eu": (0.0, 20), "us": (0.0, 20)}, NOW_S - DOWN_S + 0.1, False),
        ({"eu": (0.0, 20), "us": (0.0, 40 / DOWN_S - 1)}, 0.0, False),
        ({"eu": (0.0, 40 / DOWN_S), "us": (0.0, 40 / DOWN_S)}, 0.0, True),
    ],
    ids=[
        "both",
        "nearly both",
        "eu alone",
        "us alone",
        "a few succeed",
        "since then",
        "too short",
        "too few",
        "enough",
    ],
)
def test_down_means_every_region_for_long_enough(july, regions, after_s, down):
    """S3 is not down if one region still answers,
    or if there were few requests or only a short outage.
    """
    assert july.is_down(Told(**regions), after_s) is down


@pytest.mark.parametrize(
    ("share", "since_s", "decided", "down"),
    [
        (1.0, 6.0, True, False),
        (0.4, 6.0, True, False),
        (0.3, 9.0, False, False),
        (1.0, 5.9, False, False),
        (0.0, 5.0, True, True),
        (0.0, 4.9, False, False),
    ],
    ids=["up", "barely up", "neither", "up too briefly", "down", "down too briefly"],
)
def test_the_cluster_is_watched_until_it_is_down_or_up(july, share, since_s, decided, down):
    """The cluster is up if it still works six seconds after the last flip;
    meanwhile, July looks for damage.
    """
    looks, ends = [], []
    trial = SimpleNamespace(look=lambda: looks.append(1))
    july.run.wait_until = lambda done, within_s, every_s: ends.append(done())
    july.watch(Told(eu=(share, 100), us=(share, 100)), trial, NOW_S - since_s)
    assert (ends, july.down, looks) == ([decided], down, [1])


def test_a_collapse_may_take_seconds_to_begin(july):
    """Until 14 s every request succeeds, and then none."""
    ends = []
    july.run.wait_until = lambda done, within_s, every_s: ends.append(done())
    load = Told(now_s=16.5, eu=(0.5, 100 / 7), us=(0.5, 100 / 7))
    july.watch(load, SimpleNamespace(look=lambda: None), 10.5)
    assert (ends, july.down) == ([False], False)


@pytest.mark.parametrize(("back_s", "up"), [(1.2, True), (1.1, False)])
def test_only_the_last_three_seconds_show_that_the_cluster_is_up(july, back_s, up):
    """A cluster that failed every request
    until `back_s` seconds ago is up once 40% of those three seconds are good.
    """
    ends = []
    july.run.wait_until = lambda done, within_s, every_s: ends.append(done())
    july.watch(Told(eu=(back_s / 10, 10)), SimpleNamespace(look=tuple), NOW_S - 6)
    assert (ends, july.down) == ([up], False)


def test_a_stall_spoils_what_takes_time(july):
    """A slow host explains a late flip.

    Without wrong values, also lost requests; with them, failed restores.
    """
    july.sticky = False
    for overall_success, spoiled in ((1.0, False), (0.99, True)):
        july.overall_success = overall_success
        assert july.may_be_host_fault is spoiled
    july.sticky = True
    for down, down_again, restored, final_success in product(
        [False, True], [False, True], [False, True], [0.9, 1.0]
    ):
        july.down, july.down_again, july.restored, july.final_success = (
            down,
            down_again,
            restored,
            final_success,
        )
        helped = restored and final_success == 1.0
        as_published = not down or down_again
        assert july.may_be_host_fault is not (helped and as_published)
    july.run.recovery, july.down = "none", False
    july.restored = False
    assert not july.may_be_host_fault
    july.is_late = True
    assert july.may_be_host_fault


def test_steady_means_that_the_first_message_does_no_harm_unchanged(july):
    """The sender is made to send the control like the flips.

    The golden stretch lasts until the control ends.
    """
    steps = []
    control = SimpleNamespace(
        **{
            name: lambda name=name: steps.append(name)
            for name in ("begin", "settle", "revert", "recover", "finish")
        }
    )
    july.run.trial = lambda _id, flip, title: steps.append(flip.control) or control
    july.deliver_flips = lambda trial: steps.append("send" if trial is control else "")
    july.run.wait_until = lambda done, within_s: steps.append((done(), within_s))
    july.run_baseline(Told(now_s=BASELINE_S, eu=(1.0, 20)))
    assert steps == [
        True,
        "begin",
        "send",
        "settle",
        "revert",
        "recover",
        (True, 2 * BASELINE_S),
        "finish",
    ]
    late = Told(now_s=BASELINE_S, eu=(1.0, 20))
    late.started_s = 0.5
    july.run_baseline(late)
    assert steps[-2] == (False, 2 * BASELINE_S)


@pytest.mark.parametrize(
    ("overall_success", "excuse", "overload", "doubts"),
    [
        (1.0, "a stall", "no time", []),
        (0.5, "", "", []),
        (0.5, "a stall", "no time", [("a stall", True)]),
        (0.5, "", "no time", [("no time", True)]),
    ],
    ids=["nothing lost", "good machine", "stalled", "too small"],
)
def test_the_machine_is_blamed_only_for_what_it_may_have_caused(
    july, overall_success, excuse, overload, doubts
):
    """The run is then repeated in slow motion,
    so the trial must say that the machine was at fault.
    """
    july.sticky, july.overall_success, told = False, overall_success, []
    trial = SimpleNamespace(doubt=lambda why, *, host: told.append((why, host)))
    july.invalidate_if_host_was_slow(SimpleNamespace(excuse=excuse, overload=overload), trial)
    assert told == doubts


@pytest.mark.parametrize(("rolled", "stays_down"), [(True, True), (True, False), (False, True)])
def test_restarts_were_of_no_help_only_if_all_of_them_were_made(july, rolled, stays_down):
    """Otherwise it is unknown whether restarting the last servers would have helped."""
    july.down, july.run.recovery = True, "none"
    july.run.now, july.run.phase = lambda: NOW_S, lambda _: nullcontext()
    july.run.cluster = SimpleNamespace(restart_s=1.0)
    july.run.restore = lambda recovery, *, budget_s: (rolled, NOW_S)
    july.run.wait_until = lambda done, within_s, *, every_s: stays_down
    july.recover(Told(eu=(0.0, 20)), SimpleNamespace(look=lambda: ["damage"]))
    assert july.down_again is (rolled and stays_down)


@pytest.mark.parametrize(
    ("recovery", "works", "recoveries"),
    [("staged", True, [(7.0, "staged")]), ("staged", False, []), ("none", True, [])],
    ids=["restored", "restore failed", "not restored"],
)
def test_damage_that_stays_needs_a_restore(july, recovery, works, recoveries):
    """The trial's recovery then counts from the beginning of the restore,
    and has a budget of its own.
    """
    told = []
    july.run.recovery, july.run.budgets, july.run.phase = (
        recovery,
        {"staged": 15.0},
        lambda _: nullcontext(),
    )
    july.run.restore = lambda recovery, *, budget_s: (works, 7.0)
    trial = SimpleNamespace(
        look=lambda: ["damage"], recover=lambda *, since_s, budget: told.append((since_s, budget))
    )
    july.recover(Told(eu=(1.0, 20)), trial)
    assert (told, july.restored) == (recoveries, bool(recoveries))


def test_a_cluster_that_was_not_seen_down_is_not_restarted(july):
    """It only has to recover from the flips."""
    recovered = []
    july.recover(
        Told(eu=(1.0, 20)), SimpleNamespace(look=lambda: [], recover=lambda: recovered.append(1))
    )
    assert (recovered, july.down_again) == ([1], False)


def test_every_other_request_reads_the_newest_key_unless_requests_fail(july):
    """The read goes where the key was written.

    After a failure, all requests are writes until one succeeds.
    """
    calls, refused = [], {"eu-0", "eu-4"}
    july.balancers = {"eu": ["lb-1", "lb-2"]}
    july.run.ledger = SimpleNamespace(payload=lambda key, size: b"x" * size)
    july.run.put = lambda key, body, balancer: (
        calls.append(("put", key, balancer)) or SimpleNamespace(ok=key not in refused)
    )
    july.run.get = lambda key, balancer: (
        calls.append(("get", key, balancer)) or SimpleNamespace(verdict="right")
    )
    assert [july.request("eu", number) for number in range(6)] == [
        False,
        True,
        True,
        True,
        False,
        True,
    ]
    assert calls == [
        ("put", "eu-0", "lb-1"),
        ("put", "eu-1", "lb-1"),
        ("put", "eu-2", "lb-2"),
        ("get", "eu-2", "lb-2"),
        ("put", "eu-4", "lb-1"),
        ("put", "eu-5", "lb-1"),
    ]
    assert july.balancer_by_key == {"eu-1": "lb-1", "eu-2": "lb-2", "eu-5": "lb-1"}


def test_a_read_that_is_not_right_is_no_success(july):
    """Wrong, lost and failed reads all count as failures."""
    july.balancer_by_key["eu-0"] = "lb"
    for verdict in ("wrong", "lost", "error"):
        july.newest_key["eu"] = "eu-0"
        july.run.get = lambda key, balancer, verdict=verdict: SimpleNamespace(verdict=verdict)
        assert not july.request("eu", 1)


@pytest.mark.parametrize(
    ("restart_s", "pace", "budget_s"), [(0.1, 1, ROLLING_S), (10.0, 1, 110.0), (10.0, 2, 220.0)]
)
def test_a_rolling_restart_has_time_for_every_server(july, restart_s, pace, budget_s):
    """Containers take longer than processes, and get more time in slow motion too."""
    asked = []
    july.run.slowed = lambda seconds: seconds * pace
    july.down, july.run.cluster = True, SimpleNamespace(restart_s=restart_s)
    july.run.now, july.run.phase = float, nullcontext
    july.run.restore = lambda _, budget_s: (asked.append(budget_s), 0.0)
    july.recover(load=None, trial=SimpleNamespace(look=tuple, recover=tuple))
    assert asked == [budget_s]


@pytest.mark.parametrize(("sticky", "since_s"), [(False, 100 - VERIFY_S), (True, 100)])
def test_the_end_is_what_came_last(july, sticky, since_s):
    """If servers had to be restored, only later requests count."""
    windows = []
    july.run.now, july.run.phase, july.sticky = lambda: 100.0, nullcontext, sticky
    july.run.wait_until = lambda is_over, *_, **__: is_over()
    load = SimpleNamespace(
        started_s=0.0, settled_s=lambda: 110.0, worst=lambda *window: windows.append(window)
    )
    july.verify(load)
    assert windows == [(since_s, 110.0), (0.0, 110.0)]


@pytest.mark.parametrize("answer_s", [0.0, 3.0])
def test_the_final_check_waits_for_its_requests(july, answer_s):
    """After a restore, it lasts until all of its requests have ended, even slow ones,
    and no longer.
    """
    clock = SimClock()
    july.run.now, july.run.phase, july.sticky = clock.now, nullcontext, True
    july.run.wait_until = partial(clock.wait_until, every_s=0.5)
    clock.pause(10)
    began_s = clock.now()
    july.verify(
        SimpleNamespace(
            started_s=0.0, settled_s=lambda: clock.now() - answer_s, worst=lambda *_: 1.0
        )
    )
    assert clock.now() - began_s == VERIFY_S + answer_s


@pytest.mark.parametrize(("delivered", "watched_from"), [(True, [1.0]), (False, [])])
def test_the_aftermath_begins_when_the_flips_were_read(monkeypatch, delivered, watched_from):
    """There is none if a flip was not delivered.

    In both cases, the flips are removed before the recovery.
    """
    run, july, armed = MagicMock(), MagicMock(), []
    run.now.return_value = 0.0
    trial = run.trial.return_value
    trial.wait_felt = lambda _: run.now.configure_mock(return_value=1.0)
    july.run_baseline.return_value, july.deliver_flips.return_value = (None, 1.0), delivered
    july.recover = lambda *_: armed.append(not trial.revert.called)
    monkeypatch.setattr(play, "July", lambda _: july)
    for judge in ("expectations", "comparison"):
        monkeypatch.setattr(play, judge, lambda *_, **__: ())
    play.JULY_2008.play(run)
    assert ([call.args[-1] for call in july.watch.call_args_list], armed) == (watched_from, [False])
