"""Campaigns on the messages between nodes: which are selected, and which bits are planned."""

import pytest

from straybit.chaos.faults.flips import toxic_for_wire
from straybit.engine.capture.messages import CapturedMessage
from straybit.search.campaign.record import is_on_link
from straybit.search.campaign.space import census, describe_message, flipped_bit
from straybit.search.campaign.spec import MessageSelector, Setup, trial_id_prefix
from straybit.search.campaign.typical import describe_typical, describe_uncertainty
from straybit.targets.command_trials import parse_event
from straybit.targets.compose.network.node_names import NodeNames
from straybit_faults.flip import Flip, FlipIdError
from straybit_faults.wire import Direction, Field, Message

DATA = MessageSelector.parse("peers:peers..8300/up/data")
PAYLOAD = (Field("payload", 0, None),)


def captured(data=b"x", fields=PAYLOAD, **others):
    usual = {"link": "a:b", "wire": "turns", "direction": Direction.UP, "connection": 0}
    return CapturedMessage(kind="data", identity="data", data=data, fields=fields, **usual | others)


@pytest.mark.parametrize(
    ("text", "identity", "ordinal"),
    [
        ("gossip:gossip..udp7946/up/user=crc+@", "crc *", 0),
        ("node#1:node#2..udp7946/user", None, 0),
        ("a:b/down/reply=GET+/bucket/@/2", "GET /bucket/*", 2),
        ("a:b/request=GET+/orders/7/0", "GET /orders/7", 0),
    ],
)
def test_the_identity_of_a_selector_reaches_its_flips(text, identity, ordinal):
    """An identity may contain slashes, and a number at the end is the ordinal."""
    selector = MessageSelector.parse(text)
    assert MessageSelector.parse(str(selector)) == selector
    aim = Flip.parse(census(describe_typical(selector, [captured()]), Setup()).flips[0]).aim
    assert (aim.identity, aim.ordinal) == (identity, ordinal)


def test_a_field_without_a_length_has_the_bits_that_were_recorded():
    """An unknown protocol has no other field."""
    message = describe_message(DATA, Message("data", None, PAYLOAD), b"abc")
    assert census(message, Setup()).sizes == {"payload": 24}


def test_a_message_without_fields_is_refused():
    """An empty plan would end with an error about a missing journal."""
    with pytest.raises(ValueError, match="has no field that could be flipped"):
        census(describe_message(DATA, Message("data", 1, ()), b"a"), Setup())


def test_only_the_bits_that_most_messages_have_are_planned():
    """A flip in a rare field, or in the end of a long one, would miss the next message."""
    layouts = [
        (Field("rare", 0, 1),),
        (Field("name", 0, 2), Field("tag", 2, 3)),
        (Field("name", 0, 4), Field("tag", 4, 1)),
    ]
    messages = [captured(b"12345", fields, wire="memberlist") for fields in layouts]
    assert census(describe_typical(DATA, messages), Setup()).sizes == {"name": 16, "tag": 8}


@pytest.mark.parametrize("larger", [[b"0123456789"], [b"sbdata0123", bytes(500)]])
def test_flips_pass_over_heartbeats(larger):
    """They aim at the messages with the workload's data, or else at the large ones."""
    messages = [captured(data) for data in (b"hi", b"hi", *larger)]
    plan = census(describe_typical(DATA, messages), Setup())
    flips = [Flip.parse(flip) for flip in plan.flips]
    assert set(map(flipped_bit, flips)) == {("payload", bit) for bit in range(80)}
    assert toxic_for_wire("turns", flips[0]).attributes["min_size"] == 6


@pytest.mark.parametrize(
    ("link", "expected"),
    [
        ("peers:peers/up", {"request", "reply", "other port", "gossip", "other gossip"}),
        ("peers:peers..8300/up", {"request"}),
        ("peers:peers..8300/down", {"reply"}),
        ("peers:peers..udp8300/up", {"gossip"}),
        ("a:b/up", {"request", "gossip"}),
    ],
)
def test_a_recording_selects_the_links_that_a_flip_would(link, expected):
    """TCP and UDP may use the same port number."""
    messages = {
        "request": captured(),
        "reply": captured(direction=Direction.DOWN),
        "other port": captured(link="a:b..9000"),
        "gossip": captured(udp_port=8300),
        "other gossip": captured(link="b:a", udp_port=9000),
        "stranger": captured(link="c:b"),
    }
    ports = {"a:b": 8300, "a:b..9000": 9000, "c:b": 8300}
    selector = MessageSelector.parse(f"{link}/data")
    links = NodeNames(["a", "b", "c"], {"peers": ["a", "b"]}).link_set(selector.link)
    selected = {name for name in messages if is_on_link(messages[name], selector, links, ports)}
    assert selected == expected


def test_the_user_is_told_if_flips_can_hit_different_messages():
    """Heartbeats do not count, because flips pass over them."""
    alike = [captured(b"hi"), captured(b"sbdata01")]
    typical = describe_typical(DATA, alike)
    assert not describe_uncertainty(typical, alike)
    assert "have 8 to 50 bytes" in describe_uncertainty(typical, [*alike, captured(bytes(50))])


def test_the_event_tells_the_trials_of_two_campaigns_apart():
    """`straybit replay ID` must find the right one."""
    assert trial_id_prefix(Setup(provoke="traffic"), ["1/a"]) != trial_id_prefix(Setup(), ["1/a"])


@pytest.mark.parametrize("text", ["", "reboot", "restart", "traffic:a"])
def test_an_impossible_event_is_refused_without_a_cluster(text):
    """The user need not wait for containers to learn of a typing error."""
    with pytest.raises(FlipIdError):
        parse_event(text)
