"""Flips are checked against the cluster, and translated into requests to the proxy's API."""

from types import SimpleNamespace

import pytest

from straybit import BitFlip, Toxic
from straybit.chaos.faults.flips import check_flip, toxic_of
from straybit_faults.flip import Flip, FlipIdError
from straybit_nodes.topology import Topology

TOPOLOGY = Topology()


@pytest.mark.parametrize(
    "text",
    [
        "1/gossip-1:gossip-2/up/state/0/version/62",
        "1/gossip-1:gossip-2/up/state/3/gossip-3.address/31+2/repair/control",
        "1/gossip-1:lb-1/down/state/0/load/0",
        "1/storage-1:gossip-1/up/place/0/peer/4",
        "1/lb-1:storage-2/up/request/0/body/99999",
        "1/lb-1:storage-2/down/reply/0/header.etag/3",
        "1/client:lb-3/up/at/0/44/7",
        "1/lb-1:storage-2/down/reply/2/drop_header:ETag",
        "3/gossip-1:gossip-2/up/toxic/latency/jitter=5/latency=200",
        "3/gossip-1:gossip-2/up/toxic/setbyte/byte=0/field=version/message=state/value=7/control",
        "3/client:lb-3/down/toxic/timeout",
    ],
)
def test_valid_flips_are_accepted(text):
    """Flips of gossip and HTTP fields, owners, offsets and whole messages are accepted."""
    check_flip(Flip.parse(text), TOPOLOGY)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (
            "1/gossip-1:gossip-9/up/state/0/version/1",
            "there is no link gossip-1:gossip-9; gossip-1 has gossip-1:",
        ),
        (
            "1/nobody:gossip-1/up/state/0/version/1",
            "there is no link nobody:gossip-1; `straybit list links` names",
        ),
        (
            "1/gossip-1:gossip-2/up/stat/0/version/1",
            "gossip has no message 'stat'; did you mean 'state'? It has digest, state",
        ),
        (
            "1/gossip-1:gossip-2/up/state/0/colour/1",
            "message state of gossip has no field 'colour'; it has magic",
        ),
        (
            "1/gossip-1:gossip-2/up/state/0/versoin/1",
            "message state of gossip has no field 'versoin'; did you mean 'version'?",
        ),
        (
            "1/gossip-1:gossip-2/up/ok/0/flags/1",
            "gossip sends 'ok' downstream only; upstream it has digest, state",
        ),
        (
            "2/gossip-1:gossip-2/up/state=x/0/version/1",
            "messages of gossip have no identity; aim by ordinal",
        ),
        (
            "1/gossip-1:gossip-2/up/state/0/gossip-9.version/1",
            "message state of gossip has no field 'gossip-9.version'",
        ),
        ("1/gossip-1:gossip-2/up/state/0/version/64", "field version has bits 0..63, not 64"),
        ("1/gossip-1:gossip-2/up/state/0/version/3+64", "field version has bits 0..63, not 64"),
        (
            "1/gossip-1:gossip-2/up/state/0/swap",
            "swap is a fault of requests and replies; gossip-1:gossip-2 carries",
        ),
        (
            "1/lb-1:storage-2/up/request/0/body/1/repair",
            "message request of http1 has no checksum of its own",
        ),
        (
            "3/client:lb-1/up/toxic/latncy/latency=9",
            "there is no toxic 'latncy'; did you mean 'latency'? There are",
        ),
        (
            "3/client:lb-1/up/toxic/latency/latncy=9",
            (
                "toxic latency has no attribute 'latncy'; "
                "did you mean 'latency'? It has latency, jitter"
            ),
        ),
        (
            "3/client:lb-1/up/toxic/latency/latency=long",
            "toxic latency: Expected `int`, got `str` - at `$.latency`",
        ),
        ("3/client:lb-1/up/toxic/latency/latency=9/control", "toxic latency cannot be a control"),
        (
            "3/client:lb-1/up/toxic/setbyte/value=9",
            "toxic setbyte: aim by offset, by wire and message, by content",
        ),
    ],
)
def test_invalid_flips_are_refused_with_the_valid_choices(text, says):
    """An invalid flip is refused in one line that names the wrong part and the valid choices."""
    with pytest.raises(FlipIdError) as refused:
        check_flip(Flip.parse(text), TOPOLOGY)
    assert str(refused.value).startswith(says)


def test_a_bit_flip_is_of_the_first_message_unless_it_says_otherwise():
    """Ordinals count from 0, and requests go up."""
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    assert str(flip) == "1/gossip-1:gossip-2/up/state/0/version/62"


def test_a_toxic_is_sent_to_the_proxy_with_its_attributes():
    """A toxic is sent with numeric attributes as numbers, and with the wire of its link."""
    fault = Toxic(
        "setbyte",
        "lb-1:storage-2",
        message="request",
        identity="PUT /a b/*",
        field="body",
        byte=1,
        value=7,
    )
    assert Flip.parse(str(fault)) == fault
    request = toxic_of(fault, TOPOLOGY)
    assert (request.kind, request.link, request.stream) == ("setbyte", "lb-1:storage-2", "upstream")
    aim = {
        "message": "request",
        "identity": "PUT /a b/*",
        "field": "body",
        "byte": 1,
        "value": 7,
        "wire": "http1",
    }
    assert request.attributes == aim


def test_a_flip_is_sent_to_the_proxy_as_it_was_aimed():
    """`repair` and `identity` are sent to the proxy only if they were given."""
    flip = {"message": "request", "field": "body", "bit": 3}
    usual = {"wire": "http1", "message": "request", "ordinal": 0, "field": "body", "bits": [3]}
    assert toxic_of(BitFlip("lb-1:storage-2", **flip), TOPOLOGY).attributes == usual
    aimed = toxic_of(BitFlip("lb-1:storage-2", **flip, identity="PUT /a", repair=True), TOPOLOGY)
    assert aimed.attributes == usual | {"identity": "PUT /a", "repair": True}


def test_a_bit_flip_is_a_flip():
    """A BitFlip equals the Flip that is parsed from its id."""
    flip = BitFlip(
        "a:b",
        message="state",
        field="version",
        bit=[3, 4],
        ordinal=2,
        direction="down",
        repair=True,
    )
    assert str(flip) == "1/a:b/down/state/2/version/3+4/repair"
    assert flip == Flip.parse(str(flip))


@pytest.mark.parametrize(
    ("changes", "says"),
    [
        ({"direction": "sideways"}, "neither up .* nor down"),
        ({"bit": []}, "not a number"),
        ({"bit": range(9)}, "1 to 8 different bits"),
        ({"bit": [3, 3]}, "1 to 8 different bits"),
        ({"bit": -1}, "not a number"),
        ({"ordinal": -1}, "not a number"),
        ({"message": "a b"}, "not a name"),
        *(
            ({name: None}, "a flip needs either message=, field= and bit=")
            for name in ("message", "field", "bit")
        ),
    ],
)
def test_a_bit_flip_that_cannot_be_written_is_refused(changes, says):
    """A BitFlip that cannot be written as a flip id is refused."""
    with pytest.raises(FlipIdError, match=says):
        BitFlip("a:b", **{"message": "state", "field": "version", "bit": 1, **changes})


@pytest.mark.parametrize(
    ("value", "flipped"),
    [
        ("19.99", "99.99"),
        ("29.99", "69.99"),
        ("49.99", "69.99"),
        ("89.99", "99.99"),
        ("€29", "€69"),
        ("Alice", "Ilice"),
        ("--", ",-"),
    ],
)
def test_a_flip_by_value_leaves_a_plausible_value(value, flipped):
    """The first digit or letter becomes another one, never 0.

    In a text without any, the first bit is flipped.
    """
    attributes = toxic_of(BitFlip("lb-1:storage-2", value=value), TOPOLOGY).attributes
    assert attributes.keys() == {"bit", "decoded", "text"}
    text, (at, bit) = bytearray(attributes["text"].encode()), divmod(attributes["bit"], 8)
    text[at] ^= 1 << bit
    assert text.decode() == flipped


def test_a_flip_by_value_can_name_its_bit_and_place():
    """`bit`, `ordinal` and `control` reach the proxy as they were given."""
    flip = BitFlip("lb-1:storage-2", value="19.99", bit=0, ordinal=2, control=True)
    assert toxic_of(flip, TOPOLOGY).attributes == {
        "text": "19.99",
        "bit": 0,
        "ordinal": 2,
        "control": True,
    }


@pytest.mark.parametrize(
    ("changes", "says"),
    [
        ({"value": 19.99}, "value must be a text"),
        ({"value": ""}, "value must be a text"),
        ({"message": "request"}, "without message"),
        ({"field": "body"}, "without .*field"),
        ({"identity": "GET /a"}, "without .*identity"),
        ({"repair": True}, "without .*repair"),
        ({"bit": [1, 2]}, "changes one bit"),
    ],
)
def test_a_flip_by_value_takes_one_text_and_no_other_aim(changes, says):
    """An argument that a flip by value would ignore is refused."""
    with pytest.raises(FlipIdError, match=says):
        BitFlip("a:b", **{"value": "19.99", **changes})


def test_a_number_of_thousands_of_digits_is_refused():
    """A huge number in a flip id is refused in one short line that does not repeat it."""
    with pytest.raises(
        FlipIdError, match="a number of 5000 digits in a flip id is too long: at most 20"
    ) as refused:
        Flip.parse(f"1/gossip-1:gossip-2/up/state/0/version/{'9' * 5000}")
    assert len(str(refused.value)) < 100


@pytest.mark.parametrize(
    ("text", "kind", "stream", "attributes"),
    [
        (
            "1/gossip-1:gossip-2/up/state/1/version/62/repair",
            "bitflip",
            "upstream",
            {
                "wire": "gossip",
                "message": "state",
                "ordinal": 1,
                "field": "version",
                "bits": [62],
                "repair": True,
            },
        ),
        (
            "1/lb-1:storage-2/down/at/3/44/7/control",
            "bitflip",
            "downstream",
            {"connection": 3, "offset": 44, "bit": 7, "control": True},
        ),
        (
            "1/lb-1:storage-2/down/reply/2/drop_header:ETag",
            "drop_header",
            "downstream",
            {"wire": "http1", "message": "reply", "ordinal": 2, "name": "ETag"},
        ),
        (
            "1/lb-1:storage-2/down/reply/0/truncate:10",
            "truncate",
            "downstream",
            {"wire": "http1", "message": "reply", "ordinal": 0, "bytes": 10},
        ),
    ],
)
def test_a_flip_becomes_one_toxic(text, kind, stream, attributes):
    """A flip becomes one toxic on its link's proxy."""
    toxic = toxic_of(Flip.parse(text), TOPOLOGY)
    assert (toxic.link, toxic.kind, toxic.stream) == (text.split("/")[1], kind, stream)
    assert toxic.attributes == attributes


@pytest.mark.parametrize(("count", "is_listed"), [(0, False), (1, True), (12, True), (13, False)])
def test_the_error_for_an_unknown_caller_lists_the_links_if_they_are_few(count, is_listed):
    """The error lists the links only if there are few, since a long list would hide it."""
    known = {f"web:db-{number}": "postgres" for number in range(count)}
    links = SimpleNamespace(wires=lambda caller=None: {} if caller else known)
    with pytest.raises(FlipIdError, match="there are web:db-0" if is_listed else "names them"):
        check_flip(Flip.parse("1/wbe:db-0/up/query/0/sql/1"), links)


@pytest.mark.parametrize("aim", [{"value": "19.99"}, {"message": "request"}, {"bit": 0}])
def test_a_flip_of_a_write_takes_no_other_aim(aim):
    """The other aim would be ignored."""
    with pytest.raises(FlipIdError, match="finds its own place"):
        BitFlip("lb-1:storage-2", write=True, **aim)
