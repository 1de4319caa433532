"""A user-defined system on a fake cluster: what it cannot show does not count as proof."""

import itertools
import math
import time
from pathlib import Path

import pytest

from straybit import BitFlip, InvalidTrial, TrialFailed
from straybit.backends.containers.engine import EngineError
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.dependents import find_failed_dependent
from straybit.chaos.errors import UnknownCheckError
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.instruments import HealthProbe, InstrumentedSystem
from straybit.chaos.trial.fault_driver import FaultDriver
from straybit.chaos.trial.states import Unreadable
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import replay_command
from straybit.target import Answer, Late, Notice, System
from straybit_nodes.topology import Topology

DOCS = Path(__file__).parents[4] / "docs"
FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
BUDGETS = {"detected": 0.1, "recovered": 0.1}


class Shop(System):
    """Two services, whose methods a test replaces."""

    def __init__(self, cluster):
        self.backend = cluster

    def steady(self):
        return []

    def drive(self, link):
        self.backend.proxy.flow()
        return []


@pytest.fixture
def shop(cluster):
    """A system without faults."""
    return Shop(cluster)


def trial(shop, **options):
    """A trial with short budgets."""
    return Trial(shop, FLIP, budgets=BUDGETS, **options)


def after_the_flip(shop, before, after):
    """Return a method that answers `after` once the flip was sent."""
    return lambda: after if shop.backend.proxy.book else before


@pytest.mark.parametrize(("looks", "outcome"), [(3, "MASKED"), (10_000, "HANG")])
def test_a_service_that_is_late_holds_nothing_wrong(shop, looks, outcome):
    """A service that lags holds nothing wrong, but the trial is HANG if it never catches up."""
    count = itertools.count()
    shop.state = lambda: {
        "till": Late() if shop.backend.proxy.book and next(count) < looks else {"price": 5}
    }
    with trial(shop) as one:
        one.expect_outcome(outcome)
    assert (one.record.why == "till fell behind and did not catch up") == (outcome == "HANG")
    if outcome == "HANG":
        with pytest.raises(TrialFailed, match="till is behind"):
            one.expect_recovered()


@pytest.mark.parametrize(
    ("replicas", "outcome"), [(None, "SPREAD"), ((), "SILENT"), (("till",), "SPREAD")]
)
def test_in_an_application_damage_spreads_only_to_replicas(shop, replicas, outcome):
    """A database that stores what the receiver passed on belongs to the receiver."""
    shop.application_replicas = replicas
    shop.state = after_the_flip(shop, {"till": {"price": 5}}, {"till": {"price": 7}})
    with trial(shop) as one:
        one.expect_outcome(outcome)


@pytest.mark.parametrize(("drives", "outcome"), [(0, "MASKED"), (1, "SILENT")])
def test_traffic_after_the_flip_shows_what_the_next_client_gets(shop, drives, outcome):
    """The flipped request itself was answered correctly."""
    wrong = [Answer(request="GET /price", wrong="returned 7")]
    shop.drives_after, shop.drive = (
        drives,
        lambda link: wrong if shop.backend.proxy.book else Shop.drive(shop, link),
    )
    with trial(shop) as one:
        one.expect_outcome(outcome)


def test_damage_that_later_traffic_overwrites_counts(shop):
    """The state is compared before more traffic follows the flip."""
    shop.steady_s = 0.0
    prices = [5]

    def drive(link):
        prices.append(5 if shop.backend.proxy.book else 7)
        return Shop.drive(shop, link)

    shop.drives_after, shop.drive, shop.state = (
        1,
        drive,
        lambda: {"gossip-2": {"price": prices[-1]}},
    )
    with trial(shop) as one:
        one.expect_outcome("SILENT")
    assert prices == [5, 7, 5]


@pytest.mark.parametrize("wait", [Trial.settle, Trial.expect_detected])
def test_damage_that_ends_while_the_trial_waits_counts(shop, wait):
    """It waits in vain for a sign that the message was read, or rejected."""
    clock, book = shop.backend.clock, shop.backend.proxy.book

    def state():
        is_wrong = bool(book) and clock.now() < book[0].sent + 1
        return {"gossip-2": {"price": 7 if is_wrong else 5}}

    shop.state = state
    with pytest.raises(TrialFailed, match="price = 7 instead of 5"), Trial(shop, FLIP) as one:
        wait(one)


def test_damage_proves_that_the_message_was_read(shop):
    """The trial is valid even if the receiver does not show that it read the message."""
    shop.steady_s = 0.0
    shop.felt = lambda _: math.inf
    shop.state = after_the_flip(shop, {"gossip-2": {"price": 5}}, {"gossip-2": {"price": 7}})
    with trial(shop) as one:
        one.expect_outcome("SILENT")


def test_an_error_in_a_log_does_not_rule_out_latent_damage(shop):
    """An error in a log does not rule out latent damage,
    since the service may still have used the message.
    """
    prices = [5]
    shop.notices = lambda: [Notice(by="log", service="till", at=shop.backend.clock.now())]
    shop.state, shop.aftershock = (
        lambda: {"till": {"price": prices[-1]}},
        lambda: iter([prices.append(7)]),
    )
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("LATENT")


def test_a_service_that_was_silent_before_the_flip_proves_nothing(shop):
    """Its state cannot be compared, so damage to it would go unseen."""
    shop.state = lambda: {"till": None, "stock": {"apples": 3}}
    with (
        pytest.raises(
            InvalidTrial, match="not steady before the flip: the state of till is not known"
        ),
        trial(shop),
    ):
        pass


def test_a_service_that_answers_with_an_error_is_not_called_silent(shop):
    """Every failure quotes that error."""
    shop.state = after_the_flip(shop, {"till": {"price": 5}}, {"till": Unreadable("LOADING")})
    one = trial(shop)
    with pytest.raises(TrialFailed) as raised:
        one.play()
    assert str(raised.value).startswith(
        "The corrupted message left a service broken (HANG).\ntill cannot be checked: LOADING\n"
    )
    for expect in (one.expect_recovered, one.expect_contained):
        with pytest.raises(TrialFailed, match="till cannot be checked: LOADING") as raised:
            expect()
        assert "not answer" not in str(raised.value)


def test_a_request_that_ends_with_an_error_is_not_called_unanswered(shop):
    """The reason quotes that error."""

    def drive(link):
        shop.backend.proxy.flow()
        return [Answer(request="GET /price", lost=True, error="503 Busy")]

    shop.drive = drive
    assert trial(shop).play().why == "GET /price (503 Busy) failed"


@pytest.mark.parametrize("after", [{"till": None}, {}])
def test_a_service_that_falls_silent_hangs(shop, after):
    """A service that stops answering makes the trial HANG,
    even if `steady` only asks other services.
    """
    shop.state = after_the_flip(shop, {"till": {"price": 5}}, after)
    with trial(shop) as one:
        one.expect_outcome("HANG")
    assert one.record.why == "till stopped responding"


@pytest.mark.parametrize(
    ("steady", "silent_s", "outcome"), [(True, 0.75, "DEGRADED"), (False, 1.5, "HANG")]
)
def test_a_service_has_a_limited_time_to_answer_again(shop, steady, silent_s, outcome):
    """More than the budget of 0.5 s is slow, and more than twice as long is a hang."""
    clock, book = shop.backend.clock, shop.backend.proxy.book

    def is_silent():
        return bool(book) and clock.now() < book[0].sent + 1.1 + silent_s

    shop.state = lambda: {"till": None if is_silent() else {}}
    shop.steady = lambda: ["no price can be read"] if is_silent() and not steady else []
    with Trial(shop, FLIP, budgets=BUDGETS | {"recovered": 0.5}) as one:
        one.expect_outcome(outcome)


@pytest.mark.parametrize("amiss", [[], ["till does not answer"]])
@pytest.mark.parametrize(
    ("after", "outcome", "why"),
    [
        ({"till": None}, "INVALID", "cannot tell whether there is damage: till is not in service"),
        ({"till": None, "stock": None}, "HANG", "stock stopped responding"),
        ({"till": None, "stock": {"apples": 4}}, "SPREAD", "stock holds apples = 4 instead of 3"),
        ({}, "MASKED", "no check detected the flip, and nothing differs"),
    ],
)
def test_a_service_that_a_test_paused_does_not_hang(shop, after, outcome, why, amiss):
    """A service that the test paused is not a hang and hides no other damage,
    but its state is unknown.
    """
    shop.backend.gone = ("till is not in service",)
    fine = {"till": {"price": 5}, "stock": {"apples": 3}}
    shop.state = after_the_flip(shop, fine, fine | after)
    shop.steady = after_the_flip(shop, [], amiss)
    with trial(shop) as one:
        one.expect_outcome(outcome)
    assert one.record.why.startswith(why)
    if outcome == "HANG":
        with pytest.raises(
            TrialFailed, match="cannot tell whether the damage spread: stock does not answer"
        ):
            one.expect_contained()


@pytest.mark.parametrize(
    ("wrong", "ended", "outcome"), [("returned 7", [], "SILENT"), ("", ["stock"], "CRASH")]
)
def test_a_paused_service_does_not_hide_a_wrong_answer_or_a_crash(shop, wrong, ended, outcome):
    """Either one is a verdict, whatever the paused service holds."""
    shop.steady_s = 0.0

    def drive(_):
        shop.backend.proxy.flow()
        shop.backend.ended = ended
        return [Answer(request="GET /price", wrong=wrong)]

    shop.backend.gone = ("till is not in service",)
    shop.drive, shop.state = drive, after_the_flip(shop, {"till": {"price": 5}}, {"till": None})
    with trial(shop) as one:
        one.expect_outcome(outcome)


@pytest.mark.parametrize("first", [0, 1])
def test_a_service_that_is_killed_during_the_last_look_is_looked_at_again(shop, first):
    """It cannot answer while it dies.

    A moment later the system knows that it is gone, and what it held.
    """
    looks = itertools.count(first)
    shop.backend.gone = ("till is not in service",)
    shop.state = lambda: {
        "till": None if shop.backend.proxy.book and next(looks) % 2 else {"price": 5}
    }
    with trial(shop) as one:
        one.expect_outcome("MASKED")


def test_a_system_without_a_state_proves_nothing_while_a_service_is_paused(shop):
    """Without a state, a trial with a paused service is invalid:
    the flip or the pause may prevent recovery.
    """
    shop.backend.gone = ("till is not in service",)
    shop.steady = after_the_flip(shop, [], ["no price can be read"])
    with (
        pytest.raises(
            InvalidTrial, match="cannot tell whether there is damage: till is not in service"
        ),
        trial(shop),
    ):
        pass


def test_a_system_without_a_state_that_never_recovers_hangs(shop):
    """Nothing shows that it is merely slow, so the test is not green."""
    shop.steady = after_the_flip(shop, [], ["no price can be read"])
    with trial(shop) as one:
        one.expect_outcome("HANG")
    assert one.record.local == "hung"


def test_a_slow_probe_is_no_hang(shop):
    """Every probe finds nothing wrong, but five of them take longer than the budget."""

    def steady():
        shop.backend.clock.pause(0.06)
        return []

    shop.steady = steady
    with trial(shop) as one:
        one.expect_outcome("MASKED")
    assert one.record.phases.recovered_s is not None


def test_a_system_that_fails_again_and_again_has_not_recovered(shop):
    """Every other second, it works; the last failure is the reason.

    It answers at times, so it does not hang.
    """
    clock = shop.backend.clock
    shop.steady = lambda: (
        ["no price can be read"] if shop.backend.proxy.book and int(clock.now()) % 2 == 0 else []
    )
    with trial(shop) as one:
        one.expect_outcome("DEGRADED")
    with pytest.raises(
        TrialFailed, match=r"did not recover and stay steady for 2 s \(no price can be read\)"
    ):
        one.expect_recovered(within_s=5)


def test_a_system_sets_how_long_it_must_be_steady(shop):
    """A system can require a longer steady period, so that failures every ten seconds are seen."""
    clock = shop.backend.clock
    shop.steady = lambda: (
        ["no price can be read"] if shop.backend.proxy.book and clock.now() % 10 < 1 else []
    )
    shop.steady_s = 12.0
    with trial(shop) as one:
        one.expect_outcome("DEGRADED")


@pytest.mark.parametrize("method", ["drive", "reread", "state", "steady"])
def test_a_client_that_does_not_expect_a_crash_does_not_hide_it(shop, method):
    """A client's exception does not hide the crash behind it,
    even if the exit is seen late on a busy machine.
    """
    shop.backend.taken, shop.backend.full_s, shop.backend.late_s = 0.9, 9.0, 1.5

    def fail(*_):
        if shop.backend.proxy.book:
            shop.backend.ended = ["till"]
            raise ConnectionError
        return {} if method == "state" else []

    drive = shop.drive
    shop.drive = lambda link: drive(link) or (fail() if method == "drive" else [])
    if method != "drive":
        setattr(shop, method, fail)
    with trial(shop) as one:
        one.expect_outcome("CRASH")


REPORTED = {"wrong": "returned 7"}
ENDS = {
    "SPREAD": {"state": {"stock": {"apples": 4}}},
    "LATENT": {"later": {"till": {"price": 7}}},
    "SILENT": {"reread": REPORTED},
    "NOTICED": {"reread": {"noticed_by": "client:etag"}},
    "CRASH": {"ended": ["till"]},
    "HANG": {"drive": {"hung": True}},
    "DEGRADED": {"drive": {"lost": True}},
    "DETECTED": {"drive": {"noticed_by": "client:etag"}},
    "MASKED": {},
    "INVALID": {"lost": ["a log line is missing"]},
}
"""For each outcome, one thing that a system reports after the flip."""


@pytest.mark.parametrize(("outcome", "reports"), ENDS.items())
def test_what_a_system_reports_decides_the_outcome(shop, outcome, reports):
    """What a system reports decides the outcome, as in the table in docs/reference/api.md."""
    state, book = {"till": {"price": 5}, "stock": {"apples": 3}}, shop.backend.proxy.book

    def drive(_):
        shop.backend.proxy.flow()
        state.update(reports.get("state", {}))
        shop.backend.ended = reports.get("ended", [])
        return [Answer(request="PUT /price", **reports.get("drive", {}))]

    def restart():
        state.update(reports.get("later", {}))
        yield None

    shop.drive, shop.state, shop.aftershock = drive, lambda: state, restart
    shop.reread = lambda: [Answer(request="GET /total", **reports.get("reread", {}))]
    shop.lost = lambda: reports.get("lost", []) if book else []
    with trial(shop, aftershock=True) as one:
        one.expect_outcome(outcome)
    assert f"\n| {outcome} | " in (DOCS / "reference/api.md").read_text()


def test_latent_damage_may_show_only_in_what_clients_read(shop):
    """The system has no state to compare, and a restart brings back an old price."""
    prices = [5]
    shop.aftershock = lambda: iter([prices.append(7)])
    shop.reread = lambda: [
        Answer(request="GET /price", wrong="" if prices[-1] == 5 else "returned 7")
    ]
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("LATENT")
    assert one.record.why == "GET /price returned 7"


def test_a_system_that_does_not_come_back_after_a_restart_hangs(shop):
    """What it stored keeps it from starting."""
    shop.restart_within_s = 0.5
    shop.aftershock = lambda: iter([setattr(shop, "steady", lambda: ["no price can be read"])])
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("HANG")


def test_damage_that_two_trials_may_have_done_is_no_verdict(shop):
    """Clients found it after the first one, and nothing tells whether the second did it again."""
    shop.reread = lambda: (
        [Answer(request="the total", wrong="is 7")] if shop.backend.proxy.book else []
    )
    with trial(shop) as first:
        first.expect_outcome("SILENT")
    with pytest.raises(
        InvalidTrial,
        match="the total is 7, as it did after an earlier trial. .* run it on a new system",
    ):
        with trial(shop):
            pass


def test_a_crash_is_no_doubt_whatever_an_earlier_trial_left(shop):
    """A crash is CRASH even if damage from an earlier trial is still there."""
    shop.reread = lambda: (
        [Answer(request="the total", wrong="is 7")] if shop.backend.proxy.book else []
    )
    with trial(shop) as first:
        first.expect_outcome("SILENT")
    shop.drive = lambda _: shop.backend.proxy.flow() or shop.backend.ended.append("till") or []
    with trial(shop) as second:
        second.expect_outcome("CRASH")
    assert second.record.unattributed == ("the total is 7, as it did after an earlier trial",)


def test_a_service_that_crashes_when_it_starts_again_is_not_waited_for(shop):
    """A service that crashes on its damaged data after a restart ends the trial
    as CRASH without a wait.
    """
    clock = shop.backend.clock

    def restart():
        shop.backend.ended.append("till")
        shop.steady = lambda: ["no price can be read"]
        began.append(clock.now())
        yield None

    began, shop.aftershock = [], restart
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("CRASH")
    assert clock.now() - began[0] < 1


@pytest.mark.parametrize(
    ("seconds", "outcome"), [(0.0, "MASKED"), (3.0, "MASKED"), (6.0, "SPREAD")]
)
def test_a_trial_can_be_watched_for_longer(shop, seconds, outcome):
    """The damage needs 5 s and a second request to show."""
    clock, asked, state = shop.backend.clock, [], {"till": {"price": 5}}

    def drive(_):
        shop.backend.proxy.flow()
        asked.append(clock.now())
        if clock.now() - asked[0] >= 5:
            state["till"]["price"] = 7
        return []

    shop.drive, shop.state = drive, lambda: state
    assert trial(shop, raises=False).play(watch_s=seconds).outcome == outcome


@pytest.mark.parametrize(("seconds", "drives"), [(0.0, 0), (2.0, 3)])
def test_watching_begins_when_the_flip_was_delivered(shop, seconds, drives):
    """One request carries the flip, and one follows for each second; no time means no traffic."""
    shop.steady_s = 0.0
    links, drive, began = [], shop.drive, shop.backend.clock.now()
    shop.drive = lambda link: links.append(link) or drive(link)
    with trial(shop) as one:
        one.watch(seconds)
        assert (len(links), shop.backend.clock.now() - began) == (drives, seconds)


def test_a_busy_machine_is_no_excuse_if_nothing_was_late(shop):
    """A busy machine does not invalidate a trial in which everything happened in time."""
    shop.backend.taken, shop.backend.full_s = 0.9, 9.0
    with trial(shop) as one:
        one.expect_outcome("MASKED")


def test_a_trial_that_ended_before_its_flip_left_nothing_behind(shop):
    """A trial that is driven by hand and stopped before its flip is INVALID,
    without sticky damage.
    """
    one = trial(shop)
    one.begin()
    one.revert()
    record = one.finish()
    assert (record.outcome, record.sticky, record.survives_restart) == ("INVALID", False, False)


def test_a_paused_service_needs_no_excuse(shop):
    """A service that the test paused does not invalidate the trial, however busy the machine is."""
    shop.backend.taken, shop.backend.gone = 0.9, ("till is not in service",)
    shop.state = lambda: {"stock": {"apples": 3}}
    with trial(shop) as one:
        one.expect_outcome("MASKED")


def test_damage_may_have_spread_to_a_paused_service(shop):
    """If the receiver holds a wrong value and another service is paused,
    containment cannot be confirmed.
    """
    shop.backend.gone = ("till is not in service",)
    shop.state = after_the_flip(
        shop, {"till": {}, "gossip-2": {"price": 5}}, {"till": None, "gossip-2": {"price": 7}}
    )
    with trial(shop) as one:
        one.expect_outcome("SILENT")
    with pytest.raises(
        TrialFailed, match="cannot tell whether the damage spread: till is not in service"
    ):
        one.expect_contained()


def test_all_links_with_a_flip_have_traffic_while_a_trial_is_watched(shop):
    """Every link with a flip gets traffic during `watch`,
    since damage may need a request to show.
    """
    links, drive = [], shop.drive
    shop.drive = lambda link: links.append(link) or drive(link)
    other = BitFlip("gossip-1:gossip-3", message="state", field="version", bit=3)
    with Trial(shop, FLIP, other, budgets=BUDGETS) as one:
        one.wait_delivered(1)
        links.clear()
        one.watch(1.0)
    assert {*links} == {"gossip-1:gossip-2", "gossip-1:gossip-3"}


def test_an_earlier_flip_that_nobody_noticed_is_a_suspect(shop):
    """A failure names an earlier unnoticed flip on the same system,
    whose damage may have appeared late.
    """
    with trial(shop):
        pass
    shop.drive = lambda _: shop.backend.proxy.flow() or shop.backend.ended.append("till") or []
    with pytest.raises(
        TrialFailed,
        match=r"\(CRASH\)(.|\n)*same system, nobody noticed 1/gossip-1:gossip-2/up/",
    ):
        with trial(shop):
            pass


def test_what_came_instead_of_the_message_is_reported(shop):
    """If the message never came, the error says what came instead,
    provided that the system knows.
    """
    shop.drive, shop.came = lambda link: [], lambda link: f"3 digests over {link}"
    with pytest.raises(InvalidTrial, match="3 digests over gossip-1:gossip-2"), trial(shop):
        pass


def test_an_aftershock_reveals_latent_damage(shop):
    """A restart comes only on request and reads what was stored.

    The command that repeats the trial causes one too.
    """
    state = {"till": {"price": 5}}

    def restart():
        state["till"]["price"] = 7
        yield None

    shop.state, shop.aftershock = lambda: state, restart
    assert trial(shop).play().outcome == "MASKED"
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("LATENT")
    assert (
        replay_command(shop, [FLIP], {}) == replay_command(shop, [FLIP], {}, aftershock=True) == ""
    )
    shop.found_as = "shop:Shop"
    assert "--target shop:Shop --aftershock" in replay_command(shop, [FLIP], {}, aftershock=True)


def test_a_gap_in_the_evidence_outlives_a_restart(shop):
    """Lost log lines still invalidate the trial after a restart has reset the service's count."""
    gaps = ["till: 3 log lines could not be written"]
    shop.lost, shop.aftershock = lambda: gaps, lambda: iter([gaps.clear()])
    with (
        pytest.raises(InvalidTrial, match="3 log lines could not be written"),
        trial(shop, aftershock=True),
    ):
        pass


@pytest.mark.parametrize("stays", [False, True])
def test_sticky_damage_may_survive_a_restart(shop, stays):
    """The record says whether a wrong value survives a restart of the service that holds it."""
    state = {"till": {"price": 5}}

    def drive(_):
        shop.backend.proxy.flow()
        state["till"]["price"] = 7
        return []

    def restart():
        state["till"]["price"] = 7 if stays else 5
        yield None

    shop.state, shop.drive, shop.aftershock = lambda: state, drive, restart
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("SPREAD")
    assert (one.record.sticky, one.record.survives_restart) == (True, stays)


def wrong_value(shop):
    """It passes before the trial ends."""
    states = [{"till": {"price": 5}}, {"till": {"price": 7}}]
    shop.state = lambda: states.pop(0) if states else {"till": {"price": 5}}


def lost_request(shop):
    answers = [Answer(request="GET /price"), Answer(request="GET /price", lost=True)]
    shop.drive = lambda _: shop.backend.proxy.flow() or answers
    shop.reread = lambda: answers


def crash(shop):
    shop.drive = lambda _: shop.backend.proxy.flow() or shop.backend.ended.append("till") or []


def no_recovery(shop):
    shop.steady = after_the_flip(shop, [], ["no price can be read"])


def detection(shop):
    shop.notices = lambda: [
        Notice(by="audit", service="till", at=shop.backend.clock.now(), is_sure=True)
    ]


@pytest.mark.parametrize("seen", [wrong_value, lost_request, crash, no_recovery, detection])
def test_latent_damage_is_looked_for_where_nothing_else_was_seen(shop, seen):
    """There is no aftershock if something was already seen,
    since a restart would mix up the causes.
    """
    restarted = []
    shop.aftershock = lambda: restarted.append(shop) or iter(())
    seen(shop)
    with trial(shop, aftershock=True, raises=False):
        pass
    assert restarted == []


@pytest.mark.parametrize(
    ("later", "outcome"), [([{"till": None}, {"till": {"price": 7}}], "LATENT"), ([], "HANG")]
)
def test_after_a_restart_a_service_is_compared_once_it_answers(shop, later, outcome):
    """The restart may be over before the service has started; one that never starts again hangs."""
    shop.restart_within_s = 0.5
    states = [{"till": {"price": 5}}]

    def restart():
        states[:] = [{"till": None}, *later]
        yield None

    shop.state, shop.aftershock = lambda: states.pop(0) if len(states) > 1 else states[0], restart
    with trial(shop, aftershock=True) as one:
        one.expect_outcome(outcome)


@pytest.mark.parametrize(("ended", "outcome"), [([], "MASKED"), (["till"], "CRASH")])
def test_the_wait_after_a_restart_ends_with_an_answer_or_a_crash(shop, ended, outcome):
    """The trial does not use up `restart_within_s`."""
    shop.steady_s = 0.0
    states, began = [{"till": {"price": 5}}], shop.backend.clock.now()

    def restart():
        states[:] = [{"till": None}] * 2 + ([] if ended else states)
        shop.backend.ended = ended
        yield None

    shop.state, shop.aftershock = lambda: states.pop(0) if len(states) > 1 else states[0], restart
    with trial(shop, aftershock=True) as one:
        one.expect_outcome(outcome)
    assert shop.backend.clock.now() - began < shop.restart_within_s


def test_a_state_that_is_kept_and_changed_is_compared(shop):
    """A change is found even if `state` returns the same dictionary, modified in place."""
    state = {"till": {"price": 5}}

    def drive(_):
        shop.backend.proxy.flow()
        state["till"]["price"] = 7
        return []

    shop.state, shop.drive = lambda: state, drive
    with trial(shop) as one:
        one.expect_outcome("SPREAD")


def test_a_stall_can_change_the_values_of_a_system_with_elections(shop):
    """Damage during a stall makes the trial invalid,
    since the stall may have caused it, say by an election.
    """
    shop.stalls_change_state = True
    shop.backend.late_s = 1.5
    shop.state = after_the_flip(shop, {"till": {"epoch": 3}}, {"till": {"epoch": 4}})
    with pytest.raises(
        InvalidTrial, match=r"stalled for 1\.\d\d s, .* which may have caused the damage"
    ):
        with trial(shop):
            pass


def test_without_a_state_nobody_knows_whether_damage_spread(shop):
    """Without `state`, `expect_contained` has no verdict,
    and the record says what was not compared.
    """
    with trial(shop) as one:
        one.expect_outcome("MASKED")
    assert "the system has no state() to compare" in one.record.why
    with pytest.raises(InvalidTrial, match="cannot tell whether damage spread"):
        one.expect_contained()


@pytest.mark.parametrize(
    ("silent", "outcome"), [("never", "MASKED"), ("at once", "HANG"), ("later", "HANG")]
)
def test_on_a_stepped_system_nothing_is_waited_for(shop, silent, outcome):
    """Nothing happens there between two calls,
    so one look decides, however long the machine stalled.
    """
    state = {"till": {"price": 5}}

    def fall_silent():
        state["till"] = None
        yield None

    shop.is_stepped, shop.backend.late_s = True, 9.0
    shop.state, shop.felt = lambda: state, lambda receipt: receipt.sent
    shop.go_on = fall_silent if silent == "at once" else lambda: iter([None])
    shop.aftershock = fall_silent if silent == "later" else lambda: iter([None])
    shop.steady = lambda: [] if state["till"] else ["no price can be read"]
    began = shop.backend.clock.now()
    with trial(shop, aftershock=True) as one:
        one.expect_outcome(outcome)
    assert one.record.phases.recovered_s == (None if silent == "at once" else 0.0)
    shop.steady = lambda: ["closed"]
    with pytest.raises(InvalidTrial, match="not steady before the flip: closed"), trial(shop):
        pass
    assert shop.backend.clock.now() == began


def test_a_restart_does_not_excuse_a_service_that_hung(shop):
    """A service that hung makes the trial HANG, even if it answers again after a restart."""
    state = {"till": {"price": 5}}

    def change(price):
        state["till"] = price
        yield None

    shop.is_stepped, shop.state = True, lambda: state
    shop.go_on, shop.aftershock = lambda: change(None), lambda: change({"price": 5})
    with trial(shop, aftershock=True) as one:
        one.expect_outcome("HANG")


@pytest.mark.parametrize("starting", [0, 1])
def test_a_receiver_that_hung_beside_damage_is_recorded_as_hung(shop, starting):
    """A restart that repairs both does not change that, however soon the receiver answers again."""
    shop.steady_s = 0.0
    fine, broken = (
        {"gossip-2": {}, "stock": {"apples": 3}},
        {"gossip-2": None, "stock": {"apples": 4}},
    )

    def restart():
        states = iter([broken] * starting)
        shop.state = lambda: next(states, fine)
        yield None

    shop.state, shop.aftershock = after_the_flip(shop, fine, broken), restart
    record = trial(shop, aftershock=True, raises=False).play()
    assert (record.outcome, record.local, record.survives_restart) == ("SPREAD", "hung", False)


def test_a_stepped_system_recovers_in_no_time(shop):
    """Nothing happens there between two calls, so the caller's own delay is not a slow recovery."""
    shop.is_stepped = True
    one = trial(shop)
    one.begin()
    one.settle()
    one.revert()
    shop.backend.clock.pause(9)
    one.recover()
    assert one.finish().phases.recovered_s == 0


def test_a_check_that_the_system_does_not_have_is_a_mistake(shop):
    """If a system lists its checks,
    a misspelt name raises an error instead of counting as an unnoticed flip.
    """
    shop.checks = ("audit", "price-crc")
    with (
        trial(shop) as one,
        pytest.raises(UnknownCheckError, match="there is no check 'price-crx'.*price-crc"),
    ):
        one.expect_detected(by="price-crx", within_s=1)


def test_an_error_in_a_trial_does_not_keep_the_next_from_running(shop):
    """The system is free again, whichever phase failed."""
    go_on, shop.go_on = shop.go_on, lambda: 1 / 0
    with pytest.raises(InvalidTrial, match="go_on raised ZeroDivisionError"), trial(shop):
        pass
    by_hand = trial(shop)
    by_hand.begin()
    with pytest.raises(InvalidTrial, match="runs one trial at a time"):
        trial(shop).begin()
    with pytest.raises(InvalidTrial, match="go_on raised ZeroDivisionError"), by_hand.phases():
        by_hand.go_on()
    shop.go_on = go_on
    with trial(shop) as one:
        one.expect_outcome("MASKED")


def test_a_trial_is_played_once(shop):
    """A trial cannot be played twice, since it would be judged by the first flip's receipt."""
    with trial(shop) as one:
        pass
    with pytest.raises(InvalidTrial, match="this trial has already run; create a new one"), one:
        pass


def test_a_notice_of_another_clock_is_an_error(shop):
    """A notice with a time from another clock is an error,
    since the flip would otherwise seem unnoticed.
    """
    shop.notices = lambda: [Notice(by="audit", service="till", at=time.time())]
    with pytest.raises(InvalidTrial, match="notices: .* is in the future"):
        with trial(shop):
            pass


def test_the_only_client_notices(cluster):
    """An answer that names no request is about whatever was flipped."""
    cluster.topology = Topology()
    shop = Shop(cluster)

    def drive(_):
        cluster.proxy.flow()
        cluster.proxy.book[0].identity = "PUT /price"
        return [Answer(request="", noticed_by="exit code 1")]

    shop.drive = drive
    flip = BitFlip("lb-1:storage-1", message="request", field="body", bit=9)
    with Trial(shop, flip, budgets=BUDGETS) as one:
        one.expect_outcome("DETECTED")


def test_every_link_with_a_flip_is_driven(shop):
    """The links are driven in the order of their flips,
    since traffic on one would not carry the other flip.
    """
    proxy = shop.backend.proxy

    def drive(link):
        armed = proxy.armed
        proxy.armed = {name: toxic for name, toxic in armed.items() if toxic[0] == link}
        proxy.flow()
        proxy.armed = armed
        return []

    shop.drive = drive
    other = BitFlip("gossip-1:gossip-3", message="state", field="version", bit=3)
    with Trial(shop, FLIP, other, budgets=BUDGETS) as one:
        one.expect_outcome("MASKED")
    assert [receipt.flip for receipt in one.record.receipts] == [str(FLIP), str(other)]


@pytest.mark.parametrize("message", ["the disk agent has exited", ""])
def test_a_round_that_the_engine_breaks_off_proves_nothing(shop, monkeypatch, message):
    """Its first fault was delivered and did no harm, but the rest of its plan has not run."""

    def fail(*_, **__):
        raise EngineError(message)

    monkeypatch.setattr(FaultDriver, "finish_plan", fail)
    round_ = trial(shop)
    round_.play_round(watch_s=0.1)
    assert round_.record.outcome == "INVALID"
    assert round_.record.why == (message or "the trial was disturbed, for an unknown reason")


class ShopWithPage(Shop, InstrumentedSystem):
    """It has a kind of probe that nothing in a trial knows of: a page, which needs the stores."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.asked = []
        self.steady_problems = []
        self.page_problems = []

    def health_probes(self, *, is_disrupted, since=0.0):
        def ask_store():
            return [self.steady_problems.pop()] if self.steady_problems else []

        def ask_page():
            self.asked.append(len(self.steady_problems))
            return self.page_problems

        return [HealthProbe("page", ask_page, dependent="web"), HealthProbe("store", ask_store)]


def test_a_new_kind_of_probe_needs_no_change_in_the_trial(cluster):
    """That of a dependent runs once the stores work, and its failure is blamed on that service."""
    shop = ShopWithPage(cluster)
    shop.steady_problems = [Problem.down("db", "is starting")]
    shop.page_problems = [Problem(ProblemKind.FAILED_REQUEST, "the page has status 502", "web")]
    one = trial(shop, raises=False)
    one.play()
    assert set(shop.asked) == {0}
    assert one.history.dependents == ("web",)
    assert find_failed_dependent(one.history, Risk.NO_RECOVERY) == "web"
