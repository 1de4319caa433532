"""Faults on a link reach its datagrams, and their receipts tell the truth."""

import itertools
import time

import msgpack
import pytest

from straybit import BitFlip, Toxic
from straybit.chaos.faults.flips import check_flip, toxic_of
from straybit_faults.client import ProxyError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

NUMBERS = itertools.count()


@pytest.fixture
def arm(trio):
    """Add a fault as a trial does, and return a function that fetches its receipts."""
    host = trio.host

    def arm(flip):
        name = f"fault-{next(NUMBERS)}"
        check_flip(flip, host.links)
        toxic_of(flip, host.links).arm(host.proxy, name)
        return lambda: host.proxy.receipts(str(flip.link), toxic=name)

    yield arm
    host.proxy.reset()


@pytest.mark.parametrize("family", ["IPAddress", "GlobalIPv6Address"])
@pytest.mark.parametrize("padding", [1, 60_000])
def test_one_datagram_is_flipped_and_keeps_its_source(trio, arm, until, family, padding):
    a, b, c = (trio.address(name, family) for name in "abc")
    sent, flipped = " " * padding + "4711", " " * padding + "6711"
    receipts = arm(BitFlip("a:b", value="4711"))
    for sender, text, source in [("c", sent, c), ("a", flipped, a), ("a", sent, a)]:
        trio.tell(sender, "send", b, sent)
        assert trio.arrivals("b") == [[text, source, 7000]]
    until(lambda: receipts()[0].felt)
    (receipt,) = receipts()
    assert receipt.delivered
    assert (receipt.offset, receipt.in_datagram) == (padding, True)


def test_an_unused_link_gets_one_flip_for_both_transports(trio, arm):
    assert "c:a" not in trio.host.used_links()
    receipts = arm(BitFlip("c:a", value="4711"))
    trio.tell("c", "call", "a", "4711")
    trio.tell("c", "send", trio.address("a"), "4711")
    assert (trio.texts("a", 2), len(receipts())) == (["6711", "4711"], 1)
    assert "c:a" in trio.host.used_links()
    assert "its UDP datagrams" in trio.host.untouched("c:a", "bandwidth")
    assert "its TCP connections" in trio.host.untouched("c:a", "loss")
    assert trio.host.untouched("c:a", "timeout") == ""


def test_a_reply_to_a_connected_socket_belongs_to_the_opposite_link(trio, arm):
    with pytest.raises(ProxyError, match="use the link b:a"):
        arm(Toxic("loss", "a:b", direction="down"))
    arm(BitFlip("b:a", message="datagram", field="payload", bit=0))
    assert trio.tell("a", "ask", "b", "4711") == "5711"


def test_a_wire_for_datagrams_is_recognised_and_aims_at_fields(trio, arm, until):
    def ping(sequence):
        return (b"\0" + msgpack.packb({"SeqNo": sequence, "Node": "c"})).decode("latin-1")

    trio.tell("a", "send", trio.address("c"), ping(4))
    assert trio.texts("c") == [ping(4)]
    until(lambda: "ping over UDP" in trio.host.came("a:c"))
    assert trio.host.links.wires("b")["b:c"] == "memberlist"
    arm(BitFlip("b:c", message="ping", field="sequence", bit=0))
    arm(Toxic("duplicate", "b:c", message="ping"))
    trio.tell("b", "send", trio.address("c"), ping(4))
    assert trio.texts("c", 2) == [ping(5)] * 2


def test_a_datagram_that_no_socket_takes_is_not_delivered(trio, arm, until):
    """Nothing listens on port 7003, and the socket on 7002 is full after one datagram."""
    b = trio.address("b")
    receipts = arm(Toxic("bitflip", "a:b", message="datagram", every=1))
    trio.tell("a", "send", b, "x" * 1000, 7002)
    until(lambda: receipts() and receipts()[0].delivered)
    for port in (7002, 7003, 7000):
        trio.tell("a", "send", b, "x" * 3000, port)
    trio.texts("b")
    until(lambda: receipts()[-1].felt)
    fates = [(bool(receipt.delivered), bool(receipt.felt)) for receipt in receipts()]
    assert fates == [(True, False), (False, False), (False, False), (True, True)]


@pytest.mark.parametrize("kind", ["loss", "timeout"])
def test_datagrams_are_dropped_until_the_toxic_is_removed(trio, arm, until, kind):
    b = trio.address("b")
    receipts = arm(Toxic(kind, "a:b"))
    trio.tell("a", "send", b, "lost")
    until(receipts)
    trio.host.proxy.reset()
    trio.tell("a", "send", b, "passes")
    assert trio.texts("b") == ["passes"]


def test_latency_delays_datagrams_and_loss_spares_connections(trio, arm):
    arm(Toxic("latency", "a:b", latency=300))
    began = time.monotonic()
    assert trio.tell("a", "ask", "b", "late") == "late"
    assert time.monotonic() - began >= 0.3
    arm(Toxic("loss", "a:b"))
    trio.tell("a", "call", "b", "passes")
    assert trio.texts("b") == ["passes"]


def test_datagrams_are_only_diverted_while_a_toxic_needs_them(trio, arm):
    def is_diverting():
        sidecar = next(name for name in trio.proxies() if "-b-" in name)
        return "diverted" in trio.docker("exec", sidecar, "nft", "list table inet straybit")

    arm(Toxic("bandwidth", "a:b", rate=1))
    assert not is_diverting()
    arm(Toxic("loss", "a:b"))
    assert is_diverting()
    trio.host.proxy.reset()
    assert not is_diverting()


def test_multicast_and_batches_pass_unchanged_and_are_named(trio, arm, until):
    arm(Toxic("timeout", "b:c"))
    trio.tell("b", "send", "ff02::1", "all")
    assert [trio.texts(name) for name in "abc"] == [["all"]] * 3
    trio.tell("b", "send", trio.address("c"), "x" * 2400, 7000, 1200)
    assert trio.texts("c", 2) == ["x" * 1200] * 2
    until(lambda: "batched" in trio.host.untouched("b:c", "timeout"))
    assert "multicast" in trio.host.untouched("b:c", "timeout")


def test_a_toxic_outlasts_a_restart_of_the_receiver(trio, arm):
    arm(BitFlip("a:b", value="4711"))
    trio.host.restart("b")
    trio.await_order()
    assert trio.tell("a", "ask", "b", "4711") == "6711"


def test_links_shows_udp(trio):
    trio.detach()
    order = """printf '["ask", "b", "4711"]\\n' >&3; cat <&3"""
    test = ["bash", "-c", f"exec 3<>/dev/tcp/127.0.0.1/{trio.ports['a']}; {order}"]
    assert trio.links(test=test)[0] == ["test -> a:8000", "a -> b:7001/udp", "b -> a:*/udp"]
    output, errors = trio.straybit("links", "--watch")
    assert "a -> b:7001/udp" in output or "UDP ports are open in a, b, c" in errors


def test_without_rules_for_udp_connections_still_get_faults(trio, altered_image, monkeypatch):
    trio.detach()
    rules = "/opt/straybit/straybit_faults/attach/diversion.py"
    for name, value in altered_image(f"sed -i 's/log prefix/missing/' {rules}").items():
        monkeypatch.setenv(name, value)
    try:
        with pytest.raises(ProxyError, match=r"cannot reach datagrams.*nftables refused"):
            trio.host.proxy.add_toxic("a:b", "loss", {})
        assert "nftables refused" in trio.host.untouched("a:b", "bitflip")
        trio.host.proxy.add_toxic("a:b", "bitflip", {"text": "4711", "bit": 0})
        trio.tell("a", "call", "b", "4711")
        assert trio.texts("b") == ["5711"]
    finally:
        trio.detach()
