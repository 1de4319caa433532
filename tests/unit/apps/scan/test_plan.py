"""Draws: the seed decides, every value is flipped, and it stays plausible."""

from collections import Counter
from itertools import islice

from check_samples import reply

from straybit.apps.scan.planner import draw
from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.messages import Capture
from straybit.engine.capture.recording import record

DATA = b'{"price": 19.99, "item": "apples", "n": 1}'


def targets(*sents):
    """What a test that sends these messages offers."""
    return record("test", [(Capture(sents), 0.1)] * 3).targets


ORDERS = targets(reply("GET order:1", DATA), reply("GET name", b"ann"))


def test_the_same_seed_gives_the_same_flips():
    """The same seed gives the same flips, and another seed gives different ones."""
    first, again, other = (list(islice(draw(ORDERS, seed), 20)) for seed in (1, 1, 2))
    assert first == again != other


def test_each_value_is_flipped_once_before_any_is_flipped_again():
    """Every value is flipped once before any is repeated, so a short run covers all of them."""
    assert {shot.value for shot in islice(draw(ORDERS, 3), 4)} == {"price", "item", "n", "value"}


def test_a_settled_value_is_left_alone():
    """A settled value is not flipped again, since more flips would add nothing."""
    drawn = draw(ORDERS, 3, is_settled=lambda key: key[-1] != "n")
    assert Counter(shot.value for shot in drawn) == {"n": 4}, "the digits 0, 3, 5 and 9"


def test_what_differs_between_runs_is_no_value():
    """A value that differs between runs is not flipped, since it has no known correct value."""
    runs = [(Capture((reply("GET now", b'{"at": %d, "n": 17}' % at),)), 0.1) for at in (11, 12, 13)]
    (target,) = record("test", runs).targets
    assert [value.name for value in target.values] == ["n"]


def test_a_checksum_is_no_value():
    """A checksum is not treated as a value, in any encoding."""
    data = b'3f6d2e11 {"price": 19.99, "crc": 1064119825, "sum": "ES5tPw=="}'
    runs = [(Capture((reply("GET order:1", data),)), 0.1)] * 3
    (target,) = record("test", runs, [bytes.fromhex("3f6d2e11")]).targets
    assert [value.name for value in target.values] == ["price"]


def test_nothing_to_flip_gives_no_draws():
    """Drawing ends at once, instead of hanging, if there is nothing to flip."""
    assert list(draw([], 0)) == []
    assert list(draw([Candidate(test="t", kind="GET a", ordinal=0, sent=reply("GET a"))], 0)) == []
