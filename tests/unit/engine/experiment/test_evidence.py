"""What counts as noticed on the wire: only what no unharmed run shows."""

import msgspec
import pytest
from check_samples import LINK, exchange, reply, sent, shot

from straybit.engine.experiment.wire_evidence import locate, wire_evidence
from straybit_faults.wire import Direction

ASKED = (sent("GET order:7", b"*2"), reply("GET order:7", b"$5\r\n19.99\r\n"))


def evidence(flip, seen, unharmed):
    """What the links showed only in the run with the flip."""
    return wire_evidence(flip, locate(flip, seen), [locate(flip, one) for one in unharmed])


def test_nothing_new_is_no_evidence():
    """An error, a closed connection or a repeated request is not evidence
    if unharmed runs have it too.
    """
    run = exchange(
        *ASKED,
        *ASKED,
        reply("INCR name", b"-ERR value is not an integer\r\n"),
        closed=[(0, "client")],
    )
    assert evidence(shot(), run, [run]) == ()


def test_an_error_reply():
    """An error reply is evidence, reported with its code, if unharmed runs have fewer errors."""
    error = reply("INCR name", b"-WRONGTYPE Operation\r\n")
    assert evidence(shot(), exchange(*ASKED, error), [exchange(*ASKED)]) == (
        f"{LINK} answered with the error WRONGTYPE",
    )
    assert evidence(shot(), exchange(*ASKED, error, error), [exchange(*ASKED, error)])


@pytest.mark.parametrize(
    ("status", "is_error"),
    [(200, False), (400, True), (404, False), (410, False), (415, True), (422, True), (503, True)],
)
def test_an_http_status_that_is_an_error(status, is_error):
    """Only some HTTP statuses are evidence:
    "not found" may result from a changed name that went unnoticed.
    """
    answer = reply("GET /orders/7", b"HTTP/1.1 %d Some reason\r\n\r\n" % status, wire="http1")
    assert bool(evidence(shot(), exchange(*ASKED, answer), [exchange(*ASKED)])) == is_error


def test_the_connection_of_the_flipped_message_was_lost():
    """Only the loss of the flipped message's connection is evidence,
    since others may end at any time.
    """
    unharmed = [exchange(*ASKED)]
    assert evidence(shot(), exchange(*ASKED, closed=[(0, "client")]), unharmed) == (
        "the client closed the connection",
    )
    assert evidence(shot(), exchange(*ASKED, closed=[(1, "client")]), unharmed) == ()


def test_who_closes_first_after_the_last_message_is_chance():
    """Which side closes first is not evidence,
    unless the connection carried less than usual or was reset.
    """
    unharmed = [exchange(*ASKED, closed=[(0, "server")])]
    assert evidence(shot(), exchange(*ASKED, closed=[(0, "client")]), unharmed) == ()
    assert evidence(shot(), exchange(*ASKED, closed=[(0, "reset")]), unharmed)
    longer = [exchange(*ASKED, *ASKED, closed=[(0, "server")])]
    assert evidence(shot(), exchange(*ASKED, closed=[(0, "client")]), longer)


def test_a_client_need_not_wait_for_the_last_bytes_of_an_unknown_protocol():
    """The server says goodbye; a client that misses more than that has given up."""
    data, goodbye = (reply("data", bytes(size), wire="turns") for size in (900, 8))
    unharmed = [exchange(data, goodbye, closed=[(0, "server")])]
    flip = msgspec.structs.replace(shot("data"), wire="turns")
    assert evidence(flip, exchange(data, closed=[(0, "client")]), unharmed) == ()
    cut = reply("data", bytes(800), wire="turns")
    assert evidence(flip, exchange(cut, closed=[(0, "client")]), unharmed) == (
        "the client closed the connection",
    )


def test_a_server_may_need_fewer_bytes_for_the_same_conversation():
    """rsync's frames depend on timing.

    A server that closes instead of its last, short reply has still refused.
    """
    data, tighter, cut, done = (
        reply("data", bytes(size), wire="turns") for size in (900, 892, 800, 2)
    )
    thanks = sent("data", b"thanks", wire="turns")
    unharmed = [exchange(data, thanks, done, closed=[(0, "client")])]
    flip = msgspec.structs.replace(shot("data"), wire="turns")
    assert evidence(flip, exchange(tighter, thanks, done, closed=[(0, "server")]), unharmed) == ()
    for early in ((data, thanks), (cut, thanks, done)):
        assert evidence(flip, exchange(*early, closed=[(0, "server")]), unharmed) == (
            f"{LINK} closed the connection",
        )


def test_a_server_that_closes_after_its_last_reply_may_do_so_after_the_test():
    """A close after the last reply is not evidence, since unharmed runs may miss it,
    but an early close is.
    """
    closed = exchange(*ASKED, closed=[(0, "server")])
    assert evidence(shot(), closed, [exchange(*ASKED)]) == ()
    nothing = exchange(ASKED[0], reply("GET order:7", b"$-1\r\n"), closed=[(0, "server")])
    assert evidence(shot(), nothing, [exchange(*ASKED)]) == ()
    assert evidence(shot(), closed, [exchange(*ASKED, *ASKED)]) == (
        f"{LINK} closed the connection",
    )


def test_a_tls_server_that_answers_with_an_alert_lost_the_connection():
    """TLS 1.3 encrypts it, so it looks like a reply, but a short one."""
    flip = msgspec.structs.replace(
        shot(), wire="tls", message="application_data", kind="application_data"
    )
    asked, answer, alert = (
        msgspec.structs.replace(reply("application_data", data), kind="application_data")
        for data in (b"request", b"a long reply", b"alert")
    )
    lost = exchange(asked, alert, closed=[(0, "server")])
    assert evidence(flip, lost, [exchange(asked, answer)]) == (f"{LINK} closed the TLS connection",)


def test_the_request_was_sent_again():
    """A driver that retries has noticed, although the test passes."""
    assert evidence(shot(), exchange(*ASKED, *ASKED), [exchange(*ASKED)]) == (
        "the client sent GET order:7 again",
    )


def test_a_stream_in_more_pieces_than_before_was_not_sent_again():
    """Where the protocol is unknown, timing decides how many messages the same bytes make."""
    answer = reply("data", b"3456", wire="turns")
    whole = exchange(sent("data", b"12", wire="turns"), answer)
    pieces = exchange(sent("data", b"1", wire="turns"), sent("data", b"2", wire="turns"), answer)
    assert evidence(shot("data"), pieces, [whole]) == ()


def test_a_request_that_is_another_one_in_each_run_was_not_sent_again():
    """A request that differs in each run,
    such as one with a timestamp, is a retry only if it is sent twice.
    """
    flip = shot("SET now", direction=Direction.UP)
    runs = [exchange(sent("SET now", b"1")), exchange(sent("SET now", b"2"))]
    assert evidence(flip, exchange(sent("SET now", b"3")), runs) == ()
    assert evidence(flip, exchange(sent("SET now", b"3"), sent("SET now", b"3")), runs)
