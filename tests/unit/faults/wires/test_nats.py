"""The wire `nats`, with what clients and the server send."""

from __future__ import annotations

import pytest
from talks import heard, sides

from straybit.engine.capture.messages import is_setup
from straybit.testing import check_wire
from straybit_faults.wires import find_wire, recognise_wire

HELLO = (b'<INFO {"server_id":"NA"}\r\n', b'>CONNECT {"verbose":false}\r\nPING\r\n', b"<PONG\r\n")
INBOX = b"_INBOX.zaOfQweRtzUiOpAsDfGhJk.xYz"


def test_messages_have_the_name_of_their_subject() -> None:
    """The same one passes twice, from its sender and to its receiver."""
    found = heard(
        "nats", *HELLO, b">PUB orders.new 5\r\n19.99\r\n", b"<MSG orders.new 1 5\r\n19.99\r\n"
    )
    assert [one.identity for one in found[-2:]] == ["publish orders.new", "delivery orders.new"]
    assert found[-1].values == {"subject": b"orders.new", "payload": b"19.99"}
    assert b"39.99" in found[-1].flipped("payload")


def test_an_answer_has_the_name_of_its_request() -> None:
    """An answer is named after its request,
    since its own subject is random, has no digit and is not data.
    """
    asked = b">PUB price " + INBOX + b" 5\r\napple\r\n"
    answer = b"<MSG " + INBOX + b' 2 16\r\n{"price": 19.99}\r\n'
    found = heard("nats", *HELLO, asked, answer)[-1]
    assert (found.identity, found.values) == ("delivery reply to price", {"price": b"19.99"})
    served = heard(
        "nats", *HELLO, b"<MSG price 1 " + INBOX + b" 1\r\nx\r\n", b">PUB " + INBOX + b" 1\r\ny\r\n"
    )
    assert served[-1].identity == "publish reply to price"
    assert heard("nats", *HELLO, answer)[-1].identity == "delivery _INBOX.*.xYz"


def test_headers() -> None:
    """Each header is a separate value."""
    text = b"NATS/1.0\r\nowner: bob\r\n\r\n"
    sent = heard(
        "nats", *HELLO, b">HPUB a %d %d\r\n%s19.99\r\n" % (len(text), len(text) + 5, text)
    )[-1]
    assert sent.values == {"subject": b"a", "headers.owner": b"bob", "payload": b"19.99"}


def test_errors() -> None:
    """Connection errors, unanswered requests and JetStream errors count as errors,
    but a 404 is an answer.
    """
    assert (
        heard("nats", *HELLO, b"<-ERR 'Permissions Violation'\r\n")[-1].error
        == "Permissions Violation"
    )
    alone = b"<HMSG " + INBOX + b" 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n"
    assert heard("nats", *HELLO, alone)[-1].error == "503"
    for code in (400, 404):
        text = b'{"type":"io.nats.jetstream.api.v1.pub_ack","error":{"code":%d}}' % code
        found = heard("nats", *HELLO, b"<MSG " + INBOX + b" 1 %d\r\n%s\r\n" % (len(text), text))[-1]
        assert found.error == ("" if code == 404 else "400")


def test_acknowledgements_have_no_numbers() -> None:
    """An acknowledgement has no data,
    and its identity omits the counters and times in its subject.
    """
    subject = b"$JS.ACK.ORDERS.worker.1.1.1.1798115129945496409.0"
    ack = heard(
        "nats", *HELLO, b"<MSG orders 1 %s 1\r\n7\r\n" % subject, b">PUB %s 4\r\n+ACK\r\n" % subject
    )[-1]
    assert (ack.identity, ack.values) == ("publish acknowledgement", {})


def test_tls_begins_after_the_first_line() -> None:
    """TLS begins directly after the server's first line."""
    found = heard("nats", HELLO[0], b">\x16\3\1\0\5\1....", b"<\x16\3\3\0\5\2....\x17\3\3\0\3abc")
    assert [one.kind for one in found] == ["info", "handshake", "handshake", "application_data"]


def test_the_wire_is_sound() -> None:
    """The wire passes `check_wire`, and is recognised from the server's first line."""
    check_wire(
        find_wire("nats"),
        *sides(*HELLO, b">PUB a b 2\r\nxy\r\n", b"<MSG b 1 2\r\nxy\r\n+OK\r\n-ERR 'x'\r\n"),
    )
    assert recognise_wire(b"", HELLO[0][1:]) == "nats"


def answered(subject: bytes, payload: bytes, *headers: bytes) -> tuple[bytes, ...]:
    """A request, and its answer."""
    head = b"\r\n".join([b"NATS/1.0", *headers, b"", b""]) if headers else b""
    line = b"HMSG %s 1 %d" % (INBOX, len(head)) if head else b"MSG %s 1" % INBOX
    answer = b"<%s %d\r\n%s\r\n" % (line, len(head + payload), head + payload)
    return (*HELLO, b">PUB %s %s 0\r\n\r\n" % (subject, INBOX), answer)


@pytest.mark.parametrize(
    ("answer", "code"),
    [
        (
            [
                b'{"error":{"code":400,"err_code":10060,"description":"no"},"stream":"ORDERS","seq":0}'
            ],
            "400",
        ),
        ([b"", b"Nats-Service-Error: no", b"Nats-Service-Error-Code: 500"], "500"),
        ([b'{"error":{"code":7}}'], ""),
    ],
)
def test_refusals_of_streams_and_services(answer: list[bytes], code: str) -> None:
    """The refusals of a stream and of a service are errors,
    but an application's own JSON is not.
    """
    assert heard("nats", *answered(b"orders.new", *answer))[-1].error == code


def test_a_value_from_a_bucket_is_data() -> None:
    """A value that is read from a key-value bucket is data,
    but the server's headers and credentials are not.
    """
    headers = (b"Nats-Sequence: 12", b"Authorization: Bearer abc")
    found = heard(
        "nats", *answered(b"$JS.API.DIRECT.GET.KV_shop.$KV.shop.price", b"19.99", *headers)
    )[-1]
    assert (is_setup(found), found.values) == (False, {"payload": b"19.99"})


def test_long_words_in_a_subject_are_not_generated() -> None:
    """A long name in camel case stays in the identity."""
    found = heard("nats", *HELLO, b">PUB shop.OrderPaymentCompleted 0\r\n\r\n")[-1]
    assert found.identity == "publish shop.OrderPaymentCompleted"
