"""The wire `kafka`, on the traffic of real clients."""

import msgspec
import pytest
from captures import capture_of
from kafka_calls import CALLS
from talks import sides

from straybit.engine.capture.advertised import refuse_detours
from straybit.engine.capture.calls import ReplyStatus, pair_messages
from straybit.engine.capture.unread import unread_in
from straybit.quoting import gate
from straybit.testing import check_wire
from straybit_faults.operation import OperationKind
from straybit_faults.values import ranked_flips
from straybit_faults.values.flips import message_bit
from straybit_faults.values.lz77 import decompress_lz4, decompress_snappy
from straybit_faults.wires.kafka import WIRE

CONFLUENT, AIOKAFKA = CALLS["confluent-kafka"], CALLS["aiokafka"]
each_client = pytest.mark.parametrize("calls", CALLS.values(), ids=CALLS)


def texts(message, name):
    return [leaf.text for leaf in message.leaves if leaf.name == name]


def sized(content):
    return len(content).to_bytes(4) + content


def with_field(call, name, content):
    """Return a call whose reply has other bytes in a field."""
    at = 1 + capture_of(*call).messages[1].field(name).at
    return call[0], call[1][:at] + content + call[1][at + len(content) :]


@each_client
def test_calls_have_their_operations_and_values(calls):
    """The clients use Produce 7 to 13, Fetch 11 to 18, and OffsetCommit 3 to 9."""
    capture = capture_of(*calls["Produce"], *calls["Fetch"], *calls["OffsetCommit"])
    paired = pair_messages(capture.messages)
    assert [call.operation.kind for call in paired] == ["publish", "fetch", "acknowledge"]
    assert {call.status for call in paired} == {ReplyStatus.SUCCESS}
    for message in (paired[0].head, paired[1].replies[0]):
        prices = {(leaf.path, leaf.text) for leaf in message.leaves if leaf.name == "price"}
        assert prices == {("value/price", "19.99")}
    assert not unread_in([capture])


@pytest.mark.parametrize("api", CONFLUENT)
def test_any_cut_gives_the_same_messages(api):
    """Damaged messages do not crash the parser either."""
    check_wire(WIRE, *sides(*CONFLUENT[api]))


@pytest.mark.parametrize("key", ["none", "gzip", "snappy", "lz4", "zstd", "aio", "java"])
def test_a_price_is_flipped_in_each_compression(key):
    """The batches are in two partitions. `aio` has Java's framing of Snappy, and `java` LZ4."""
    delivery = capture_of(*CALLS["java"]["Fetch"]).messages[1]
    index = texts(delivery, "key").index(key)
    price = [leaf for leaf in delivery.leaves if leaf.name == "price"][index]
    flip = ranked_flips(delivery, price)[0]
    byte, bit = divmod(message_bit(delivery.field(price.field), flip.bit), 8)
    data = bytearray(delivery.data)
    data[byte] ^= 1 << bit
    changed = msgspec.structs.replace(delivery, data=bytes(data))
    assert texts(changed, "price")[index] == flip.became != "19.99"


@each_client
def test_repair_computes_the_senders_crcs(calls):
    """It finds every batch, although a reply does not name its version."""
    produce, ack, _, delivery = capture_of(*calls["Produce"], *calls["Fetch"]).messages
    for message in (produce, delivery):
        data = bytearray(message.data)
        for field in message.fields:
            data[field.at] ^= field.name.startswith("crc")
        assert data != message.data
        assert WIRE.reseal(data)
        assert data == message.data
    assert not WIRE.reseal(bytearray(ack.data))


def test_a_fetch_without_records_is_empty():
    """Such a poll is no delivery."""
    (call,) = pair_messages(capture_of(*CONFLUENT["empty"]).messages)
    assert call.status is ReplyStatus.EMPTY


def test_an_error_of_any_partition_refuses_a_call():
    """Here the second of two batches is corrupt."""
    refused = with_field(CALLS["java"]["Produce"], "error2", b"\0\2")
    assert capture_of(*refused).messages[1].error == "CORRUPT_MESSAGE"


def test_only_new_offsets_acknowledge_work():
    """A timer's repetition of a commit is set-up, unless that commit had failed."""
    commit = AIOKAFKA["OffsetCommit"]
    capture = capture_of(*with_field(commit, "error1", b"\0\x1b"), *commit, *commit)
    kinds = [call.operation.kind for call in pair_messages(capture.messages)]
    assert kinds == [OperationKind.ACKNOWLEDGE, OperationKind.ACKNOWLEDGE, OperationKind.SETUP]


@pytest.mark.parametrize(
    ("call", "timeout_s"),
    [
        (CONFLUENT["JoinGroup"], 45),
        (AIOKAFKA["JoinGroup"], 10),
        (CONFLUENT["ConsumerGroupHeartbeat"], 45),
        ([b">" + sized(b"\0\x0c\0\0\0\0\0\1\0\1c")], 45),  # a heartbeat
        (CONFLUENT["Fetch"], None),
    ],
)
def test_jobs_come_again_after_the_session_timeout(call, timeout_s):
    """A consumer names it when it joins its group."""
    assert WIRE.about.redelivery_s(capture_of(*call).messages[0]) == timeout_s


@pytest.mark.parametrize(
    ("head", "reason"), [(b"\0\1\0\x1f", "unknown version 31"), (b"\0\x4e\0\1", "Request 78")]
)
def test_an_unknown_layout_is_reported(head, reason):
    """Its reply does not count as empty, and later calls are read."""
    request, reply = CONFLUENT["Fetch"]
    capture = capture_of(request[:5] + head + request[9:], reply, *CONFLUENT["Produce"])
    assert reason in str(*unread_in([capture]))
    assert not capture.messages[1].is_empty
    assert capture.messages[2].identity == "Produce orders"


def test_the_start_of_a_long_message_is_read():
    """The proxy could not hold back all of it, and the report says what was left out."""
    produce = capture_of(*CONFLUENT["Produce"]).messages[0]
    batch = produce.data[produce.field("offset1").at : -3]
    head = b"\0\0\0\7\0\0\0\1\0\1c" + b"\xff\xff\0\1\0\0\0\1" + b"\0\0\0\1\0\1t\0\0\0\1\0\0\0\0"
    capture = capture_of(b">" + sized(head + sized(batch * 12_000)))
    assert texts(capture.messages[0], "price")[:100] == ["19.99"] * 100
    assert "first 64 KiB" in str(*unread_in([capture]))


@pytest.mark.parametrize("version", [0, 1])
def test_a_login_is_set_up_and_its_password_is_masked(version):
    """After version 0 of the handshake, a login has no header."""
    password = f"kafka-sesame-{version}"
    login = sized(b"\0shop\0" + password.encode())
    if version:
        login = sized(b"\0\x24\0\1\0\0\0\2\0\1c" + login)
    handshake = sized(b"\0\x11\0%c\0\0\0\1\0\1c\0\5PLAIN" % version)
    capture = capture_of(b">" + handshake, b">" + login)
    assert capture.messages[1].operation.kind is OperationKind.SETUP
    assert password not in gate.quote(f"it was {password}")


@each_client
def test_an_advertised_address_is_refused(calls):
    """A client that was given the proxy's address would go on without it."""
    refuse_detours(capture_of(*calls["Produce"]).messages)
    with pytest.raises(ValueError, match=r"tells its clients to connect to 127\.0\.0\.1:\d+"):
        refuse_detours(capture_of(*calls["Metadata"]).messages)


@pytest.mark.parametrize(
    ("decompress", "bomb"),
    [
        (decompress_snappy, b"\xff\xff\xff\x7f\0a" + b"\xfe\1\0" * 9_000),
        (decompress_lz4, b"\4\x22\x4d\x18\x60\x40\0\0\0\1\0\x1fa\1\0" + b"\xff" * 9_000 + b"\0"),
    ],
    ids=["snappy", "lz4"],
)
def test_decoders_stop_at_their_limit(decompress, bomb):
    """A small batch cannot fill the memory."""
    content, is_complete = decompress(bomb, 1_000)
    assert 1_000 <= len(content) <= 2_000
    assert not is_complete
