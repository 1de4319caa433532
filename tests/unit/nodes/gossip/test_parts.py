"""The parts of a gossip member: merge rule, view, places, timers, bounds, alarm, damping."""

from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from straybit_nodes.gossip.bounds import ALLOWANCE_S, Bounds
from straybit_nodes.gossip.effects import Timers
from straybit_nodes.gossip.failures import PERIOD_S, WINDOW, Damping, FailureAlarm
from straybit_nodes.gossip.messages import LEFT, DigestRow, GossipEntry
from straybit_nodes.gossip.own import Origin, OwnEntry
from straybit_nodes.gossip.places import Job, Places, Work
from straybit_nodes.gossip.view import EntryTable, wins
from straybit_nodes.topology import GENERATION

ORDER = ("generation", "version", "address", "status", "load")
"""The fields of an entry, most significant first."""
ENTRIES = st.builds(
    GossipEntry,
    st.just("gossip-1"),
    *(st.integers(0, 2) for _ in range(5)),
)


def entry(owner="gossip-1", *, address=1, status=1, load=0, generation=GENERATION, version=1):
    return GossipEntry(owner, address, status, load, generation, version)


# Merge


@pytest.mark.parametrize("field", ORDER)
def test_the_first_difference_decides_and_the_larger_wins(field):
    """A larger value in one field wins, regardless of the less significant fields."""
    later = dict.fromkeys(ORDER[ORDER.index(field) + 1 :], 9)
    new = entry(**{field: getattr(entry(), field) + 1, **dict.fromkeys(later, 0)})
    old = entry(**{name: value for name, value in later.items() if name not in {"generation"}})
    assert wins(new, old)
    assert not wins(old, new)


@given(ENTRIES, ENTRIES)
def test_the_rules_are_an_order(one, two):
    """For any two entries exactly one wins, or they are the same."""
    assert wins(one, two) + wins(two, one) == (one != two)


@pytest.mark.parametrize(("kept", "generation"), [(0, 100), (107, 107), (3, 100)])
def test_what_an_owner_says_at_first(kept, generation):
    """A member starts with its configured generation,
    or with the one from before a restart if that is larger.
    """
    own = OwnEntry(Origin(name="gossip-1", address=1, generation=100), lambda entry: entry)
    assert own.first(kept) == entry(generation=generation, version=0)


@pytest.mark.parametrize(("held", "said"), [(9, 10), ((1 << 64) - 1, (1 << 64) - 1)])
def test_every_word_of_an_owner_raises_its_version(held, said):
    """A new entry keeps the stored generation, and a version at the maximum stays there."""
    own = OwnEntry(Origin(name="gossip-1", address=1, generation=100), lambda entry: entry)
    assert own.next(entry(generation=103, version=held), address=7, status=3, load=2) == entry(
        generation=103, version=said, address=7, status=3, load=2
    )


@given(st.lists(ENTRIES, min_size=1, max_size=4))
def test_every_order_of_arrival_ends_the_same(entries):
    """Entries can arrive in any order; all members end with the same one."""
    ends = set()
    for order in permutations(entries):
        view = EntryTable()
        for each in order:
            if view.better(each):
                view.put(each)
        ends.add((view.rows(), view.summary))
    assert len(ends) == 1


# View


def test_a_view_says_what_changed_since():
    """`since` returns the latest change first,
    nothing for the current mark, None for a foreign or future mark.
    """
    view = EntryTable(3)
    marks = []
    for each in (entry("a"), entry("b"), entry("a", version=2)):
        view.put(each)
        marks.append(view.mark)
    assert [each.owner for each in view.since(marks[0])] == ["a", "b"]
    assert view.since(marks[2]) == []
    assert [view.since(mark) for mark in (0, marks[2] + 1, EntryTable(4).mark)] == [None] * 3
    view.clear()
    assert view.since(marks[0]) is None
    assert EntryTable(1).mark == view.mark
    assert view.summary == EntryTable().summary == 0


def test_the_tombstone_of_a_stranger_is_not_taken():
    """A tombstone is ignored for an unknown member.

    For a known one it is stored and left out of the summary.
    """
    view = EntryTable()
    assert not view.better(entry("a", status=LEFT))
    view.put(entry("a"))
    assert view.better(entry("a", status=LEFT, version=2))
    view.put(entry("a", status=LEFT, version=2))
    assert view.summary == 0
    view.drop("a")
    assert view.entries == {}


def test_a_view_is_bounded():
    """Beyond the limit, entries of new owners are ignored;
    those of known owners are still accepted.
    """
    view = EntryTable()
    for number in range(EntryTable.LIMIT):
        view.entries[str(number)] = entry(str(number))
    assert not view.better(entry("one more"))
    assert view.better(entry("7", version=2))


# Places


def job(number, work=Work.GOSSIP):
    return Job(number, work, "gossip-2")


def test_slots_then_queue_then_no():
    """Slots fill first, then the queue, then jobs are refused.

    The job that has waited longest starts next.
    """
    places = Places(2, 2)
    jobs = [job(number) for number in range(5)]
    assert [places.enter(each, 0.0) for each in jobs] == [True, True, True, True, False]
    assert (list(places.busy), list(places.waiting)) == ([0, 1], [2, 3])
    assert places.leave(jobs[1], 1.0) is jobs[2]
    assert places.leave(jobs[3], 1.0) is None
    assert places.leave(jobs[0], 2.0) is None
    assert (list(places.busy), list(places.waiting)) == ([2], [])
    assert places.leave(jobs[0], 3.0) is None


def test_an_operators_job_does_not_wait():
    """A commanded job starts at once in an extra slot, which is not passed on when the job ends."""
    places = Places(1, 1)
    one, two, commanded = job(1), job(2), Job(3, Work.GOSSIP, "gossip-2", done=1)
    assert all(places.enter(each, 0.0) for each in (one, two, commanded))
    assert (list(places.busy), list(places.waiting)) == ([1, 3], [2])
    assert places.leave(commanded, 1.0) is None
    assert places.leave(one, 1.0) is two


def test_without_a_bound_nobody_waits():
    """If `slots` is None, every job gets a slot."""
    places = Places(None, 0)
    assert all(places.enter(job(number), 0.0) for number in range(1000))
    assert len(places.busy) == 1000


def test_slot_time_is_counted_by_work():
    """Slot time is counted by kind of work,
    including work in progress and excluding time in the queue.
    """
    places = Places(1, 1)
    tell, request = job(1, Work.TELL), job(2, Work.REQUEST)
    places.enter(tell, 0.0)
    places.enter(request, 0.0)
    places.leave(tell, 2.0)
    assert places.spent(5.0) == {Work.GOSSIP: 0, Work.TELL: 2, Work.VERIFY: 0, Work.REQUEST: 3}
    assert places.clear(6.0) == [request]
    assert places.spent(9.0)[Work.REQUEST] == 4


# Timers


def test_timers_fire_in_order_and_only_what_matters():
    """Timers fire by time, then in the order they were added;
    outdated ones neither fire nor wake the core.
    """
    dead, fired = set(), []
    timers = Timers()
    for at, number in ((3.0, 3), (1.0, 1), (2.0, 2), (2.0, 20)):
        timers.add(
            at, lambda now, n=number: fired.append((n, now)), needed=lambda n=number: n not in dead
        )
    dead.add(1)
    assert timers.next == 2.0
    timers.run(1.9)
    assert fired == []
    timers.run(2.0)
    assert fired == [(2, 2.0), (20, 2.0)]
    timers.clear()
    assert timers.next is None


# Bounds

YEAR_S = 365.25 * 86_400


@pytest.mark.parametrize(
    ("age_s", "value", "possible"),
    [
        (0, entry(version=0), True),
        (0, entry(version=172_800), True),
        (0, entry(version=172_801), False),
        (0, entry(version=1 << 62), False),
        (0, entry(version=1 << 18), False),
        (0, entry(generation=GENERATION + int(ALLOWANCE_S), version=0), True),
        (0, entry(generation=GENERATION + int(ALLOWANCE_S) + 1, version=0), False),
        (0, entry(generation=GENERATION ^ 1 << 40, version=0), False),
        (0, entry(generation=GENERATION - int(YEAR_S), version=int(2 * YEAR_S)), True),
        (0, entry(generation=0, version=0), True),
        (YEAR_S, entry(version=int(2 * YEAR_S)), True),
        (YEAR_S, entry(generation=GENERATION + int(YEAR_S), version=100), True),
        (20 * YEAR_S, entry(generation=GENERATION + int(20 * YEAR_S), version=100), True),
    ],
)
def test_bounds_at_their_limits(age_s, value, possible):
    """A generation up to a day ahead and the heartbeats that fit are possible; one more is not."""
    bounds = Bounds(GENERATION, age_s, 100.0, 0.5)
    assert (not list(bounds.sift([value], 100.0))) == possible
    assert (not list(bounds.sift([value.row], 100.0))) == possible


@given(
    uptime_s=st.floats(0, 10 * YEAR_S),
    age_s=st.floats(0, 10 * YEAR_S),
    born_s=st.floats(0, 10 * YEAR_S),
    apart_s=st.floats(-ALLOWANCE_S / 2, ALLOWANCE_S / 2),
    interval_s=st.sampled_from([0.1, 0.5, 2.0]),
)
def test_no_honest_entry_is_ever_refused(uptime_s, age_s, born_s, apart_s, interval_s):
    """Correct values pass after years of uptime, after any partition,
    and with first starts half a day apart.

    A correct owner first started at the time of its generation, give or take `apart_s`,
    and has sent at most one heartbeat per interval since then,
    however few of them this member has seen.
    """
    mine = GENERATION
    bounds = Bounds(mine, age_s, 50.0, interval_s)
    now = 50.0 + uptime_s
    calendar_s = age_s + uptime_s
    born_s = min(born_s, calendar_s)
    honest = GossipEntry(
        "x", 1, 1, 0, mine + int(born_s), int((calendar_s - born_s + abs(apart_s)) / interval_s)
    )
    assert not list(bounds.sift([honest], now))


@pytest.mark.parametrize("age_s", [-5 * YEAR_S, 0.0, 5 * YEAR_S])
def test_a_clock_that_jumped_refuses_nobody(age_s):
    """A wall clock that is set back counts as zero elapsed time.

    One that is set forward only loosens the bound.
    """
    bounds = Bounds(GENERATION, age_s, 1000.0, 0.5)
    assert not list(bounds.sift([entry(version=2 * 3600)], 1000.0 + 3600))


def refused(bounds, *values):
    return [value.owner for value, _ in bounds.sift(values, 100.0)]


def test_a_majority_is_believed_about_the_calendar_and_nobody_alone():
    """A member with a new disk after a year refuses one or two old entries,
    but accepts three out of five.
    """
    bounds = Bounds(GENERATION, 0.0, 100.0, 0.5, members=5)
    old = [
        entry(name, version=int(2 * YEAR_S * share))
        for name, share in (("a", 0.9), ("b", 0.95), ("c", 1.0))
    ]
    flipped = entry("d", version=1 << 62)
    assert refused(bounds, old[0], old[1]) == ["a", "b"]
    assert refused(bounds, *old, flipped) == ["d"]
    assert refused(bounds, *old) == []
    assert refused(bounds, flipped) == ["d"]


def test_a_claim_that_was_refused_is_taken_back():
    """Successive flips in different owners' entries are no majority
    if each owner sent a valid one in between.
    """
    bounds = Bounds(GENERATION, 0.0, 100.0, 0.5, members=3)
    for name in ("a", "b", "c", "a"):
        assert refused(bounds, entry(name, version=1 << 40)) == [name]
        assert refused(bounds, entry(name)) == []


# Alarm


def feed(alarm, outcomes, peer="gossip-2"):
    return [found for ok in outcomes if (found := alarm.record(peer, ok=ok)) is not None]


def test_the_alarm_fires_at_a_fifth_of_the_window_and_once_per_episode():
    """The fourth failure in twenty raises the alarm;
    further ones are the same episode, until a quiet period.
    """
    alarm = FailureAlarm()
    assert feed(alarm, [True] * WINDOW + [False] * 3) == []
    (found,) = feed(alarm, [False] * 5)
    assert (found["culprit"], found["failed"], found["window"]) == ("gossip-2", 4, WINDOW)
    assert feed(alarm, [True, False] * 10) == []
    assert feed(alarm, [True] * WINDOW) == []
    assert len(feed(alarm, [False] * 4)) == 1


def test_the_alarm_names_who_fails_most():
    """Among several failing peers the one with most failures is the culprit."""
    alarm = FailureAlarm()
    for peer in ("a", "b"):
        feed(alarm, [True] * 10, peer)
    found = [*feed(alarm, [False], "a"), *feed(alarm, [False] * 3, "b")]
    assert [each["culprit"] for each in found] == ["b"]


def test_a_peer_that_never_was_reached_is_not_counted():
    """Members that start one after another raise no alarm."""
    assert feed(FailureAlarm(), [False] * 100) == []


# Damping


def test_talk_about_one_failed_member_rests_between():
    """Damping allows one action per kind, member and period.

    Other kinds and members are not affected.
    """
    damping = Damping(on=True)
    assert damping.may("tell", "a", 10.0)
    assert not damping.may("tell", "a", 10.0 + 0.99 * PERIOD_S)
    assert damping.may("tell", "b", 10.0)
    assert damping.may("verify", "a", 10.0)
    assert damping.may("tell", "a", 10.0 + PERIOD_S)


def test_a_row_says_whether_any_field_differs():
    """The hash in a digest row differs as soon as any field does."""
    base = entry()
    others = [entry(**{name: getattr(base, name) + 1}) for name in ORDER] + [entry("gossip-2")]
    assert isinstance(base.row, DigestRow)
    assert len({each.row.hash for each in [base, *others]}) == 1 + len(others)
