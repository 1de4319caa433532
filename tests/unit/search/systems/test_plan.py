"""Which bits a system's check flips, and what it concludes."""

import pytest

from straybit.engine.capture.messages import CapturedMessage
from straybit.journal.records import Error, Trial, TrialKind
from straybit.outcome import Outcome
from straybit.search.systems.findings import conclude, describe_fields, tabulate_fields
from straybit.search.systems.plan import name_field, plan_flips, select_fields, with_controls
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction, Field, FieldClass

FIELDS = (
    Field("length", 0, 4, FieldClass.LENGTH, number=True),
    Field("all", 4, 8),
    Field("term", 4, 4, number=True),
    Field("port", 8, 2, FieldClass.ADDRESS, number=True),
    Field("spare", 10, 2),
)


def plan(value=1, **options):
    data = bytes([value] * 10 + [0, 0])
    same = {
        "link": "a:b",
        "wire": "",
        "direction": Direction.UP,
        "connection": 0,
        "data": data,
        "fields": FIELDS,
    }
    seen = [CapturedMessage(kind=kind, identity=kind, **same) for kind in ("ping", "meet")]
    return plan_flips(
        ["a:b/up/ping", "a:b/up/fail"],
        seen,
        **{"bits": 2, "seed": 0, "is_isolated": True, **options},
    )


def test_every_field_is_flipped_and_what_is_left_out_is_named():
    assert [flip.aim.field for flip in plan().flips] == [
        "length",
        "length",
        "term",
        "term",
        "port",
        "port",
        "spare",
    ]
    assert (plan().missing, plan().others, plan().addresses) == (("fail",), ("meet",), ())


def test_addresses_are_flipped_only_where_they_reach_nobody():
    found = plan(is_isolated=False)
    assert ({flip.aim.field for flip in found.flips}, found.addresses) == (
        {"length", "term", "spare"},
        ("port",),
    )


def test_the_seed_chooses_the_bits_and_the_values_do_not():
    assert plan(value=7) == plan() != plan(seed=1)


def test_no_length_asks_for_much_memory():
    assert {flip.aim.bits[0] for flip in plan(bits=64).flips if flip.aim.field == "length"} == {
        *range(12)
    }


AIMS = ("entries=put/0/put.value", "entries=delete/0/count", "copy_data=COMMIT/0/end_lsn")
FLIPS = [Flip.parse(f"2/a:b/down/{aim}/1") for aim in AIMS]


@pytest.mark.parametrize(
    ("pattern", "selected"),
    [
        ("put.value", [0]),
        ("entries put/put.value", [0]),
        ("entries/put.value", [0]),
        ("entries/*", [0, 1]),
        ("COMMIT/*", [2]),
        ("copy_data COMMIT/end_lsn", [2]),
    ],
)
def test_a_field_is_selected_by_any_name_of_its_message(pattern, selected):
    """Findings print the kind and the identity of a message, and the docs name either."""
    assert select_fields(FLIPS, [pattern]) == [FLIPS[index] for index in selected]


def test_a_pattern_that_matches_nothing_is_refused():
    """The error lists the messages and the fields."""
    with pytest.raises(ValueError, match=r"'BEGIN/\*'.*copy_data COMMIT.*put\.value"):
        select_fields(FLIPS, ["count", "BEGIN/*"])


def test_each_message_has_a_control_before_its_first_flip():
    """A check that ends early has then spent its time on flips, and has their controls."""
    planned = with_controls([FLIPS[0], FLIPS[0], FLIPS[2]])
    assert [flip.control for flip in planned] == [True, False, False, True, False]
    assert name_field(planned[3]) == "copy_data COMMIT/end_lsn"


def trial(field, outcome, **more):
    return Trial(
        id=field + outcome, outcome=Outcome(outcome), flips=(f"1/a:b/up/ping/0/{field}/0",), **more
    )


def test_a_field_is_as_bad_as_its_worst_flip_and_an_invalid_one_clears_nothing():
    trials = [trial(*pair.split()) for pair in ("a MASKED", "b INVALID", "c MASKED", "c INVALID")]
    lines = [
        *describe_fields(
            "it 1", tabulate_fields([*trials, trial("b", "NOTICED", why="wrong", replay="again")])
        )
    ]
    assert [line.strip() for line in lines if line] == [
        "it 1: one flipped bit did harm in 1 of 2 fields.",
        *("detected too late: ping/b (1 of 2 flips)", "wrong", "again"),
        *("harmless: 1 field (no effect was seen)", "no verdict: 1 field (not counted)"),
    ]


@pytest.mark.parametrize("outcome", Outcome)
def test_a_control_with_any_effect_leaves_no_verdict(outcome):
    first = next(conclude([trial("a", outcome, kind=TrialKind.CONTROL)]))
    assert isinstance(first, Error) == (outcome is not Outcome.MASKED)
