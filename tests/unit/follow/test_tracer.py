"""Verdicts on the hops of applications that are only functions, without sockets or processes."""

import base64
import itertools
import zlib
from collections import Counter
from types import SimpleNamespace

import pytest

from straybit.capture.messages import TrafficReader
from straybit.experiment.runner import Failure
from straybit.follow.baseline import IDLE_S
from straybit.follow.errors import TraceError
from straybit.follow.tracer import ValueTracer
from straybit.quoting.complaints import Complaint
from straybit.target import Exit
from straybit.targets.compose.hints import Hints
from straybit.targets.compose.links import ComposeLink
from straybit.targets.compose.services import ComposeServices
from straybit_faults.aim import places_of
from straybit_faults.identity import matches
from straybit_faults.receipt import Receipt
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.traffic import TrafficEvent
from straybit_faults.values.flips import message_bit, ranked_flips
from straybit_faults.wire import Direction

ENCRYPTED = b"\x16\x03\x01\x00\x01\x01" + b"\x17\x03\x03\x00\x04abcd"
"""The beginning of a TLS handshake, and a record with data."""


class Network:
    """The proxies and the test command of a tracer.

    `play` is one run of the application, and gets this object.
    """

    def __init__(self, play):
        self.play = play
        self.ids = itertools.count(100_000)
        self.receipt = None
        self._clock = itertools.count(1)
        self._passages, self._offsets, self._aim, self._hit = [], Counter(), None, None

    def send(self, link, data, direction=Direction.UP):
        """Return what the receiver gets."""
        time = next(self._clock)
        self._passages.append(
            TrafficEvent(
                seq=time,
                t=time,
                proxy=link,
                connection=0,
                event="data",
                direction=direction,
                data=data,
            )
        )
        got = bytearray(data)
        for byte, bit, details in self._flips_in(link, direction, data):
            got[byte] ^= 1 << bit
            offset = self._offsets[link, direction] + byte
            changed = {"offset": offset, "before": data[byte], "after": got[byte]}
            self._hit = (time, Receipt(link=link, direction=direction, **changed, **details))
        self._offsets[link, direction] += len(data)
        return bytes(got)

    def _flips_in(self, link, direction, data):
        """Yield the byte and bit that the armed toxic flips in the latest message, if any."""
        if self._aim is None or self._aim[:2] != (link, direction):
            return
        toxic, ordinals = self._aim[2:]
        if toxic.content:
            for at in places_of(toxic.content, data):
                if next(ordinals) == 0:
                    yield at + toxic.bit // 8, toxic.bit % 8, {}
            return
        message = TrafficReader().read(self._passages).messages[-1]
        if not matches(toxic.identity or "*", message.identity):
            return
        for match in toxic.value_aim.select(message.data, message.leaves):
            if next(ordinals) == 0:
                flips = ranked_flips(message, match.leaf)
                flip = flips[toxic.choice % len(flips)]
                byte, bit = divmod(message_bit(message.field(match.leaf.field), flip.bit), 8)
                texts = {"was": flip.was, "became": flip.became, "refused_by": flip.refused_by}
                yield byte, bit, texts

    def post(self, link, body, target=b"/orders"):
        """Return the body that the callee gets."""
        head = b"POST %s HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % (target, len(body))
        return self.send(link, head + body)[len(head) :]

    def get(self, link, body):
        """Return the body that the caller gets."""
        self.send(link, b"GET /next HTTP/1.1\r\n\r\n")
        head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body)
        return self.send(link, head + body, Direction.DOWN)[len(head) :]

    def arm(self, like, aim):
        toxic = read_attributes("bitflip", aim, like.direction)
        self._aim = like.link, like.direction, toxic, itertools.count(-toxic.ordinal)

    def exchange(self):
        found = TrafficReader().read(self._passages)
        time, self.receipt = self._hit or (0, None)
        for sent in (sent for sent in found.messages if sent.at == time):
            self.receipt.message, self.receipt.identity = sent.kind, sent.identity
        self._passages, self._offsets, self._aim, self._hit = [], Counter(), None, None
        return found

    def prepare(self, subject):
        pass

    def call(self, limit_s, cut):
        return self.play(self)

    def state(self):
        pass

    def finish(self, limit_s, cut):
        pass


class Services(ComposeServices):
    """Containers without a `reset`.

    `lines` is the log of the worker, and `rows` what the `state` of db prints.
    """

    def __init__(self):
        self.hints = Hints(state={"db": "print"})
        self.names = []
        self.lines = []
        self.rows = set()
        self.exited = []
        self.restarted = []
        self.proxies = SimpleNamespace(gaps=set, aims_at_paths=True)

    def exits(self):
        return tuple(self.exited)

    def revive(self, restart=()):
        self.restarted += restart

    def complaints(self):
        while self.lines:
            yield Complaint("worker", self.lines.pop(0))

    def shell(self, service, command):
        return b"\n".join(self.rows).decode()


def _only_failure(returned):
    return returned if isinstance(returned, Failure) else None


def recorded(play, services=None, *, idle_s=0.0, **limits):
    """A tracer that has run its test without a flip.

    By default it does not wait for traffic before the test.
    """
    network = Network(lambda network: _only_failure(play(network)))
    tracer = ValueTracer(network, network, services, idle_s=idle_s, **limits)
    tracer.record()
    return tracer


def verdicts(play, services=None, **limits):
    """The hops of 19.99, in words."""
    hops = recorded(play, services, **limits).follow("19.99")
    return [f"{hop.sender} {hop.receiver} {hop.verdict}" for hop in hops]


def test_a_chunked_message_gets_a_verdict():
    """A value in a chunked body is judged like any other."""

    def play(network):
        head = b"POST /orders HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        network.send("test:web", head + b'10\r\n{"price": 19.99}\r\n0\r\n\r\n')

    assert verdicts(play) == ["test web unnoticed"]


def test_a_wrong_value_that_goes_on_beside_an_id_is_not_harmless():
    """A wrong value counts as passed on even if the next message differs in every run."""

    def play(network):
        price = network.post("test:web", b"19.99")
        network.post("web:db", b"insert into invoice values (%d, %s)" % (next(network.ids), price))

    assert verdicts(play) == ["test web unnoticed", "web db unnoticed"]


def test_a_changed_upload_that_goes_on_beside_an_id_is_not_harmless():
    """A hop is not harmless if the value is missing from a message that usually has it."""

    def play(network):
        file = network.post("test:web", bytes(range(256)))
        network.post("web:store", b"--%d\r\n%s" % (next(network.ids), file))

    tracer = recorded(play)
    assert [hop.verdict for hop in tracer.follow(tracer.values()[0])] == ["unseen", "unnoticed"]


def test_an_upload_can_be_chosen_by_the_name_that_is_offered():
    """`--follow` accepts the name under which an upload is listed among the other values."""
    tracer = recorded(
        lambda network: network.post("web:store", network.post("test:web", bytes(range(256))))
    )
    (upload,) = tracer.values("the upload of 256 bytes")
    assert [hop.verdict for hop in tracer.follow(upload)] == ["unnoticed", "unnoticed"]


def test_a_value_that_the_receiver_replaces_is_harmless():
    """A hop is harmless if the right value goes on whatever arrived."""

    def play(network):
        network.post("test:web", b"19.99")
        network.post("web:db", b"insert into invoice values (%d, 19.99)" % next(network.ids))
        network.get("web:db", b"19.99")

    assert verdicts(play) == ["test web harmless", "web db unnoticed", "db web harmless"]


def test_a_gap_only_voids_what_rests_on_unseen_traffic():
    """The wrong value may have left through the gap, so no hop is harmless. Holes still count."""

    def play(network):
        network.post("test:web", b"19.99")
        network.post("web:store", b"insert into invoice values (%d, 19.99)" % next(network.ids))

    services = Services()
    assert verdicts(play, services) == ["test web harmless", "web store unnoticed"]
    services.proxies.gaps = lambda: {"store"}
    assert verdicts(play, services) == ["test web unseen", "web store unnoticed"]


def test_a_consumer_at_the_end_of_the_way_is_not_called_harmless():
    """A service that fetches the value and keeps it out of sight is judged like one
    that is sent it.
    """

    def play(network):
        network.get("mailer:queue", network.post("test:queue", b"19.99"))

    assert verdicts(play) == ["test queue unnoticed", "queue mailer unnoticed"]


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


@pytest.mark.parametrize(
    ("times", "verdict", "words"),
    [
        (1, "noticed", "worker: wrong checksum"),
        (2, "unseen", 'worker also reported "wrong checksum" without a flip'),
    ],
)
def test_a_complaint_that_comes_again_without_a_flip_is_no_hole(times, verdict, words):
    """A worker that retries a damaged order during the next run is not reported
    as one that noticed nothing.
    """
    services, retries = Services(), []

    def play(network):
        if network.post("test:worker", b"19.99") != b"19.99":
            retries[:] = ["wrong checksum"] * times
        services.lines += [retries.pop()] if retries else []

    (hop,) = recorded(play, services).follow("19.99")
    assert (hop.verdict, hop.noticed_by.partition(";")[0]) == (verdict, words)


@pytest.mark.parametrize("is_checked", [False, True])
def test_a_value_that_is_twice_in_a_message_is_flipped_in_both_places(is_checked):
    """A hop is open if the second copy is, even if the first one is checked or unused."""
    services = Services()

    def play(network):
        shown, price = network.post("test:worker", b"19.99 19.99").split()
        services.lines += ["wrong checksum"] if is_checked and shown != b"19.99" else []
        network.post("worker:bank", b"pay (%d, %s, 19.99)" % (next(network.ids), price))

    assert verdicts(play, services) == ["test worker unnoticed", "worker bank unnoticed"]


def test_damage_that_stays_in_the_state_is_not_blamed_on_later_hops():
    """Without a `reset`, a hop whose flips change nothing is no hole,
    and the reason says what to do.
    """
    services = Services()

    def play(network):
        services.rows.add(network.post("test:db", b"19.99"))
        network.post("test:web", b"19.99")
        network.post("web:bank", b"19.99")

    hops = recorded(play, services).follow("19.99")
    assert [hop.verdict for hop in hops] == ["unnoticed", "unseen", "unnoticed"]
    assert hops[1].noticed_by == "db still holds earlier damage; add a `reset`"


@pytest.mark.parametrize(("show", "verdict"), [(b" ".join, "harmless"), (max, "unseen")])
def test_damage_that_stays_in_messages_is_not_blamed_on_later_hops(show, verdict):
    """Wrong values that a server still returns do not show that a later flip went on."""
    rows = set()

    def play(network):
        rows.add(network.post("test:db", b"19.99"))
        network.post("test:web", b"19.99")
        network.post("web:bank", b"19.99")
        network.get("test:db", show(sorted(rows)))

    assert verdicts(play, max_unprotected=2)[:2] == ["test db unnoticed", f"test web {verdict}"]


def test_work_that_starts_after_the_test_is_followed(monkeypatch):
    """The way includes what a worker does half a second after the test has ended."""
    jobs = []

    def play(network):
        price = network.post("test:worker", b"19.99")
        jobs[:] = [lambda: network.post("worker:db", price)]

    monkeypatch.setattr("time.sleep", lambda seconds: seconds > 0.5 and jobs and jobs.pop()())
    assert verdicts(play, idle_s=IDLE_S) == ["test worker unnoticed", "worker db unnoticed"]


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


def test_an_exit_counts_as_a_complaint():
    """A service that exits whenever the value is wrong has noticed."""
    services = Services()

    def play(network):
        if network.post("test:worker", b"19.99") != b"19.99":
            services.exited.append(Exit(service="worker", status=1, t=0.0))

    (hop,) = recorded(play, services).follow("19.99")
    assert (hop.verdict, hop.noticed_by) == ("noticed", "worker: exited")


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
    """Three noticed flips of nine are no verdict: a range check may have noticed them."""
    services, clock = Services(), [0.0]
    monkeypatch.setattr("time.monotonic", lambda: clock[0])

    def play(network):
        if network.post("test:worker", b"19.99") != b"19.99":
            services.lines.append("wrong checksum")
            clock[0] += 1

    (hop,) = recorded(play, services).follow("19.99", time_s=4)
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

    (hop,) = recorded(play, services).follow("19.99")
    assert hop.noticed_by == "worker: wrong checksum *** *** ***"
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
