"""Repetitions must not affect one another."""

import time

import msgspec
import pytest
from check_samples import exchange, reply, shot

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.observation import CallTrace
from straybit.apps.scan.report.coverage import coverage_of
from straybit.apps.scan.session import CheckSession
from straybit.apps.scan.values import Protection
from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.messages import Capture
from straybit.engine.capture.recording import Recording, record
from straybit.engine.experiment.runner import Failure, OutOfTimeError
from straybit.engine.state.facts import StateError, expect

TEST = shot().test


class Links:
    """Each flip is delivered, and nothing else is seen."""

    def arm(self, shot):
        self.armed = shot

    def exchange(self, since):
        return Capture()

    def receipt(self):
        return "delivered"

    def cut(self):
        raise AssertionError("nothing hangs")


class Runner:
    """A test that passes, but leaves half a reply on its connection after the flip of `bad`."""

    is_impartial = False

    def __init__(self, links, bad):
        self.links = links
        self.bad = bad
        self.is_spoilt = False

    def prepare(self, subject):
        return None

    def call(self, limit_s, cut):
        spoilt, self.is_spoilt = self.is_spoilt, getattr(self.links, "armed", None) == self.bad
        return Failure(what="InvalidResponse", notices=True) if spoilt else None

    def state(self):
        return None

    def finish(self, limit_s, cut):
        self.links.armed = None

    def renew(self):
        self.is_spoilt = False


class Damaged(Runner):
    """A test that still passes with the flip of `bad`, and never again after it."""

    def call(self, limit_s, cut):
        spoilt, self.is_spoilt = self.is_spoilt, self.is_spoilt or self.links.armed == self.bad
        return Failure(what="AssertionError: assert 2 == 1") if spoilt else None

    def renew(self):
        """The damage is on the server."""


class Unreadable(Damaged):
    """A test that always passes;
    after the flip of `bad`, nobody can read the data that it leaves.
    """

    def call(self, limit_s, cut):
        self.is_spoilt = self.is_spoilt or self.links.armed == self.bad

    def state(self):
        if self.is_spoilt:
            raise StateError("no such table")
        return {"order:7": "19.99"}


class Clock:
    """Replaces the module `time`; only `sleep` moves it."""

    now = 100.25
    monotonic = time.monotonic

    def time(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds


class Dated(Runner):
    """A test that takes `takes_s` on `clock`, and leaves the time behind, in seconds."""

    def state(self):
        self.clock.sleep(self.takes_s)
        return {"order:7": "19.99", "written": str(int(self.clock.now))}


def recorded(kind, bad, state=None):
    """A session of that kind of test, which sends the message of `bad`."""
    links = Links()
    session = CheckSession(links, kind(links, bad))
    target = Candidate(test=TEST, kind=bad.kind, ordinal=0, sent=reply(bad.kind))
    session.recordings[TEST] = Recording(captures=(exchange(),), took_s=0.1, targets=(target,))
    session.states[TEST] = expect([state, state])
    return session


def test_an_effect_of_an_earlier_flip_is_not_taken_for_the_next_ones():
    """An effect that only shows in the next run is not blamed on that run's flip."""
    bad, innocent = shot("GET a"), shot("GET b")
    session = recorded(Runner, bad)
    assert session.repeat(bad).ending is FlipResult.PASSED
    again = session.repeat(innocent)
    assert again.ending is FlipResult.PASSED
    assert again.confirmed


def test_lasting_damage_is_not_blamed_on_the_next_flip():
    """The test is dropped, so the same flip cannot show its effect twice."""
    bad, innocent = shot("GET a"), shot("GET b")
    session = recorded(Damaged, bad)
    assert session.repeat(bad).ending is FlipResult.PASSED
    blamed = session.repeat(innocent)
    assert blamed.ending is FlipResult.RETURNED
    assert not blamed.confirmed
    assert [one.subject for one in session.skipped] == [TEST]


def test_data_that_stays_unreadable_after_a_flip_ends_only_that_test():
    """Data that stays unreadable after a flip counts as damage, and ends only that test."""
    bad = shot("SET order:7")
    session = recorded(Unreadable, bad, {"order:7": "19.99"})
    assert session.repeat(bad).ending is FlipResult.STORED
    assert [one.subject for one in session.skipped] == [TEST]


@pytest.mark.parametrize(("takes_s", "ends"), [(0, 101), (1, 104.25)])
def test_a_time_among_the_data_is_not_taken_for_damage(monkeypatch, takes_s, ends):
    """A stored time is recognised as varying.

    The check waits only if unharmed runs fall within one second.
    """
    links, clock = Links(), Clock()
    monkeypatch.setattr("straybit.apps.scan.driver.time", clock)
    session = CheckSession(links, Dated(links, shot()))
    session.runner.clock, session.runner.takes_s = clock, takes_s
    session.record([TEST])
    assert clock.now == ends
    assert session.states[TEST].facts == {"order:7": "19.99"}
    assert session.states[TEST].varying == {"written"}


class Late(Runner):
    """Tests whose name begins with `late` do not end in time."""

    def prepare(self, subject):
        if subject.startswith("late"):
            raise OutOfTimeError


def test_a_test_that_hangs_while_it_is_recorded_costs_only_itself():
    """A test that hangs during recording, perhaps on a busy server,
    is skipped and the others are kept.
    """
    links = Links()
    session = CheckSession(links, Late(links, shot("GET a")))
    session.record(["one", "late", "two"])
    assert list(session.recordings) == ["one", "two"]
    assert [one.subject for one in session.skipped] == ["late"]


def test_controls_end_if_no_value_has_a_plausible_bit():
    """A control run ends, instead of searching for ever, if no value has a plausible bit."""
    session = recorded(Runner, shot())
    session.control = True
    session.recordings[TEST] = record(TEST, [(exchange(reply("GET a", b"?")), 0.1)] * 3)
    assert session.targets()[0].values
    session.run(5)
    assert session.repetitions == []


class Scripted(Runner):
    """A test that fails with a flip whenever `fails` says so next,
    and in whose process nothing else is seen.
    """

    fails = iter(())

    def call(self, limit_s, cut):
        is_flipped = getattr(self.links, "armed", None) is not None
        return Failure(what="AssertionError") if is_flipped and next(self.fails, False) else None

    def watch(self, damage, *, ignores_flip, traces_calls):
        """There are no checksums."""

    def seen(self):
        return CallTrace()


def sending(*messages):
    """A session of a scripted test with these messages."""
    links = Links()
    links.exchange = lambda _: exchange(*messages)
    session = CheckSession(links, Scripted(links, None))
    session.record([TEST])
    return session


def test_one_flaky_failure_does_not_hide_later_findings():
    """A failure that happened only once says nothing about the next flip in the same value."""
    session = sending(reply("GET order:7"))
    session.driver.inside, session.runner.fails = session.runner, iter([True, False, *[True] * 3])
    assert [session.repeat(shot(bit=bit)).confirmed for bit in (1, 3)] == [False, True]


def test_the_same_flip_does_not_count_twice():
    """A second round, as after the values of a baseline, leaves out the flips of the first."""
    session = sending(reply("GET a", b"5"))
    for _ in range(2):
        session.run(10, is_settled=lambda _: False)
    assert len(session.repetitions) == 3, "the digits 1, 4 and 7"


def test_a_flip_that_misses_its_value_does_not_settle_it():
    """If a value has moved in the message,
    a flip that passes next to it says nothing about the value.
    """
    session = sending(reply("GET a", b'{"price": 19.99}'))
    moved = iter([exchange(reply("GET a", b'{         "price": 19.99}'))])
    session.links.exchange = lambda _: next(moved, session.recordings[TEST].captures[-1])
    session.run(10)
    assert [one.planned.value for one in session.repetitions] == ["", "price"]


def test_an_encrypted_record_that_nobody_reads_lets_no_damage_through():
    """A flip in the last record of a TLS connection has no effect, and the other records decide."""
    flip = msgspec.structs.replace(shot(), wire="tls", message="application_data")
    session = sending()
    unread = session.repeat(flip)
    session.runner.fails = iter([True, True])
    assert [one.verdict for one in coverage_of([unread, session.repeat(flip)]).values] == [
        Protection.PROTECTED
    ]


def test_an_empty_state_does_not_make_a_flip_harmless():
    """If `--state` names the wrong database, the flips of a restore are not taken for harmless."""
    for state, is_harmless in (({"order:7": "19.99"}, True), ({}, False)):
        session = recorded(Scripted, shot(), state)
        session.runner.is_impartial = True
        assert session.repeat(shot()).evidence.is_harmless is is_harmless
