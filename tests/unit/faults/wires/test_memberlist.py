"""The wire `memberlist`, in datagrams and in streams."""

from __future__ import annotations

from contextlib import suppress
from random import Random

import memberlist_messages as build
import pytest
from memberlist_messages import PING, alive, compound, compressed, labelled, push_pull, with_crc
from talks import heard

from straybit.testing import Connection, UnreadableError, check_wire, read_messages
from straybit_faults.aim import check_aim
from straybit_faults.values import values_in
from straybit_faults.wire import Direction, FieldClass, Message
from straybit_faults.wires import lzw, recognise_wire
from straybit_faults.wires.memberlist import WIRE
from straybit_faults.wires.memberlist.cursor import MAX_DEPTH, MAX_ITEMS
from straybit_faults.wires.memberlist.packets import MAX_UNPACKED_SIZE

from ..proxy.test_editing import Link

read = WIRE.open_datagram().up.read


def content(message: Message, data: bytes, name: str) -> bytes:
    field = message.field(name)
    return data[field.at : field.at + field.length]


def flip(*messages: bytes, udp: bool = True, **aim: object) -> bytes:
    """Return what the proxy's editor makes of the messages."""
    link = Link()
    link.editor.follow(WIRE, (WIRE.open_datagram() if udp else WIRE.open()).up)
    link.add("bitflip", {"wire": "memberlist", **aim})
    for message in messages:
        link.send(message)
    return bytes(link.line.out)


@pytest.mark.parametrize(
    ("data", "kind", "identity", "field", "value"),
    [
        (PING, "ping", "no-crc udp plain 300", "node", b"gossip-2"),
        (build.INDIRECT_PING, "indirect_ping", "no-crc udp plain 7", "address", build.LOOPBACK),
        (build.ACK, "ack", "no-crc udp plain 300", "sequence", b"\x01\x2c"),
        (build.NACK, "nack", "no-crc udp plain 7", "sequence", b"\x07"),
        (with_crc(alive()), "alive", "crc udp plain gossip-3", "meta.role", b"storage"),
        (build.SUSPECT, "suspect", "no-crc udp plain gossip-3", "from", b"gossip-1"),
        (labelled(build.DEAD), "dead", "no-crc udp plain gossip-3", "label", b"prod"),
        (with_crc(build.EVENT), "user", "crc udp plain", "payload.Name", b"deploy"),
        (compressed(PING), "ping", "no-crc udp compressed 300", "compressed", build.lzw(PING)),
        (build.ENCRYPTED, "encrypted", "encrypted udp", "ciphertext", build.ENCRYPTED[13:]),
    ],
)
def test_a_datagram_is_named_and_split(data, kind, identity, field, value):
    """Every field that is found can be aimed at."""
    message = read(data)
    assert (message.kind, message.identity, message.size) == (kind, identity, len(data))
    assert content(message, data, field) == value
    assert WIRE.recognises_datagram(data) == (kind != "encrypted")
    for each in message.fields:
        check_aim(WIRE, Direction.UP, kind, identity=identity, field=each.name)


def test_each_message_of_a_compound_can_be_selected():
    """The kind and the identity choose the part, which shares the packet's CRC."""
    data = with_crc(compound(PING, alive("a"), alive("b")))
    packet = read(data)
    assert content(packet.select("ping"), data, "node") == b"gossip-2"
    assert content(packet.select("alive"), data, "node") == b"a"
    assert content(packet.select("alive", "crc * b"), data, "node") == b"b"
    assert content(packet.select("alive"), data, "crc") == data[1:5]
    assert packet.select("dead") is packet


def test_a_flip_finds_a_message_inside_a_compound():
    """The ping before it has a field of the same name, which stays as it is."""
    data = compound(PING, alive())
    changed = compound(PING, alive("fossip-3"))
    aim = {"message": "alive", "field": "node", "bit": 0}
    assert flip(data, **aim) == changed
    assert flip(with_crc(data), repair=True, **aim) == with_crc(changed)
    assert flip(data, message="alive", path="meta.role") == compound(PING, alive(role="rtorage"))


def test_a_compressed_compound_has_its_kinds_but_no_inner_fields():
    """A field must be bytes on the wire."""
    message = read(compressed(compound(PING, alive()))).select("alive")
    assert message.identity == "no-crc udp compressed gossip-3"
    assert [field.name for field in message.fields] == ["compressed"]


@pytest.mark.parametrize("name", build.EXCHANGES)
def test_streams_are_recognised_and_read_however_they_are_cut(name):
    """Damaged streams raise nothing but ValueError."""
    up, down = build.EXCHANGES[name]
    assert recognise_wire(up) == "memberlist"
    messages = heard(WIRE, b">" + up, b"<" + down)
    assert [message.data for message in messages] == [data for data in (up, down) if data]
    check_wire(WIRE, up, down)


def test_a_label_that_arrives_alone_is_recognised():
    """memberlist writes it separately."""
    assert recognise_wire(labelled(b"")) == "memberlist"


def test_the_nodes_of_a_push_pull_own_their_fields():
    """The application's state follows them."""
    (message,) = read_messages(WIRE, push_pull())
    assert (message.kind, message.identity) == ("push_pull", "no-crc tcp plain sync")
    assert message.fields["gossip-1.meta.role"] == b"storage"
    assert message.fields["gossip-2.state"] == b"\x02"
    assert message.fields["payload.LTime"] == b"\x05"


@pytest.mark.parametrize("wrap", [bytes, compressed])
def test_a_large_state_is_not_held_back(wrap):
    """Its beginning is enough to name it."""
    data = wrap(push_pull(state=Random(0).randbytes(100_000)))
    (message,) = Connection(WIRE).up.feed(data[:5_000])
    assert (message.kind, message.size) == ("push_pull", len(data))


def test_a_large_compressed_state_is_reported_as_unread():
    """Values are only searched in the first 64 KiB."""
    (message,) = heard(WIRE, b">" + compressed(push_pull(state=Random(0).randbytes(100_000))))
    (leaf,) = values_in("memberlist", message)
    assert "too large" in leaf.unread


def test_other_protocols_are_not_recognised():
    """A DNS query may begin with any byte, and so may a length."""
    query = b"\x17\x01\x00\x00\x01" + bytes(6) + b"\x07storage\x07example\x00\x00\x01\x00\x01"
    rng = Random(0)
    tails = [b"", query, bytes(60), b"\0\0\0\0\1" + bytes(60)]
    tails += [rng.randbytes(size) for size in range(1, 80, 5)]
    for data in (bytes([first]) + tail for first in range(256) for tail in tails):
        assert not WIRE.recognises_datagram(data)
        assert recognise_wire(data) != "memberlist"
    assert not WIRE.recognises_datagram(b"")
    assert not WIRE.recognises_datagram(b"\x0c" + bytes(4) + PING)


@pytest.mark.parametrize("packet", build.PACKETS, ids=len)
def test_a_damaged_datagram_is_read_or_refused(packet):
    """No cut and no flip raises anything but ValueError, or moves a field out of the datagram."""
    cuts = [packet[:size] for size in range(len(packet))]
    number = int.from_bytes(packet)
    flips = [(number ^ 1 << bit).to_bytes(len(packet)) for bit in range(8 * len(packet))]
    for data in cuts + flips:
        resealed = bytearray(data)
        WIRE.reseal(resealed)
        assert len(resealed) == len(data)
        with suppress(ValueError):
            assert all(field.at + field.length <= len(data) for field in read(data).fields)


def test_the_identity_chooses_messages_with_or_without_a_crc():
    """The CRC is left as it was."""
    sealed = with_crc(PING)
    aim = {"message": "ping", "field": "node", "bit": 0}
    change = (b"gossip-2", b"fossip-2")
    assert flip(PING, sealed, identity="crc *", **aim) == PING + sealed.replace(*change)
    assert flip(sealed, PING, identity="no-crc *", **aim) == sealed + PING.replace(*change)


@pytest.mark.parametrize("wrap", [bytes, labelled, build.over_dskit])
def test_repair_recomputes_the_checksums(wrap):
    """The CRC does not cover the label, and dskit's MD5 covers the CRC."""
    aim = {"message": "alive", "field": "meta.role", "bit": 0, "repair": True}
    sent = flip(wrap(with_crc(alive())), udp=wrap is not build.over_dskit, **aim)
    assert sent == wrap(with_crc(alive(role="rtorage")))


def test_a_message_without_a_checksum_cannot_be_resealed():
    """An indirect ping begins with the same byte as dskit's packets."""
    for data in (PING, compound(PING), build.INDIRECT_PING, build.ENCRYPTED, push_pull()):
        assert not WIRE.reseal(bytearray(data))


def test_a_value_is_flipped_inside_compressed_data():
    """One bit on the wire changes the tag, and nothing else."""
    data = compressed(push_pull())
    sent = flip(data, udp=False, message="push_pull", path="compressed/gossip-1.meta.role")
    assert (int.from_bytes(data) ^ int.from_bytes(sent)).bit_count() == 1
    (message,) = read_messages(WIRE, sent)
    assert lzw.decompress(message.fields["compressed"], 1_000) == (push_pull("rtorage"), True)


def test_addresses_are_not_payload():
    """A random flip must not make a node send to a stranger."""
    query = b"\x08\x04" + build.pack(Addr=build.LOOPBACK, Port=7946, Name="load")
    data = compound(PING, build.INDIRECT_PING, alive(), query)
    for field in read(data).fields:
        if build.LOOPBACK in data[field.at : field.at + field.length]:
            assert field.cls is not FieldClass.PAYLOAD, field


@pytest.mark.parametrize("data", [b"a", b"a" * 5_000, Random(0).randbytes(20_000)], ids=len)
def test_lzw_restores_the_content_up_to_a_limit(data):
    """Codes grow to twelve bits, and a full table is cleared."""
    assert lzw.decompress(build.lzw(data), len(data)) == (data, True)
    assert lzw.decompress(build.lzw(data), len(data) - 1) == (data[:-1], False)


def test_a_packet_is_unpacked_up_to_a_limit():
    """A small datagram can stand for megabytes."""
    assert read(compressed(b"\x08" * MAX_UNPACKED_SIZE)).kind == "user"
    with pytest.raises(ValueError, match="does not end within"):
        read(compressed(b"\x08" * (MAX_UNPACKED_SIZE + 1)))


@pytest.mark.parametrize(
    "value", [b"\x91" * MAX_DEPTH, b"\xdc\xff\xff" + bytes(MAX_ITEMS)], ids=len
)
def test_msgpack_is_read_up_to_a_limit(value):
    """The parser gives up without waiting for the rest."""
    with pytest.raises(UnreadableError, match="too many values"):
        read_messages(WIRE, b"\x00\x81\xa5SeqNo" + value)
