"""With every defence on, no valid message is refused,
regardless of a member's uptime and clocks.
"""

import time
from collections import Counter
from random import Random

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from straybit_nodes import machine
from straybit_nodes.defences import DEFENCES
from straybit_nodes.gossip import effects as fx
from straybit_nodes.gossip.bounds import Bounds
from straybit_nodes.gossip.codec import Bad, Framer, encode
from straybit_nodes.gossip.core import Core, Origin
from straybit_nodes.gossip.effects import Keep
from straybit_nodes.gossip.persistence import Kept
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.gossip.seal import key_of
from straybit_nodes.topology import GENERATION

ALL = [d.name for d in DEFENCES.values() if d.of == "gossip"]
RULES = Rules()
YEAR_S = 365.25 * 86_400
YEAR_BEATS = int(YEAR_S / RULES.heartbeat_interval_s)
NAMES = ("gossip-1", "gossip-2", "gossip-3")

NEW = Keep()


def member(name, *, now=0.0, age_s=0.0, kept=NEW):
    origin = Origin(
        name=name,
        address=int(name[-1]),
        generation=GENERATION,
        age_s=age_s,
        kept=kept,
        key=key_of(0),
    )
    others = {other: int(other[-1]) for other in NAMES if other != name}
    core = Core(origin, others, RULES, ALL, Random(name), now=now)
    core.resume(now, ticks=False)
    core.out.drain()
    return core


def say(core, version):
    """Set a member's own version, as if it had sent that many heartbeats."""
    core._adopt_own(
        core._checks.seal(msgspec.structs.replace(core.view.entries[core.name], version=version))
    )
    core.out.drain()


class Talk:
    """Runs exchanges over real frames; each member has its own clock."""

    def __init__(self):
        self.refused = []

    def exchange(self, caller, callee, at, there):
        """One exchange at the caller's time `at` and the callee's `there`."""
        caller.jobs.round(at, callee.name)
        (dial,) = [effect for effect in caller.out.drain() if isinstance(effect, fx.Connect)]
        far = callee.accepted(there)
        caller.connected(dial.id, at)
        for _ in range(4):
            self._carry(caller, callee, far, there)
            self._carry(callee, caller, dial.id, at)
        assert caller.jobs.exchanges["failed"] == 0

    def _carry(self, sender, receiver, conn, now):
        for effect in sender.out.drain():
            if isinstance(effect, fx.Send):
                (frame,) = Framer(checked=True).feed(
                    encode(effect.message, sender.name, sealed=True)
                )
                assert not isinstance(frame, Bad)
                receiver.received(conn, frame.sender, frame.message, now, frame.crc)


def detections(*cores):
    return sum((core.out.detections for core in cores), Counter())


def test_after_a_year_of_uptime():
    """After a year of heartbeats,
    two members that started together and one that restarts agree on everything.
    """
    one, two = member("gossip-1"), member("gossip-2")
    for core in (one, two):
        core.own.heartbeats = YEAR_BEATS - 1
        core._adopt_own(
            core._checks.seal(
                msgspec.structs.replace(core.view.entries[core.name], version=YEAR_BEATS - 1)
            )
        )
        core.heartbeat()
        core.out.drain()
    talk = Talk()
    talk.exchange(one, two, YEAR_S, YEAR_S)
    three = member("gossip-3", now=YEAR_S, age_s=YEAR_S, kept=Keep(GENERATION, 0, YEAR_BEATS))
    talk.exchange(three, one, YEAR_S, YEAR_S)
    talk.exchange(two, three, YEAR_S, YEAR_S)
    assert detections(one, two, three) == Counter()
    assert {core.view.entries["gossip-1"].version for core in (one, two, three)} == {YEAR_BEATS}


@pytest.mark.slow
@settings(max_examples=100, deadline=None)
@given(st.integers(0, 1 << 32))
def test_whatever_the_clocks_do(seed):
    """Nothing is refused when old members restart with clocks that are wrong by years,
    leave and return.
    """
    rng = Random(seed)
    age = dict.fromkeys(NAMES, rng.uniform(0, 3) * YEAR_S)
    clock = dict.fromkeys(NAMES, 0.0)
    beats = {
        name: int(age[name] / RULES.heartbeat_interval_s * rng.uniform(0.9, 1)) for name in NAMES
    }
    cores = {
        name: member(name, age_s=age[name], kept=Keep(GENERATION, 0, beats[name])) for name in NAMES
    }
    for core in cores.values():
        core._adopt_own(
            core._checks.seal(
                msgspec.structs.replace(core.view.entries[core.name], version=core.own.heartbeats)
            )
        )
        core.out.drain()
    talk = Talk()
    for _ in range(12):
        elapsed = rng.choice([0.1, 3600.0, 0.5 * YEAR_S])
        name = rng.choice(NAMES)
        for each in NAMES:
            clock[each] += elapsed
            age[each] += elapsed
            beaten = int(elapsed / RULES.heartbeat_interval_s * rng.uniform(0.9, 1))
            cores[each].own.heartbeats += beaten
            say(cores[each], cores[each].view.entries[each].version + beaten)
        core = cores[name]
        if (
            rng.random() < 0.4
        ):  # restart, with a wall clock that is wrong by years in either direction
            if rng.random() < 0.3:
                core.leave()
            wall = max(age[name] + rng.choice([-3, -0.1, 0.0, 0.1, 3]) * YEAR_S, 0.0)
            clock[name] = rng.uniform(0, 1e6)
            cores[name] = member(
                name,
                now=clock[name],
                age_s=wall,
                kept=Keep(core.view.entries[name].generation, core.own.left, core.own.heartbeats),
            )
        for other in NAMES:
            if other != name:
                talk.exchange(cores[name], cores[other], clock[name], clock[other])
                talk.exchange(cores[other], cores[name], clock[other], clock[name])
    assert detections(*cores.values()) == Counter()


def test_a_member_with_a_new_disk_in_an_old_cluster():
    """A member that starts with an empty disk after a year adopts the cluster's age
    from the others at once.
    """
    one, two = (
        member(name, age_s=YEAR_S, kept=Keep(GENERATION, 0, YEAR_BEATS)) for name in NAMES[:2]
    )
    for core in (one, two):
        say(core, YEAR_BEATS)
    talk = Talk()
    talk.exchange(one, two, 0.0, 0.0)
    three = member("gossip-3")
    talk.exchange(three, one, 0.0, 0.0)
    assert detections(one, two, three) == Counter()
    assert three.view.entries["gossip-2"].version == YEAR_BEATS


@pytest.mark.parametrize("jump_s", [-10 * YEAR_S, -3600.0, 3600.0, 10 * YEAR_S])
def test_a_wall_clock_that_jumps_over_a_restart(tmp_path, monkeypatch, jump_s):
    """Heartbeats are stored as well,
    so a clock that is set back cannot make a member seem too young for them.
    """
    before = Kept(tmp_path)
    before.keep(Keep(GENERATION, 0, YEAR_BEATS))
    before.close()
    wall_ns = time.time_ns() + int(jump_s * 1e9)
    monkeypatch.setattr(machine, "time_ns", lambda: wall_ns)
    kept = Kept(tmp_path)
    again = member("gossip-1", age_s=kept.age_s, kept=kept.last)
    assert kept.age_s >= 0
    kept.close()
    other = member("gossip-2", age_s=YEAR_S, kept=Keep(GENERATION, 0, YEAR_BEATS))
    say(other, YEAR_BEATS)
    Talk().exchange(again, other, 0.0, 0.0)
    assert detections(again, other) == Counter()
    assert kept.last.generation == GENERATION


def test_the_check_finds_a_bound_that_is_too_tight(monkeypatch):
    """A planted fault: a bound that ignores uptime refuses correct members,
    and the one-year test detects it.
    """
    sift = Bounds.sift
    monkeypatch.setattr(Bounds, "sift", lambda self, values, _now: sift(self, values, 0.0))
    with pytest.raises(AssertionError):
        test_after_a_year_of_uptime()
