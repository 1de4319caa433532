"""The hops that are found in applications that are only functions; see test_verdicts.py, too."""

import base64
import zlib

import pytest

from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.tracer import ValueTracer
from straybit.backends import BackendError
from straybit.engine.experiment.runner import Failure
from straybit.targets.compose.description.links import ComposeLink
from straybit_faults.wire import Direction

from .fakes import Network, Services, recorded, verdicts

pytestmark = pytest.mark.usefixtures("no_waits")

LETTERS = bytes.maketrans(b"0123456789", b"ABCDEFGHIJ")
ENCRYPTED = b"\x16\x03\x01\x00\x01\x01" + b"\x17\x03\x03\x00\x04abcd"
"""The beginning of a TLS handshake, and a record with data."""


def test_a_chunked_message_gets_a_verdict():
    """A value in a chunked body is judged like any other."""

    def play(network):
        head = b"POST /orders HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        network.send("test:web", head + b'10\r\n{"price": 19.99}\r\n0\r\n\r\n')
        network.send("test:web", b"HTTP/1.1 204 No Content\r\n\r\n", Direction.DOWN)

    assert verdicts(play) == ["test web unnoticed"]


def test_a_wrong_value_that_goes_on_beside_an_id_is_not_harmless():
    """A wrong value counts as passed on even if the next message differs in every run."""

    def play(network):
        price = network.post("test:web", b"19.99")
        network.post("web:db", b"insert into invoice values (%d, %s)" % (next(network.ids), price))

    assert verdicts(play) == ["test web unnoticed", "web db unnoticed"]


def test_a_changed_upload_that_goes_on_beside_an_id_is_not_harmless():
    """The changed bytes are recognised in the next message."""

    def play(network):
        file = network.post("test:web", bytes(range(256)))
        network.post("web:store", b"--%d\r\n%s" % (next(network.ids), file))

    tracer = recorded(play)
    assert [hop.verdict for hop in tracer.follow(tracer.values()[0])] == ["unnoticed"] * 2


def test_an_upload_can_be_chosen_by_the_name_that_is_offered():
    """`--follow` accepts the name under which an upload is listed among the other values."""
    tracer = recorded(
        lambda network: network.post("web:store", network.post("test:web", bytes(range(256))))
    )
    (upload,) = tracer.values("the upload of 256 bytes")
    assert [hop.verdict for hop in tracer.follow(upload)] == ["unnoticed", "unnoticed"]


def test_a_checksum_is_not_offered_as_a_value():
    """A text with a similar name is."""
    order = b'{"price": 19.99, "crc": 3632233996, "signature": "Kind regards"}'
    tracer = recorded(lambda network: network.post("web:store", network.post("test:web", order)))
    assert tracer.values() == ["19.99", "Kind regards"]


def test_a_gap_only_voids_what_rests_on_unseen_traffic():
    """The wrong value may have left through the gap, so no hop is harmless. Holes still count."""

    def play(network):
        network.request("test:web", b"19.99")
        network.post("web:store", b"insert into invoice values (%d, 19.99)" % next(network.ids))
        network.reply("test:web")

    services = Services()
    assert verdicts(play, services) == ["test web harmless", "web store unnoticed"]
    services.proxies.gaps = lambda: {"store"}
    assert verdicts(play, services) == ["test web unseen", "web store unnoticed"]


def test_only_the_services_with_messages_need_a_log():
    """A rejection by one of them would go unseen."""

    def play(network):
        network.post("test:web", b"19.99")

    services = Services()
    services.without_log = lambda: ["cron"]
    assert verdicts(play, services)
    services.without_log = lambda: ["cron", "web"]
    with pytest.raises(BackendError, match="needs the log of web,"):
        verdicts(play, services)


@pytest.mark.parametrize("spelled", [b"two%20apples", b"two+apples"])
def test_a_text_is_followed_through_urls_and_forms(spelled):
    """A hop on which the value is URL-encoded belongs to the way."""
    (hop,) = recorded(lambda network: network.post("test:web", b"comment=" + spelled)).follow(
        "two apples"
    )
    assert (hop.verdict, hop.became[3:]) == ("unnoticed", " apples")


def test_an_encrypted_first_hop_is_listed():
    """If the test sends the value over TLS, that hop is reported as one that cannot be seen."""

    def play(network):
        network.send("test:web", ENCRYPTED)
        network.post("web:db", b"19.99")

    assert verdicts(play) == ["test web unseen", "web db unnoticed"]


def test_an_encrypted_login_is_no_hop():
    """If the test sends the value in the clear,
    its encrypted connections are not part of the way.
    """

    def play(network):
        network.send("test:login", ENCRYPTED)
        network.post("test:web", b"19.99")

    assert verdicts(play) == ["test web unnoticed"]


def test_the_request_of_somebody_else_is_quoted_without_its_token(monkeypatch):
    """The error about another user of the application masks secrets."""
    network = Network(None)
    monkeypatch.setattr(
        "time.sleep",
        lambda _: network.post("test:web", b"", b"/?token=sesame"),
    )
    with pytest.raises(TraceError, match=r"Another client .*\(POST /\?token=\*\*\*\)"):
        ValueTracer(network, network).record()


@pytest.mark.parametrize("is_checked", [False, True])
def test_a_value_that_is_twice_in_a_message_is_flipped_in_both_places(is_checked):
    """A hop is open if the second copy is, even if the first one is checked or unused."""
    services = Services()

    def play(network):
        shown, price = network.post("test:worker", b"19.99 19.99").split()
        services.lines += ["wrong checksum"] if is_checked and shown != b"19.99" else []
        network.post("worker:bank", b"pay (%d, %s, 19.99)" % (next(network.ids), price))

    assert verdicts(play, services) == ["test worker unnoticed", "worker bank unnoticed"]


def test_a_server_that_sent_the_value_earlier_can_end_the_way():
    """A wrong value that is written to a database is not harmless
    because another service has read it from there.
    """

    def play(network):
        network.post("web:db", network.post("catalogue:web", network.get("catalogue:db", b"19.99")))

    assert verdicts(play) == [
        "db catalogue unnoticed",
        "catalogue web unnoticed",
        "web db unnoticed",
    ]


def test_a_link_without_a_proxy_is_listed():
    """A link that bypasses the proxies is a hop that cannot be seen,
    if its caller gets the value.
    """
    tracer = recorded(lambda network: network.post("test:web", b"19.99"))
    tracer.bypasses = [ComposeLink("web", "db", 5432), ComposeLink("cron", "db", 5432)]
    _, hop = tracer.follow("19.99")
    assert (hop.sender, hop.receiver, hop.message, hop.verdict) == (
        "web",
        "db",
        "port 5432",
        "unseen",
    )
    assert (hop.flips, hop.noticed_by) == (0, "no proxy is on this link")


def test_both_ends_of_a_hop_are_restarted_in_turn_before_the_run_gives_up():
    """The error names the hop after which the test stayed broken."""
    services, prices = Services(), set()

    def play(network):
        prices.add(network.post("web:db", b"19.99"))
        return Failure(what="no invoice") if len(prices) > 1 else None

    with pytest.raises(TraceError, match="ever since a flip from web to db: no invoice"):
        recorded(play, services).follow("19.99")
    assert services.restarted == ["web", "db", "web", "db"]


def two_hops(network):
    """The price goes to web, and from there to db in a form that straybit cannot read."""
    price = network.post("test:web", b"19.99")
    network.post("web:db", b"sum=%08x" % zlib.crc32(price))


def test_the_seed_chooses_the_bits():
    """The default seed begins with the largest change, and others do not."""
    became = [recorded(two_hops).follow("19.99", seed=seed)[0].became for seed in range(4)]
    assert became[0] == "99.99"
    assert len(set(became)) > 1


@pytest.mark.parametrize("number", [0, 1])
def test_one_hop_can_be_repeated_even_if_only_flips_reveal_it(number):
    """The repeated hop gets its verdict again, and the others get none."""
    wanted = recorded(two_hops).follow("19.99")[number]
    hops = recorded(two_hops).follow("19.99", only=wanted.id)
    assert [hop for hop in hops if hop.finished] == [wanted]


def test_an_unknown_hop_cannot_be_repeated():
    """The error lists the hops that there are."""
    with pytest.raises(TraceError, match="The hop x was not seen. Hops seen: test-web-.*, web-db-"):
        recorded(two_hops).follow("19.99", only="x")


def test_a_hop_whose_time_runs_out_is_not_called_protected(monkeypatch):
    """Four refused flips of nine are no verdict: the others may get through."""
    clock = [0.0]
    monkeypatch.setattr("time.monotonic", lambda: clock[0])

    def play(network):
        is_wrong = network.request("test:web", b"19.99") != b"19.99"
        network.reply("test:web", status=400 if is_wrong else 200)
        clock[0] += is_wrong

    (hop,) = recorded(play).follow("19.99", time_s=4)
    assert (hop.verdict, hop.noticed_by) == ("unseen", "the time limit was reached")
    assert clock == [4]


def test_credentials_that_travelled_are_masked_in_a_quoted_log_line():
    """The line has only their values, so nothing in it shows that they are secrets."""
    services = Services()
    secrets = ["f00dfeed1a2b", "c0ffee77d3e4", "5e551011beef"]
    head = "POST /orders?sig={}&key={} HTTP/1.1\r\nCookie: sid={}\r\n".format(*secrets)

    def play(network):
        request = head.encode() + b"Content-Length: 5\r\n\r\n19.99"
        if network.send("web:worker", request) != request:
            services.lines.append(f"wrong checksum {' '.join(secrets)}")
        network.reply("web:worker")

    (hop,) = recorded(play, services).follow("19.99")
    assert 'worker logged "wrong checksum *** *** ***"' in hop.evidence
    assert not any(secret in repr(hop) for secret in secrets)


def test_a_price_that_differs_in_each_run_is_followed_by_its_place():
    """It is preferred to the text beside it, and to the status that the test only receives."""

    def play(network):
        price = b"%d.25" % (next(network.ids) % 80 + 11)
        order = network.post("test:web", b'{"title": "ferns", "price": %s}' % price)
        network.post("web:db", order)
        network.get("test:web", b'{"code": 200}')

    tracer = recorded(play)
    assert tracer.values() == ["price", "ferns"]
    hops = tracer.follow(tracer.values("price")[0])
    assert [(hop.field, hop.verdict) for hop in hops] == [("body/price", "unnoticed")] * 2
    assert all(".25 instead of " in hop.became for hop in hops)


def test_in_a_list_the_row_of_this_run_is_flipped():
    """The test only looks at its own row, which follows those of earlier runs."""
    rows = []

    def play(network):
        rows.append(b'{"id": %d, "price": 19.99}' % next(network.ids))
        if rows[-1] not in network.get("test:web", b"[%s]" % b", ".join(rows)):
            return Failure(what="a wrong price")
        return None

    assert verdicts(play) == ["web test test"]


def test_of_repeated_polls_the_last_is_flipped():
    """Their number differs in each run, and the test only uses the answer that says `done`."""
    wrong_prices = []

    def play(network):
        for _ in range(3 + next(network.ids) % 3):
            network.get("test:web", b'{"state": "pending", "price": 19.99}')
        answer = network.get("test:web", b'{"state": "done", "price": 19.99}')
        if b"19.99" not in answer:
            wrong_prices.append(answer)

    assert verdicts(play) == ["web test unnoticed"]
    assert len(wrong_prices) >= 2


def test_a_message_that_has_the_value_twice_has_two_hops():
    """One of them is in base64."""

    def play(network):
        task = b'{"body": "%s", "label": "19.99"}' % base64.b64encode(b'{"price": 19.99}')
        network.post("test:worker", task)

    hops = recorded(play).follow("19.99")
    assert [(hop.field, hop.spelling) for hop in hops] == [
        ("body/body/price", "base64"),
        ("body/label", "text"),
    ]


def test_the_request_for_a_token_has_no_value_to_follow():
    """It is a login, although it has no password and its answer names no token."""

    def play(network):
        token = b"%040d" % next(network.ids)
        network.request("test:web", b'{"scopes": ["everything"]}', b"/grants")
        network.post("web:db", b"everything")
        network.reply("test:web", b'{"sha1": "%s"}' % token)
        head = b"POST /notes HTTP/1.1\r\nAuthorization: %s\r\nContent-Length: 5\r\n\r\n" % token
        network.send("test:web", head + b"ferns")

    assert recorded(play).values() == ["ferns"]


def test_an_id_as_the_name_of_a_member_does_not_hide_its_value():
    def play(network):
        price = network.post("test:web", b"19.99")
        network.get("test:web", b'{"b%d": %s}' % (next(network.ids), price))

    hops = recorded(play).follow("19.99")
    assert [(hop.field, hop.verdict) for hop in hops] == [
        ("body", "unnoticed"),
        ("body/*", "unnoticed"),
    ]


def test_a_single_letter_is_followed_rather_than_an_option_in_a_url():
    """The session in that URL has no digit, and is an id all the same."""

    def play(network):
        session = b"CKWOFDI_hBegkkh_" + (b"%d" % next(network.ids)).translate(LETTERS)
        network.post("test:result", b"", b"/io?transport=polling&sid=" + session)
        network.post("web:db", network.post("test:web", b'{"vote": "b"}'))

    tracer = recorded(play)
    assert tracer.values()[0] == "b"
    assert [hop.verdict for hop in tracer.follow("b")] == ["unnoticed"] * 2
    assert tracer.follow("polling")[0].message == "POST /io?transport=polling&sid=*"
