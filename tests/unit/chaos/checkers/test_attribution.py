"""Which notice belongs to which flip: by name, or because nothing else explains it;
never from before it was sent.
"""

from types import SimpleNamespace

import msgspec
import pytest

from straybit.backends.observers import Observation
from straybit.chaos.checkers.attribution import attribute, names_of
from straybit.target import Notice
from straybit.targets.reference.receivers import notice_of
from straybit_faults.wire import Direction


def receipt(seq=0, *, crc="00000007", identity=None, sent=10.0, link="a:b", direction=Direction.UP):
    """Return a receipt with only the fields that matter here."""
    return SimpleNamespace(
        seq=seq, crc=crc, identity=identity, sent=sent, proxy=link, direction=direction
    )


def notice(name, at=10.5, by="gossip-crc", service="b"):
    """Somebody refused a message."""
    return Notice(by=by, service=service, at=at, about=name, is_damage=by != "value-bounds")


def found(receipts, notices, *, changed_names=(), recognized=()):
    """Who noticed each receipt's message."""
    names = {r.seq: names_of(r) for r in receipts}
    return attribute(
        names,
        receipts,
        notices,
        changed_names=frozenset(changed_names).union(*names.values()),
        recognized=recognized,
    )


def test_a_notice_belongs_to_the_message_it_names():
    """Each of two flips has its own notices, in order of time, by whomever."""
    one, other = receipt(), receipt(1, crc="00000008")
    late, early = notice("crc 00000007", 11), notice("crc 00000007", 10.1, by="parse", service="c")
    assert found([one, other], [late, early, notice("crc 00000008")]) == {
        0: [early, late],
        1: [notice("crc 00000008")],
    }


def test_a_notice_from_before_the_flip_was_sent_is_not_about_it():
    """A notice from before the flip is not attributed to it, by name or by elimination."""
    assert found([receipt()], [notice("crc 00000007", 9.9), notice("crc 00000001", 9.9)]) == {0: []}


@pytest.mark.parametrize("crc", [None, "00000007"])
def test_a_notice_that_no_receipt_explains_belongs_to_the_flip_without_one(crc):
    """A flip by offset has no name, and a frame that was refused in part has another."""
    assert found([receipt(crc=crc)], [notice("crc 00000001")]) == {0: [notice("crc 00000001")]}


@pytest.mark.parametrize(
    ("changed", "how"),
    [
        ({"service": "c"}, {}),
        ({"by": "value-bounds"}, {}),
        ({}, {"changed_names": ["crc 00000001"]}),
        ({}, {"recognized": [0]}),
    ],
    ids=[
        "elsewhere",
        "a value, not bytes",
        "explained by another receipt",
        "the message was read under its name",
    ],
)
def test_a_notice_with_another_explanation_is_not_taken(changed, how):
    """Only the receiver's refusal of changed bytes that nothing else accounts for is proof."""
    assert found([receipt()], [notice("crc 00000001", **changed)], **how) == {0: []}


def test_what_happens_at_the_same_instant_counts():
    """Time can stand still between a message and its refusal, as it does on virtual time."""
    for name, crc in (("crc 00000007", "00000007"), ("crc 00000001", None)):
        assert found([receipt(crc=crc)], [notice(name, 10.0)]) == {0: [notice(name, 10.0)]}


def test_every_flip_gets_what_is_left():
    """A flip that was noticed by name or never sent leaves the unnamed notices to later flips."""
    unsent, named, nameless = receipt(sent=None), receipt(1), receipt(2, crc=None)
    notices = [notice("crc 00000007"), notice("crc 00000001")]
    assert found([unsent, named, nameless], notices) == {0: [], 1: notices[:1], 2: notices[1:]}


def test_the_receiver_of_a_reply_is_the_caller():
    """Only the caller's notice counts for a flipped reply."""
    down = receipt(crc=None, direction=Direction.DOWN)
    assert found([down], [notice("crc 00000001")]) == {0: []}
    assert found([down], [notice("crc 00000001", service="a")]) == {
        0: [notice("crc 00000001", service="a")]
    }


def test_one_notice_is_given_to_one_flip():
    """Two flips without a name need two notices."""
    nameless = [receipt(crc=None), receipt(1, crc=None)]
    assert [len(each) for each in found(nameless, [notice("crc 00000001")]).values()] == [1, 0]


def test_what_nothing_else_can_have_caused_needs_no_name():
    """In a system where nothing happens by itself, every notice after the flip is about it."""
    sure = Notice(by="value-bounds", service="c", at=11, about="crc 00000002", is_sure=True)
    assert found([receipt()], [sure]) == {0: [sure]}


def test_requests_are_named_by_their_target():
    """A refusal of the GET of a damaged object is about the PUT that was damaged."""
    line = Observation(
        1.0, "storage-1", "refused", {"defence": "read-verify", "method": "GET", "target": "/b/k"}
    )
    assert {notice_of(line).about} == names_of(receipt(identity="PUT /b/k", crc=None)) == {"/b/k"}
    assert (
        notice_of(Observation(1.0, "lb-1", "request", {"method": "GET", "target": "/b/k"})) is None
    )
    assert names_of(receipt(crc=None)) == frozenset()


def test_frames_are_named_by_their_checksum():
    """Refusals and parse errors name the frame by its checksum,
    as receipts do, along with the defence.
    """
    refused = notice_of(Observation(10.5, "b", "refused", {"defence": "gossip-crc", "crc": 7}))
    assert refused == msgspec.structs.replace(notice(*names_of(receipt())), algorithm="crc32c")
    assert notice_of(Observation(10.5, "b", "parse-error", {"crc": 7})) == notice(
        "crc 00000007", by="parse"
    )


def test_a_gateways_rejection_covers_every_copy_of_that_upload():
    """The copies have longer paths. Another object is not covered, however similar its key."""
    paths = ["/d1/box/cat/1", "/d2/box/cat/1", "/d1/box+parts/cat/1/7", "/d1/box/cat/10"]
    receipts = [receipt(seq, crc=None, identity=f"PUT {path}") for seq, path in enumerate(paths)]
    rejection = Notice(by="md5", service="a", at=11, about="/box/cat/1", is_single=True)
    assert found(receipts, [rejection]) == {0: [rejection], 1: [rejection], 2: [rejection], 3: []}
