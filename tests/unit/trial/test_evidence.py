"""The evidence of a trial on a scripted system: all effects of its flips, and nothing else."""

import math
from functools import partial
from types import SimpleNamespace

import pytest
from straybit.trial.evidence import Collector

from straybit.backends.processes.error_log import ErrorLog
from straybit.journal.records import Detection
from straybit.target import Answer, Exit, Notice, System
from straybit_faults.clock import RemoteClock

from .conftest import receipt_of

REFUSED = Notice(by="gossip-crc", service="b", at=12.5, about="crc 00000007", is_damage=True)


class Backend(SimpleNamespace):
    """Where a system runs; no two are equal."""

    __hash__ = object.__hash__


class Shop(System):
    """A system of two services, a and b; its clock stands at `now`."""

    def __init__(self, wire="gossip"):
        self.now, self.told, self.ended, self.read_at, self.gaps = 12.0, [], [], None, ()
        self.book, self.answers, self.again = [receipt_of(crc="00000007")], [], []
        self.backend = Backend(
            clock=SimpleNamespace(now=lambda: self.now),
            exits=lambda: tuple(self.ended),
            proxy=SimpleNamespace(
                clock=RemoteClock(),
                receipts=lambda link=None: [r for r in self.book if link in (None, r.proxy)],
            ),
            links=SimpleNamespace(wires=lambda: {"a:b": wire, "a:c": wire}),
            fronted=False,
            server=str,
        )
        self.toxic = SimpleNamespace(link="a:b", wire=wire, kind="bitflip")

    def notices(self):
        told, self.told = self.told, []
        return told

    def drive(self, link):
        return self.answers

    def reread(self):
        return self.again

    def felt(self, receipt):
        return self.read_at

    def lost(self):
        return self.gaps


@pytest.fixture
def shop():
    return Shop()


def begun(shop):
    """Evidence of a trial that has begun, with the receipts there are."""
    collector = Collector(shop, {"t": shop.toxic}, ["b"])
    collector.begin()
    collector.refresh()
    return collector


def test_only_receipts_of_this_trial_count(shop):
    """Only this trial's receipts are collected, in order."""
    collector = begun(shop)
    shop.book = [receipt_of(3), receipt_of(1, toxic="earlier"), receipt_of(2, sent=11.0)]
    collector.refresh()
    assert [r.seq for r in collector.delivery.receipts] == [2, 3]
    assert (collector.delivery.is_complete, collector.delivery.unsent) == (True, frozenset())
    shop.book = []
    collector.refresh()
    assert (collector.delivery.is_complete, collector.delivery.unsent) == (False, {"t"})


def test_what_is_read_at_the_last_moment_counts(shop):
    """A read or a refusal at the last moment counts, and a later refusal does not."""
    collector = begun(shop)
    shop.read_at, shop.now = 12.6, 12.5
    shop.told = [REFUSED, Notice(by="value-bounds", service="b", at=12.6, about="crc 00000007")]
    collector.end()
    assert collector.delivery.read_at == {0: 12.6}
    assert [d.by for d in collector.detections()] == ["gossip-crc"]


def test_a_toxic_that_changes_no_message_is_felt_when_it_acts(shop):
    """There is nothing that a receiver could show."""
    shop.read_at = math.inf
    shop.book = [receipt_of(message=None, bytes=(), sent=12.1)]
    collector = begun(shop)
    assert collector.all_read()
    assert collector.delivery.read_at == {0: 12.1}


def test_damage_elsewhere_explains_a_notice_of_damage(shop):
    """A refusal of another link's flipped message does not count as a detection in this trial."""
    shop.book.append(receipt_of(1, crc="00000008"))
    collector = begun(shop)
    shop.book.append(receipt_of(2, toxic="other", proxy="a:c", crc="00000009"))
    about = ("crc 00000007", "crc 00000009")
    shop.told = [
        Notice(by="gossip-crc", service="b", at=12.5, about=each, is_damage=True) for each in about
    ]
    assert [d.detail for d in collector.detections()] == ["crc 00000007"]


def test_what_was_read_was_delivered(shop):
    """A message that was read counts as delivered without an acknowledgement,
    but every message must be.
    """
    shop.book = [receipt_of(delivered=None), receipt_of(1, delivered=12.2)]
    collector = begun(shop)
    assert not collector.delivery.is_complete
    shop.read_at = 12.3
    collector.refresh()
    assert [r.delivered for r in collector.delivery.receipts] == [12.3, 12.2]
    assert collector.delivery.is_complete


@pytest.mark.parametrize(
    ("read_at", "felt", "unread", "deaf"),
    [(12.3, {0: 12.3}, (), set()), (None, {}, ("b",), set()), (math.inf, {}, ("b",), {"b"})],
)
def test_whether_a_receiver_read_the_message(shop, read_at, felt, unread, deaf):
    """A receiver shows when it read the message, cannot show it,
    or could have shown it and did not.
    """
    shop.read_at = read_at
    collector = begun(shop)
    assert collector.all_read() is bool(felt)
    assert (
        collector.delivery.read_at,
        collector.delivery.unconfirmed_receivers(),
        collector.not_read_by,
    ) == (felt, unread, deaf)


def test_a_refusal_by_the_receiver_shows_that_it_read(shop):
    """The receiver's first refusal shows that it read the message,
    and another service's refusal does not.
    """
    collector = begun(shop)
    shop.told = [Notice(by="entry-digest", service="c", at=12.2, about="crc 00000007")]
    assert not collector.all_read()
    shop.told = [REFUSED, Notice(by="value-bounds", service="b", at=12.4, about="crc 00000007")]
    assert collector.all_read()
    assert collector.delivery.read_at == {0: 12.4}


def test_a_reply_shows_that_its_request_was_read():
    """An answer to the client's own request on the flipped link,
    after the change, shows that it was read.
    """
    shop = Shop("http1")
    shop.book = [receipt_of(identity="GET /k")]
    collector = begun(shop)
    shop.now = 12.7
    shop.answers = [
        Answer(request="GET /k", at=11.0),
        Answer(request="GET /other"),
        Answer(request="GET /k", link="a:c"),
    ]
    collector.answers.drive("a:b")
    assert not collector.all_read()
    assert [(a.at, a.link) for a in collector.answers.driven] == [
        (11.0, "a:b"),
        (12.7, "a:b"),
        (12.7, "a:c"),
    ]
    shop.answers = [Answer(request="GET /k")]
    collector.answers.drive("a:b")
    assert collector.all_read()
    assert collector.delivery.read_at == {0: 12.7}


def test_a_request_without_an_answer_may_not_have_arrived():
    """The connection may have been closed before it, so only an answer proves delivery."""
    shop = Shop("http1")
    shop.book = [receipt_of(identity="GET /k", delivered=None)]
    collector = begun(shop)
    for lost in (True, False):
        shop.answers = [Answer(request="GET /k", lost=lost)]
        collector.answers.drive("a:b")
        collector.refresh()
        assert collector.delivery.is_complete is not lost


@pytest.mark.parametrize(("changed", "delivered"), [(((9, 0, 1),), False), ((), True)])
def test_no_answer_proves_delivery_of_bytes_that_were_not_sent(shop, changed, delivered):
    """The answer belongs to another request of that name.

    Only a message that was dropped is never sent.
    """
    shop.book = [receipt_of(identity="GET /k", bytes=changed, sent=None, delivered=None)]
    shop.answers = [Answer(request="GET /k", at=0.5)]
    collector = begun(shop)
    collector.answers.drive("a:b")
    collector.refresh()
    assert (collector.delivery.is_complete, collector.not_read_by) == (delivered, set())


def test_damage_counts_whatever_the_answer_calls_it(shop):
    """An order that was sent to one URL is read at another."""
    shop.answers = [Answer(request="POST /orders")]
    shop.again = [
        Answer(request="GET /orders/1", wrong="was another"),
        Answer(request="the stock", noticed_by="audit"),
    ]
    collector = begun(shop)
    collector.answers.drive("a:b")
    assert collector.read_again() == collector.answers.reread
    assert [a.request for a in collector.answers.reread] == ["GET /orders/1", "the stock"]
    assert collector.unattributed() == ()


def test_damage_that_an_earlier_trial_left_is_set_aside(shop):
    """The record names it.

    It is only a reason for doubt if this trial may have caused the same again.
    """

    def play(written, *damaged):
        shop.answers = [Answer(request=f"PUT {written}")]
        shop.again = [Answer(request=f"GET {name}", wrong="was another") for name in damaged]
        collector = begun(shop)
        collector.answers.drive("a:b")
        return collector, [answer.request for answer in collector.read_again()]

    assert play("/1", "/1")[1] == ["GET /1"]
    later, damaged = play("/2", "/1", "/2")
    assert damaged == ["GET /2"]
    assert later.unattributed() == ("GET /1 was another, as it did after an earlier trial",)
    assert not later.answers.has_ambiguous_damage
    assert play("/3", "/total")[1] == ["GET /total"]
    unclear, damaged = play("/4", "/total")
    assert (damaged, unclear.answers.has_ambiguous_damage) == ([], True)
    assert play("/total", "/total")[1] == ["GET /total"]


def test_notices_count_from_the_beginning_to_the_end(shop):
    """What was noticed before is forgotten, and what comes after the end is not asked for."""
    shop.told = [REFUSED]
    collector = begun(shop)
    assert collector.detections() == ()
    shop.told = [
        REFUSED,
        Notice(by="gossip-alarm", service="a", at=13.0, about="gossip-3", is_sure=True),
    ]
    assert collector.noticed_after() == (0.5,)
    assert (collector.noticed_after("gossip-alarm"), collector.noticed_after("client:etag")) == (
        (1.0,),
        (None,),
    )
    shop.now = 12.6
    collector.end()
    shop.told = [Notice(by="late", service="b", at=12.1, about="crc 00000007")]
    assert [(d.by, d.service, d.at_s, d.detail) for d in collector.detections()] == [
        ("gossip-crc", "b", 12.5, "crc 00000007")
    ]


def test_a_notice_that_another_trials_receipt_explains_is_not_ours(shop):
    """Two trials beside each other: each has the refusals of its own messages."""
    shop.book = [receipt_of(), receipt_of(1, toxic="other", proxy="a:c", crc="00000007")]
    collector = begun(shop)
    shop.told = [REFUSED]
    assert collector.detections() == ()
    shop.book.pop()
    assert len(collector.detections()) == 1


@pytest.mark.parametrize(
    ("wire", "about"), [("http1", "/k"), ("http1", "/other"), ("resp", "/other")]
)
def test_what_a_client_notices(wire, about):
    """A client's notice counts as a detection, whatever the client calls the request."""
    shop = Shop(wire)
    shop.book = [receipt_of(identity="PUT /k")]
    collector = begun(shop)
    shop.answers = [
        Answer(request=f"GET {about}", noticed_by="client:etag", link="client:a"),
        Answer(request="GET /k"),
    ]
    collector.answers.drive("a:b")
    assert [(d.by, d.service) for d in collector.detections()] == [("client:etag", "client")]


@pytest.mark.parametrize(("is_own", "found"), [(False, ["audit"]), (True, [])])
def test_a_system_that_runs_one_trial_at_a_time_notices_nothing_else(shop, is_own, found):
    """On a cluster with other traffic, a notice has to name the changed message.

    The record keeps it in any case.
    """
    shop.is_own = is_own
    seen = begun(shop)
    shop.told = [Notice(by="audit", service="b", at=12.5, about="order 7")]
    shop.now = 13.0
    assert [d.by for d in seen.detections()] == found
    assert seen.unattributed() == (() if found else ("audit at b reported a problem with order 7",))


def test_a_notice_from_before_the_flip_is_not_about_it(shop):
    """An earlier trial may be the reason, and the record says that it came."""
    collector = begun(shop)
    shop.told = [Notice(by="audit", service="b", at=11.9, about="crc 00000007")]
    assert collector.detections() == ()
    assert collector.unattributed() == ("audit at b reported a problem with crc 00000007",)


@pytest.mark.parametrize(("sent", "noticed"), [(11.0, ["client:etag"]), (12.0, []), (12.3, [])])
def test_a_message_that_another_trial_changed_explains_what_a_client_noticed(shop, sent, noticed):
    """If both run at the same time.

    An earlier trial may have changed a message of the same name.
    """
    shop.book = [receipt_of(), receipt_of(1, toxic="other", identity="GET /theirs", sent=sent)]
    collector = begun(shop)
    shop.answers = [Answer(request="GET /theirs", noticed_by="client:etag", at=12.5)]
    collector.answers.drive("a:b")
    assert [d.by for d in collector.detections()] == noticed
    assert collector.unattributed() == ()


def test_only_requests_after_the_flip_are_lost_by_it(shop):
    """Requests that were lost or hung count from the moment at which the first flip was sent."""
    shop.book = [receipt_of(seq, sent=sent) for seq, sent in enumerate((None, 0.5, 0.9))]
    shop.answers = [Answer(request="GET /k", lost=True, hung=True, at=at) for at in (0.0, 0.5, 0.7)]
    collector = begun(shop)
    collector.answers.drive("a:b")
    assert (
        [a.at for a in collector.lost_requests]
        == [a.at for a in collector.hung_requests]
        == [0.5, 0.7]
    )


def test_a_clock_may_start_at_zero(shop):
    """An answer at time 0 shows that a message of time 0 was read and noticed."""
    shop.now, shop.book = 0.0, [receipt_of(identity="GET /k", sent=0.0)]
    shop.answers = [Answer(request="GET /k", noticed_by="client:etag")]
    collector = begun(shop)
    collector.answers.drive("a:b")
    assert collector.all_read()
    assert collector.noticed_after() == (0.0,)


def test_the_receipt_names_the_receiver_on_a_shared_link(shop):
    """Damage at the caller that got the flipped reply has not spread,
    although the flip only says `any`.
    """
    shop.state = lambda: {"a": {"price": 5}, "c": {"price": 5}}
    shop.book = [receipt_of(direction="down")]
    shop.backend.proxy.receipts = lambda link=None: shop.book
    collector = Collector(
        shop, {"t": SimpleNamespace(link="any:b", wire="gossip", kind="bitflip")}, ["any"]
    )
    collector.begin()
    collector.refresh()
    shop.state = lambda: {"a": {"price": 7}, "c": {"price": 7}}
    collector.compare_state()
    assert (collector.spread.adopted, collector.spread.reached) == (True, ("c",))


@pytest.mark.parametrize(
    ("changed", "told", "is_own", "suspects"),
    [
        ({}, [], False, ("1/a:b",)),
        ({}, [REFUSED], False, ()),
        ({}, [], True, ()),
        ({"control": True}, [], False, ()),
        ({"message": None}, [], False, ()),
    ],
    ids=["unnoticed", "noticed", "a system of straybit", "a control", "no message changed"],
)
def test_only_an_unnoticed_change_is_a_suspect_in_later_trials(
    shop, changed, told, is_own, suspects
):
    """A changed message that nobody noticed may still do damage in a user's system."""
    shop.is_own, shop.book = is_own, [receipt_of(crc="00000007", **changed)]
    first = begun(shop)
    shop.told, shop.now = told, 13.0
    first.end()
    assert begun(shop).earlier_unnoticed_flips == suspects


def test_an_error_in_a_log_is_a_detection(shop, tmp_path):
    """A system without `notices` of its own reports the errors
    that its services log during the trial.
    """
    log = tmp_path / "b.err"
    log.write_text("ERROR no cache\n")
    shop.backend.error_log = ErrorLog()
    shop.backend.error_log.follow("b", log, "ERROR")
    shop.notices = partial(System.notices, shop)
    collector = begun(shop)
    log.write_text("ERROR no cache\nERROR bad frame\n")
    shop.now = 12.5
    assert collector.detections() == (
        Detection(by="log", service="b", at_s=12.5, detail="ERROR bad frame"),
    )


@pytest.mark.parametrize("wire", ["http1", "resp"])
def test_what_a_client_notices_of_one_request_is_not_about_another(wire):
    """Two requests were changed, and one of them was noticed."""
    shop = Shop(wire)
    shop.book = [receipt_of(identity="GET k"), receipt_of(1, identity="GET other", crc="00000008")]
    collector = begun(shop)
    shop.answers = [
        Answer(request="GET k", noticed_by="client:sum", at=12.5),
        Answer(request="GET other"),
    ]
    collector.answers.drive("a:b")
    assert collector.noticed_after("client:sum") == (0.5, None)


def test_services_that_ended(shop):
    """Only exits during the trial count, and one that the host caused is not a crash."""
    shop.ended = [Exit(1.0, "a", 1)]
    collector = begun(shop)
    shop.ended += [Exit(12.1, "b", 1), Exit(12.2, "c", -9, "killed for memory")]
    shop.gaps = ("2 lines lost",)
    assert (collector.crashed(), collector.host_problems()) == (
        ("b",),
        ("c: killed for memory", "2 lines lost"),
    )
    collector.end()
    shop.ended.append(Exit(13.0, "a", 1))
    shop.gaps = ()
    assert (collector.crashed(), collector.host_problems()) == (
        ("b",),
        ("c: killed for memory", "2 lines lost"),
    )


def test_the_describe_last_log_line_are_those_of_the_first_service_that_has_any(shop):
    """The last line of a crashed service often says why it crashed."""
    collector = begun(shop)
    shop.ended = [Exit(12.1, "a", 1)]
    assert collector.describe_last_log_line() == ""
    shop.ended += [Exit(12.2, "b", 1, words="bad frame"), Exit(12.3, "c", 1, words="b is gone")]
    assert collector.describe_last_log_line() == 'the last log line of b: "bad frame"'
