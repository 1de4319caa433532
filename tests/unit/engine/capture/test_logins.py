"""Where a login ends if the protocol is unknown."""

import msgspec
import pytest
from check_samples import exchange, reply, sent

from straybit.engine.capture.recording import record
from straybit.quoting import gate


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


@pytest.mark.parametrize(
    "login",
    [
        (b">AUTH LOGIN c2hvcA==\r\n", b"<334 UGFzc3dvcmQ6\r\n", b">TWFwbGVDYW5kbGU=\r\n"),
        (b">AUTH PLAIN AHNob3AATWFwbGVDYW5kbGU=\r\n",),
        (b">USER shop\r\n", b"<331 go on\r\n", b">PASS MapleCandle\r\n"),
        (b'>a2 LOGIN shop "MapleCandle"\r\n',),
        (b">shop\n", b"<Password: ", b">MapleCandle\n"),
    ],
)
def test_a_login_after_a_negotiation_is_neither_flipped_nor_shown(login):
    """The answers before it differ in size, which otherwise marks the end of a login."""
    gate.forget()
    negotiation = (b"<220 mail", b">EHLO web", b"<250 many features", b">NOOP", b"<250")
    found = values(*conversation(*negotiation, *login, b"<235 welcome", b">OWES 19.99"))
    assert found == {("text of OWES", b"OWES"), ("numbers of OWES", b"19.99")}
    assert gate.mask("wrong: MapleCandle") == "wrong: ***"
    gate.forget()


def test_a_request_with_a_known_password_belongs_to_the_login():
    """A binary protocol has no telling words, but its password is in the environment."""
    gate.learn("QUEUE_PASSWORD", "MapleCandle")
    negotiation = (b">\1versions", b"<\1one two", b">\2mechanisms", b"<\2plain")
    login = (b">\3shop\0MapleCandle", b"<\3fine")
    found = values(*conversation(*negotiation, *login, b">\4put 19.99"))
    gate.forget()
    assert {text for _, text in found} == {b"put", b"19.99"}
