"""Where a login ends if the protocol is unknown."""

import msgspec
from check_samples import exchange, reply, sent

from straybit.capture.recording import record


def conversation(*texts, first=0, connection=0):
    """The messages of one connection: `>` is from the client."""
    messages = []
    for turn, text in enumerate(texts, first):
        make = sent if text[:1] == b">" else reply
        one = make("data", text[1:], wire="turns", connection=connection, at=float(turn))
        messages.append(msgspec.structs.replace(one, kind="data", turn=turn))
    return messages


def values(*messages):
    """Names and contents of what would be flipped."""
    found = record("test", [(exchange(*messages), 0.1)] * 3).targets
    return {
        (one.name, target.sent.data[one.at :][: one.length])
        for target in found
        for one in target.values
    }


def test_nothing_is_flipped_before_the_login_ends():
    """A server that speaks first greets; it answers a login and settings alike."""
    found = values(
        *conversation(
            b"<MySQL 8.0", b">root shop1", b"<\0\0OK", b">AUTOCOMMIT 0", b"<\0\0OK", b">SELECT price", b"<price 19.99",
            b">SELECT stock", b"<stock 250",
        )
    )  # fmt: skip
    assert {text for _, text in found} == {b"price", b"19.99", b"SELECT", b"stock", b"250"}


def test_a_login_with_several_steps_is_not_flipped():
    """Its steps differ between runs, and its answers in size."""
    runs = [
        exchange(
            *conversation(
                b">HELLO ann", b"<SCRAM", b">proof " + salt, b"<salted " + salt * 2, b">final " + salt, b"<welcome",
                b">SELECT price", b"<price 19.99", b">SELECT stock", b"<stock 250",
            )
        )
        for salt in (b"kwxa", b"pfiu", b"zohc")
    ]  # fmt: skip
    found = record("test", [(run, 0.1) for run in runs]).targets
    texts = {target.sent.data[one.at :][: one.length] for target in found for one in target.values}
    assert texts == {b"stock", b"250"}


def test_the_answer_to_the_only_request_is_flipped():
    """If a connection has one request,
    which might be a login, only its answer is flipped, named by the request.
    """
    price = conversation(b">price apples", b"<19.99")
    stock = conversation(b">stock apples", b"<250", connection=1)
    assert values(*price, *stock) == {("numbers of price", b"19.99"), ("numbers of stock", b"250")}


def test_a_connection_from_a_fixture_is_already_logged_in():
    """A connection opened by a fixture is already logged in,
    so its first request can be flipped.
    """
    assert ("text of price", b"apples") in values(
        *conversation(b">price apples", b"<19.99", first=4)
    )
