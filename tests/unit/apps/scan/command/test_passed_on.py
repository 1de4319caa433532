"""The values that a command passes on are flipped first."""

from __future__ import annotations

import msgspec
import pytest
from check_samples import exchange, reply, sent

from straybit.apps.scan.command.passed_on import MAX_KEPT, as_a_whole, passed_on
from straybit.engine.capture.recording import record
from straybit.engine.state.facts import expect


def kept(*messages, found):
    """The values that are also in what the command left behind."""
    run = exchange(*messages)
    recording = passed_on(record("it", [(run, 0.1)] * 3), [expect([{"file": found}] * 2), None])
    return {
        (target.kind, target.sent.direction.value) for target in recording.targets if target.values
    }


def test_data_is_what_reappears():
    """Only values that reappear in the result are data, not requests or unused answers."""
    asked = sent("GET price", b"price"), reply("GET price", b"19.99"), reply("GET other", b"12.34")
    assert kept(*asked, found="price: 19.99") == {("GET price", "down")}


def test_data_may_also_be_sent():
    """A value that the command sends counts as data if the server stores it."""
    assert kept(sent("SET price", b"19.99"), reply("SET price", b"OK"), found="19.99") == {
        ("SET price", "up")
    }


def test_encrypted_data_is_in_the_largest_messages():
    """If no data reappears, the largest messages are taken as encrypted data, except for tests."""
    listed, pack = reply("GET keys", b"some keys"), reply("GET pack", b"Zm9v" * 100)
    assert kept(sent("GET pack"), listed, pack, found="text") == {("GET pack", "down")}
    recording = record("it", [(exchange(listed, pack), 0.1)] * 3)
    assert passed_on(recording, [None, None]).targets == ()


def test_a_number_does_not_reappear_within_a_longer_one():
    """A size in a listing is no data just because its digits are part of a file's time,
    or of another number.
    """
    listed, pack = reply("GET size", b"495"), reply("GET pack", b"Zm9v" * 100)
    for longer in ("1798276495123", "4950 bytes", "1495"):
        assert kept(listed, pack, found=longer) == {("GET pack", "down")}
    assert kept(listed, pack, found="1495,495,4950") == {("GET size", "down")}


def test_a_row_is_found_by_its_columns():
    """A restore sends rows, and the state of a database has a fact for each column."""
    sents = (
        sent("COPY account", b"1\towner 1\t9.99\n2\tann\t9.99\n"),
        sent("COPY other", b"1\towner 2\t19.99"),
    )
    assert kept(*sents, found="owner 1") == {("COPY account", "up")}


def test_only_some_of_many_equal_messages_are_searched_for():
    """Only some of many equal messages are searched for,
    since searching for all would take quadratic time.
    """
    rows = [reply("COPY account", b"row %d" % number) for number in range(10 * MAX_KEPT)]
    recording = record("it", [(exchange(*rows), 0.1)] * 3)
    found = "\n".join(row.data.decode() for row in rows)
    kept = passed_on(recording, [expect([{"file": found}] * 2)])
    assert sum(bool(target.values) for target in kept.targets) == MAX_KEPT


def test_only_what_follows_the_login_of_an_unknown_protocol_is_flipped_as_a_whole():
    """A command whose values all vary does not get flips in its password,
    or in the fields of a known protocol.
    """

    def run(number):
        asked, answer = (
            sent("data", b"root secret", wire="turns"),
            reply("data", b"%d" % number, wire="turns"),
        )
        known = reply("GET now", b"%d" % number, connection=1)
        return exchange(asked, msgspec.structs.replace(answer, turn=1), known), 0.1

    targets = as_a_whole(record("it", [run(11), run(12), run(13)])).targets
    assert [(target.sent.wire, target.sent.data) for target in targets if target.values] == [
        ("turns", b"13")
    ]


@pytest.mark.parametrize(
    ("answer", "flipped"),
    [
        (lambda noise: noise + b"(7)" + noise, "whole"),
        (lambda noise: noise + b"(1999)" + noise, b"1999"),
        (lambda _: b"\xff(7)\xff", b"7"),
    ],
    ids=["a digit in noise", "a number in noise", "a digit in a constant message"],
)
def test_a_digit_that_encrypted_messages_share_by_chance_is_no_value(answer, flipped):
    """Messages that differ in each run are flipped as a whole,
    unless they share more than chance explains.
    """

    def run(number):
        noise = bytes([0x80 + number] * 8)
        asked, said = sent("data", noise, wire="turns"), reply("data", answer(noise), wire="turns")
        return exchange(asked, msgspec.structs.replace(said, turn=1)), 0.1

    (target,) = (
        one for one in as_a_whole(record("it", [run(1), run(2), run(3)])).targets if one.values
    )
    (value,) = target.values
    assert target.sent.data[value.at : value.at + value.length] == (
        target.sent.data if flipped == "whole" else flipped
    )
