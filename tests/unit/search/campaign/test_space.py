"""The space of a message: its bits, those that a sample draws,
and the positions of the controls.
"""

import pytest
from campaign_samples import AIMED, MESSAGE, PLAN, SETUP, field, replace
from hypothesis import given
from hypothesis import strategies as st

from straybit.chaos.faults.flips import check_flip
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.space import Margin, allocate, census, describe_message, sample
from straybit.search.campaign.spec import MessageSelector, Setup, trial_id_prefix
from straybit.stats import sample_size
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction, Field, FieldClass, Message
from straybit_nodes.topology import Topology


def faults(plan):
    return [flip for flip in map(Flip.parse, plan.flips) if not flip.control]


def test_a_census_holds_every_bit_once_in_an_order_that_the_seed_decides():
    """A census has each of the 128 bits of 16 bytes once, and does not order them by field."""
    bits = [(flip.aim.field, flip.aim.bits) for flip in faults(PLAN)]
    assert len(bits) == len(set(bits)) == 128 == sum(PLAN.sizes.values())
    assert {field for field, _ in bits[:32]} == {field.name for field in MESSAGE.fields}
    assert census(MESSAGE, SETUP) == PLAN
    assert census(MESSAGE, replace(SETUP, seed=4)).flips != PLAN.flips
    assert PLAN.whole


def test_about_one_trial_in_ten_is_a_control():
    """Every tenth flip has a control, which targets the same bit and changes nothing."""
    flips = list(map(Flip.parse, PLAN.flips))
    controls = [place for place, flip in enumerate(flips) if flip.control]
    assert len(controls) == 13
    assert all(replace(flips[at], control=False) == flips[at + 1] for at in controls)


def test_guard_fields_are_known_by_their_class():
    """Length and type decide whether a check runs; an address does not."""
    assert [field.name for field in MESSAGE.fields if field.guard] == ["type", "length"]


def test_a_campaign_of_some_fields_takes_them_by_bare_name_too():
    """`version` means every owner's, `gossip-1.load` that one alone."""
    plan = census(MESSAGE, SETUP, fields=("version", "gossip-1.load"))
    assert {flip.aim.field for flip in faults(plan)} == {"gossip-1.version", "gossip-1.load"}
    assert plan.sizes == {"gossip-1.version": 64, "gossip-1.load": 8}
    with pytest.raises(ValueError, match="has no field 'colour'; it has type, length"):
        census(MESSAGE, SETUP, fields=("colour",))


@pytest.mark.slow
def test_the_largest_census_has_50000_bits():
    """One more flip is refused."""
    large = replace(MESSAGE, length=6250, fields=(field("body", 0, 6250),))
    assert len(faults(census(large, SETUP))) == 50_000


@pytest.mark.slow
def test_a_census_that_no_memory_could_hold_is_refused_at_once():
    """A sample of the same message is fine."""
    large = replace(MESSAGE, fields=(replace(MESSAGE.fields[0], length=6251),))
    with pytest.raises(
        ValueError,
        match=r"50,008 flips are too many for a campaign without a limit \(50,000\); use",
    ):
        census(large, SETUP)
    assert len(faults(census(large, SETUP, ends_early=True))) == 50_008
    assert len(faults(sample(large, SETUP, Margin()))) == sample_size(0.05, 0.95, population=50_008)


@pytest.mark.parametrize(("size", "flips"), [(50_001, "50,001"), (60_000, "50,008")])
def test_a_sample_has_the_same_limit_as_a_census(size, flips):
    """A sample of more than 50,000 flips is refused, also if it becomes a census."""
    large = replace(MESSAGE, length=6251, fields=(field("body", 0, 6251),))
    with pytest.raises(
        ValueError, match=rf"^{flips} flips are too many for a campaign without a limit \(50,000\)"
    ):
        sample(large, SETUP, Margin(), size=size)


def test_repair_is_in_every_flip_of_the_plan():
    """All flips simulate damage that happened before the checksum was computed."""
    assert all(flip.aim.repair for flip in faults(census(MESSAGE, SETUP, repair=True)))


def test_every_flip_of_a_repaired_census_can_be_armed():
    """A repair would undo a flip in the checksum itself, which the proxy refuses:
    these are left unrepaired.
    """
    setup = Setup(nodes=2)
    plan = census(
        record_message(MessageSelector.parse("gossip-1:gossip-2/state"), setup), setup, repair=True
    )
    for flip in faults(plan):
        check_flip(flip, Topology.gossip_only(2))
    assert {flip.aim.field for flip in faults(plan) if not flip.aim.repair} == {"checksum", "guard"}


def test_a_sample_has_leveugles_size_and_every_field():
    """10% at 95% needs 56 of 128 bits; each field gets a share by size, and at least one bit."""
    plan = sample(MESSAGE, SETUP, Margin(0.10, 0.95))
    assert len(faults(plan)) == sample_size(0.10, 0.95, population=128) == 56
    assert plan.drawn["gossip-1.version"] in {27, 28}
    assert min(plan.drawn.values()) >= 1
    assert not plan.whole


def test_a_sample_is_decided_by_its_seed():
    """The same seed draws the same bits in the same order; another seed draws different bits."""
    plans = [sample(MESSAGE, replace(SETUP, seed=seed), Margin(0.10, 0.95)) for seed in (1, 1, 2)]
    assert plans[0].flips == plans[1].flips
    assert plans[0].flips != plans[2].flips


def test_a_sample_larger_than_the_space_becomes_a_census():
    """No bit is drawn twice: a sample of all bits is a census."""
    assert sample(MESSAGE, SETUP, Margin(), size=129).flips == PLAN.flips
    assert sample(MESSAGE, SETUP, Margin(0.001, 0.99)).whole


def test_fewer_draws_than_fields_come_from_anywhere():
    """A sample of three of five fields does not always take the first three."""
    drawn = {
        flip.aim.field
        for seed in range(20)
        for flip in faults(sample(MESSAGE, replace(SETUP, seed=seed), Margin(), size=3))
    }
    assert "gossip-1.version" in drawn
    assert len(drawn) == 5
    for seed in range(5):  # as many as fields: none is left out
        assert 0 not in sample(MESSAGE, replace(SETUP, seed=seed), Margin(), size=5).drawn.values()


@given(
    st.dictionaries(st.text("abc", min_size=1), st.integers(1, 200), min_size=1, max_size=8),
    st.data(),
)
def test_draws_are_shared_out_by_size(sizes, data):
    """The total is as requested.

    Each stratum gets from one draw to all, and is less than one draw off its share.
    """
    wanted = data.draw(st.integers(len(sizes), sum(sizes.values())))
    shares = allocate(sizes, wanted)
    total = sum(sizes.values())
    assert all(1 <= shares[name] <= size for name, size in sizes.items())
    assert sum(shares.values()) >= wanted - len(sizes)
    assert all(shares[name] <= max(1, wanted * size / total + 1) for name, size in sizes.items())


def test_what_is_left_goes_to_the_largest_remainder():
    """Remainders work as in an election,
    except for a field that already got its minimum of one draw.
    """
    assert allocate({"a": 12, "b": 28}, 4) == {"a": 1, "b": 3}
    assert allocate({"a": 18, "b": 12}, 3) == {"a": 2, "b": 1}
    assert allocate({"a": 1, "b": 15, "c": 14}, 10) == {"a": 1, "b": 5, "c": 4}


def test_a_recorded_message_has_its_fields_as_they_were():
    """A field of unknown length has no bits to count."""
    wire = Message(
        "state", 6, (Field("type", 0, 1, FieldClass.TYPE), Field("rest", 1, 0), Field("seq", 2, 4))
    )
    message = describe_message(AIMED, wire, bytes(range(6)), crc="0badf00d")
    assert [(field.name, field.at, field.value) for field in message.fields] == [
        ("type", 0, "00"),
        ("seq", 2, "02030405"),
    ]
    assert (message.length, message.crc) == (6, "0badf00d")


def test_too_few_draws_for_every_field_are_refused():
    """A field without any draws would look harmless."""
    assert allocate({"a": 1, "b": 9}, 2) == {"a": 1, "b": 1}
    with pytest.raises(ValueError, match="1 draws cannot cover 2 strata"):
        allocate({"a": 1, "b": 9}, 1)


def test_trial_ids_tell_campaigns_apart():
    """Another seed or defence gives another prefix; the number is the position in the plan."""
    plans = [
        census(MESSAGE, replace(SETUP, **change))
        for change in ({}, {"seed": 9}, {"defences": ("gossip-crc",)})
    ]
    words = {plan.trials()[0].id.partition("-")[0] for plan in plans}
    word = trial_id_prefix(SETUP, PLAN.flips)
    assert len(words) == 3
    assert [spec.id for spec in PLAN.trials()][:2] == [f"{word}-0", f"{word}-1"]
    assert {spec.setup for spec in PLAN.trials()} == {SETUP}


def test_a_trials_id_is_the_same_in_every_version():
    """`straybit replay ID` finds a trial in an old folder."""
    assert trial_id_prefix(Setup(nodes=4, seed=3), ["1/a"]) == "ad7547"
    assert trial_id_prefix(Setup(target="t:s"), ["1/a"]) == "decaa8"


def test_a_message_is_said_by_link_direction_kind_and_ordinal():
    """Direction and ordinal are optional; the error for invalid text shows the right form."""
    assert (
        MessageSelector.parse("gossip-1:gossip-2/state")
        == AIMED
        == MessageSelector("gossip-1:gossip-2", Direction.UP, "state")
    )
    assert (
        str(MessageSelector.parse("gossip-1:gossip-2/down/state/2"))
        == "gossip-1:gossip-2/down/state/2"
    )
    for wrong in (
        "gossip-1:gossip-2",
        "gossip-1/state",
        "gossip-1:gossip-2/state/x",
        "gossip-1:gossip-2/up/state/1/2",
    ):
        with pytest.raises(ValueError, match=r"such as gossip-1:gossip-2"):
            MessageSelector.parse(wrong)
