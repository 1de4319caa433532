"""Digests and deltas: what two members still have to tell each other,
and what happens when a mark is wrong.
"""

from random import Random

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from straybit_nodes.gossip import messages as m
from straybit_nodes.gossip.codec import encode
from straybit_nodes.gossip.sync import Sync
from straybit_nodes.gossip.view import EntryTable
from straybit_nodes.topology import GENERATION


def entry(owner="a", *, address=1, status=m.UP, load=0, version=1):
    return m.GossipEntry(owner, address, status, load, GENERATION, version)


class Member:
    """A view with its marks: a member that only exchanges."""

    def __init__(self, name, *entries, memory=1):
        self.name = name
        self.view = EntryTable(memory)
        self.sync = Sync(name, self.view)
        self.put(entry(name), *entries)

    def put(self, *entries):
        for each in entries:
            if self.view.better(each):
                self.view.put(each)

    def forget(self):
        self.view.clear()
        self.sync = Sync(self.name, self.view)
        self.put(entry(self.name))

    def restarted(self):
        return Member(self.name, memory=(self.view.mark >> 40) + 7)


def exchange(caller, callee, *, lose_last=False, tamper=lambda message: message):
    """Run one exchange and return the messages that were sent."""
    digest = tamper(caller.sync.open(callee.name))
    answer = callee.sync.answer(caller.name, digest)
    down = tamper(answer)
    quiet = caller.view.mark == digest.upto
    caller.put(*down.entries)
    up = tamper(caller.sync.reply(callee.name, digest.upto, down, quiet=quiet, whole=True))
    if not lose_last:
        callee.put(*up.entries)
        callee.sync.end(caller.name, answer.upto, up, whole=True)
    return digest, down, up


def size(messages):
    return sum(len(encode(message, "gossip-1", sealed=True)) for message in messages)


@pytest.mark.parametrize(
    ("caller", "sent", "wanted"),
    [
        ((), ["a", "me"], []),
        ((entry("a", version=1),), ["me"], []),
        ((entry("a", version=0),), ["a", "me"], []),
        ((entry("a", version=2),), ["me"], ["a"]),
        ((entry("a", version=1, address=9),), ["a", "me"], ["a"]),
        ((entry("b"),), ["a", "me"], ["b"]),
        ((entry("a"), entry("me")), ["me"], []),
        ((entry("a"), entry("me", version=5)), ["me"], ["me"]),
    ],
)
def test_an_exchange_sends_what_is_lacking_and_wants_what_is_newer(caller, sent, wanted):
    """Given only a digest, newer or missing entries are sent, older ones requested,
    and ties with unequal hash both.
    """
    callee = Member("me", entry("a"))
    state = callee.sync.answer("x", m.Digest(tuple(each.row for each in caller)))
    assert sorted(each.owner for each in state.entries) == sent
    assert list(state.wanted) == wanted
    assert not state.everything


@pytest.mark.parametrize("changed", [0, 1, 5])
def test_an_exchange_grows_with_what_changed_and_not_with_what_is_known(changed):
    """After a first exchange, the same number of changes costs the same bytes
    in views of 10 and of 1,000 entries.
    """
    sizes = set()
    for known in (10, 1000):
        one, two = Member("one", *(entry(f"m{n}") for n in range(known))), Member("two")
        first = size(exchange(one, two))
        exchange(two, one)
        exchange(one, two)
        one.put(*(entry(f"m{n}", version=2) for n in range(changed)))
        sizes.add(size(exchange(one, two)))
        assert one.view.summary == two.view.summary
        assert first > 80 * known
    assert len(sizes) == 1
    assert sizes.pop() < 400 + 110 * changed


def test_what_was_told_is_not_told_again():
    """Once two members agree, the next digest has no rows, in either direction."""
    one, two = Member("one", entry("a"), entry("b")), Member("two", entry("c"))
    for _ in range(2):
        exchange(one, two)
        exchange(two, one)
    assert one.sync.open("two").rows == two.sync.open("one").rows == ()


def test_who_lost_the_end_of_a_talk_is_told_everything():
    """If the last message is lost,
    the callee reports the gap and gets the entries in the next exchange.
    """
    one, two = Member("one", entry("a")), Member("two")
    exchange(one, two, lose_last=True)
    assert "a" not in two.view.entries
    _, down, _ = exchange(one, two)
    assert down.everything
    assert "a" in two.view.entries


@pytest.mark.parametrize("first", ["one", "two"])
def test_a_member_with_a_new_memory_is_told_everything(first):
    """After a restart or a clear, old marks are recognised as invalid and nothing is missed,
    whoever calls first.
    """
    one, two = Member("one", entry("a"), entry("b")), Member("two", entry("c"))
    exchange(one, two)
    exchange(two, one)
    two = two.restarted()
    exchange(one, two) if first == "one" else exchange(two, one)
    assert two.view.entries.keys() == {"one", "two", "a", "b", "c"}
    two.forget()
    exchange(one, two) if first == "one" else exchange(two, one)
    assert two.view.entries.keys() == {"one", "two", "a", "b", "c"}


def test_an_entry_that_was_refused_comes_again():
    """A member that refused part of a message requests everything the next time,
    even if nothing has changed.
    """
    one, two = Member("one", entry("a")), Member("two")
    digest = one.sync.open("two")
    down = two.sync.answer("one", digest)
    up = one.sync.reply("two", digest.upto, down, quiet=True, whole=True)
    two.sync.end("one", down.upto, up, whole=False)
    exchange(one, two)
    assert "a" in two.view.entries


@pytest.mark.parametrize("field", ["since", "upto", "heard", "summary"])
@pytest.mark.parametrize("bit", [0, 3, 20, 41, 63])
def test_a_flipped_mark_costs_an_exchange_and_no_entry(field, bit):
    """If any bit of a mark flips in transit without a check,
    both members know everything two exchanges later.
    """
    one, two = Member("one", entry("a")), Member("two", entry("b"))
    exchange(one, two)
    exchange(two, one)
    one.put(entry("a", version=2))
    two.put(entry("b", version=2))

    def flip(message):
        if not hasattr(message, field) or getattr(message, field) == 0:
            return message
        return msgspec.structs.replace(message, **{field: getattr(message, field) ^ 1 << bit})

    exchange(one, two, tamper=flip)
    for _ in range(2):
        exchange(one, two)
        exchange(two, one)
    assert one.view.entries == two.view.entries


@settings(max_examples=150, deadline=None)
@given(st.integers(0, 1 << 32))
def test_whatever_happens_in_between_all_end_level(seed):
    """Four members agree a few exchanges after any sequence of updates,
    ties, lost last messages and restarts.
    """
    rng = Random(seed)
    members = [Member(name, memory=number) for number, name in enumerate("abcd", 1)]
    for _ in range(rng.randrange(30)):
        one, two = rng.sample(members, 2)
        match rng.randrange(6):
            case 0 | 1:
                exchange(one, two, lose_last=rng.random() < 0.2)
            case 2 | 3:
                owner, version = rng.choice("abcdefg"), rng.randrange(5)
                one.put(
                    entry(owner, version=version, address=rng.randrange(3), status=rng.randrange(3))
                )
            case 4:
                members[members.index(one)] = one.restarted()
            case 5:
                one.forget()
    for _ in range(3):
        for one in members:
            for two in members:
                if one is not two:
                    exchange(one, two)
    assert len({frozenset(member.view.entries.items()) for member in members}) == 1
    assert len({member.view.summary for member in members}) == 1


def test_marks_are_bounded():
    """Marks are kept for no more peers than a view can hold."""
    one = Member("one")
    for number in range(EntryTable.LIMIT - 3):
        one.sync.end(f"earlier-{number}", one.view.mark, m.StateMessage((), upto=1), whole=True)
    for number in range(5):
        exchange(Member(f"x{number}"), one)
    assert sum(bool(one.sync.open(f"x{number}").since) for number in range(5)) == 3
