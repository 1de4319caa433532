"""What straybit concludes about the links and addresses of a compose application."""

import pytest

from straybit.targets.compose.attach.addresses import AddressBook
from straybit.targets.compose.network.survey import LinkSurvey
from straybit.targets.compose.network.udp_links import find_destinations
from straybit_faults.attach.frames import SeenDatagrams
from straybit_faults.attach.nftables import HostSet
from straybit_faults.wire import Direction

SURVEY = LinkSurvey(
    ports={"a:b": 8000, "b:a": 0, "c:b": 0, "a:c": 6379, "a:c..9000": 9000, "a:d": 0},
    connections={"a:b": ["http1"], "a:c": ["resp"], "a:c..9000": ["turns"]},
    baseline_kinds={"a:b": {"request"}},
    datagrams=[
        SeenDatagrams("a", "b", {7000}, {"datagram": {"datagram"}}),
        SeenDatagrams("b", "a", {7000}, {"datagram": {"datagram"}}, {"multicast"}),
    ],
)


def test_a_link_is_used_by_connections_or_datagrams():
    assert SURVEY.used() == ["a:b", "b:a", "a:c", "a:c..9000"]
    assert SURVEY.describe_messages("a:b") == "request over TCP; datagram over UDP"


def test_an_unused_link_has_the_wire_that_others_use_with_its_callee():
    assert [SURVEY.wire(link) for link in ("b:a", "c:b", "a:d")] == ["datagram", "http1", "turns"]


@pytest.mark.parametrize(
    ("link", "kind", "wire"),
    [
        ("a:b", "request", "http1"),
        ("a:b", "datagram", "datagram"),
        ("a:b", "encrypted", "memberlist"),
        ("a:c", "request", "resp"),
        ("a:d", "request", "http1"),
    ],
)
def test_the_kind_of_message_chooses_among_the_wires_that_a_link_may_carry(link, kind, wire):
    assert SURVEY.wire_for(link, kind) == wire


@pytest.mark.parametrize(
    ("link", "kind", "direction", "attributes", "part"),
    [
        ("a:b", "timeout", "up", {}, ""),
        ("a:b", "bitflip", "up", {"text": "4711"}, ""),
        ("a:b", "reset_peer", "up", {}, "its UDP datagrams"),
        ("a:b", "bitflip", "up", {"offset": 0}, "its UDP datagrams"),
        ("a:b", "loss", "up", {"message": "request"}, "its UDP datagrams"),
        ("a:b", "loss", "up", {"rate": 0.5}, "its TCP connections"),
        ("a:b", "timeout", "down", {}, "the UDP datagrams from b to a (they travel up b:a)"),
        ("b:a", "loss", "up", {}, "multicast and broadcast datagrams"),
        ("a:c", "timeout", "up", {}, "the connections to port 9000 (the link a:c..9000)"),
    ],
)
def test_traffic_that_a_toxic_cannot_reach_is_named(link, kind, direction, attributes, part):
    sentence = SURVEY.describe_untouched(link, kind, Direction(direction), attributes)
    assert sentence == (part and f"{kind} on {link} does not reach {part}.")


def test_two_gossip_nodes_that_have_not_talked_yet_are_expected_to():
    pings = {"memberlist": {"ping"}}
    seen = [SeenDatagrams("a", "c", {7946}, pings), SeenDatagrams("c", "b", {7946}, pings)]
    survey = LinkSurvey(ports={"a:b": 0}, datagrams=seen)
    assert survey.wire("a:b") == "memberlist"
    assert "UDP" in survey.describe_untouched("a:b", "bandwidth", Direction.UP, {})
    assert "TCP" in survey.describe_untouched("a:b", "loss", Direction.UP, {})


def test_an_address_belongs_to_the_last_container_that_had_it():
    book = AddressBook()
    book.assign("a", "first replica", {"10.0.0.2"})
    book.assign("a", "second replica", {"10.0.0.3", "fd00::3"})
    book.assign("b", "only", {"10.0.0.4"})
    assert book.peers(["a"]) == HostSet(["10.0.0.2", "10.0.0.3", "fd00::3"])
    book.assign("b", "only", {"10.0.0.2"})
    assert book.peers(["a"]) == HostSet(["10.0.0.3", "fd00::3"])
    assert book.peers(["a", "test"]) == HostSet(["10.0.0.2"], is_negated=True)


def test_tracked_flows_show_only_the_directions_that_were_used():
    there = "src=10.0.0.2 dst=10.0.0.3 sport=1 dport=2"
    back = "src=10.0.0.3 dst=10.0.0.2 sport=2 dport=1"
    tables = f"ipv4 2 udp 17 9 {there} [UNREPLIED] {back}\nipv4 2 tcp 6 9 {there} {back}"
    assert list(find_destinations(tables)) == [("10.0.0.3", 2)]
    assert len(list(find_destinations(f"ipv4 2 udp 17 9 {there} {back}"))) == 2
