"""The evidence of a trial on a scripted system: all effects of its flips, and nothing else."""

import math
from types import SimpleNamespace

import pytest

from straybit.backends.processes.error_log import ErrorLog
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.checkers.validity import host_problems
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.trial.observer import Checkpoint, Observer
from straybit.chaos.trial.subject import Subject
from straybit.environment import LoggingBackend
from straybit.journal.records import Detection
from straybit.target import Answer, Exit, Notice, System
from straybit_faults.clock import RemoteClock

from ..conftest import FakeCluster, receipt_of
from . import test_own_system as own

REFUSED = Notice(by="gossip-crc", service="b", at=12.5, about="crc 00000007", is_damage=True)


class Backend(SimpleNamespace):
    """Where a system runs; no two are equal."""

    __hash__ = object.__hash__


class Shop(System):
    """A system of two services, a and b; its clock stands at `now`."""

    def __init__(self):
        self.now, self.told, self.ended, self.read_at, self.gaps = 12.0, [], [], None, ()
        self.book, self.answers, self.again = [receipt_of(crc="00000007")], [], []
        self.backend = Backend(
            clock=SimpleNamespace(now=lambda: self.now),
            exits=lambda: tuple(self.ended),
            proxy=SimpleNamespace(
                clock=RemoteClock(),
                receipts=lambda link=None: [r for r in self.book if link in (None, r.proxy)],
            ),
            server=str,
        )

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


class ScriptedFlip(Fault):
    """The toxic `t` on the link from a to b."""

    name = "1/a:b"
    links = ("a:b",)
    is_disruptive = False

    def __init__(self, shop, receiver):
        self.services = (receiver,)
        self.shop = shop

    def apply(self):
        pass

    def receipts(self):
        return [receipt for receipt in self.shop.book if receipt.toxic == "t"]

    def revert(self):
        pass


def begun(shop, receiver="b"):
    """Return the observer of a trial that has begun."""
    observer = Observer(
        Subject(shop),
        TrialHistory(budgets=budgets_with()),
        log=FaultLog(shop.backend.clock),
        checkpoint=Checkpoint.take(shop.backend, shop.golden()),
    )
    observer.apply(ScriptedFlip(shop, receiver))
    shop.now += 1
    return observer


def findings(observer):
    if observer.history.ended is None:
        observer.fetch_all()
    return TrialFindings(observer.history)


def read_times(observer):
    receipts = findings(observer).delivery.receipts
    return {receipt.seq: receipt.felt for receipt in receipts if receipt.felt is not None}


def read_back(observer):
    """Return the requests that find new damage."""
    observer.stage = TrialStage.RECOVERY
    observer.reread()
    return [answer.request for answer in observer.end().clients.stored]


def test_only_receipts_of_this_trial_count(cluster):
    """An earlier trial had the same flip."""
    shop = own.Shop(cluster)
    own.trial(shop).play()
    with own.trial(shop) as second:
        assert second.unsent() == (own.FLIP,)
    assert [receipt.seq for receipt in second.record.receipts] == [1]


def test_receipts_are_in_order(shop):
    """Without any, the delivery is not complete."""
    observer = begun(shop)
    shop.book = [receipt_of(3), receipt_of(2, sent=11.0)]
    assert [r.seq for r in findings(observer).delivery.receipts] == [2, 3]
    assert findings(observer).delivery.is_complete
    shop.book = []
    assert not findings(observer).delivery.is_complete


def test_what_is_read_at_the_last_moment_counts(shop):
    """A read or a refusal at the last moment counts, and a later refusal does not."""
    observer = begun(shop)
    shop.read_at = 12.6
    shop.told = [REFUSED, Notice(by="value-bounds", service="b", at=12.6, about="crc 00000007")]
    observer.end()
    observer.history.ended = 12.5
    assert read_times(observer) == {0: 12.6}
    assert [d.by for d in findings(observer).detection.detections] == ["gossip-crc"]


def test_a_toxic_that_changes_no_message_is_felt_when_it_acts(shop):
    """There is nothing that a receiver could show."""
    shop.read_at = math.inf
    shop.book = [receipt_of(message=None, bytes=(), sent=12.1)]
    observer = begun(shop)
    assert not findings(observer).delivery.unconfirmed
    assert read_times(observer) == {0: 12.1}


def test_damage_elsewhere_explains_a_notice_of_damage(shop):
    """A refusal of another link's flipped message does not count as a detection in this trial."""
    shop.is_own = True
    shop.book.append(receipt_of(1, crc="00000008"))
    observer = begun(shop)
    shop.book.append(receipt_of(2, toxic="other", proxy="a:c", crc="00000009"))
    about = ("crc 00000007", "crc 00000009")
    shop.told = [
        Notice(by="gossip-crc", service="b", at=12.5, about=each, is_damage=True) for each in about
    ]
    assert [d.detail for d in findings(observer).detection.detections] == ["crc 00000007"]


def test_what_was_read_was_delivered(shop):
    """A message that was read counts as delivered without an acknowledgement,
    but every message must be.
    """
    shop.book = [receipt_of(delivered=None), receipt_of(1, delivered=12.2)]
    observer = begun(shop)
    assert not findings(observer).delivery.is_complete
    shop.read_at = 12.3
    assert [r.delivered for r in findings(observer).delivery.receipts] == [12.3, 12.2]
    assert findings(observer).delivery.is_complete


@pytest.mark.parametrize(
    ("read_at", "felt", "unread", "deaf"),
    [(12.3, {0: 12.3}, (), set()), (None, {}, ("b",), set()), (math.inf, {}, ("b",), {"b"})],
)
def test_whether_a_receiver_read_the_message(shop, read_at, felt, unread, deaf):
    """A receiver shows when it read the message, cannot show it,
    or could have shown it and did not.
    """
    shop.read_at = read_at
    observer = begun(shop)
    assert (
        read_times(observer),
        findings(observer).delivery.unconfirmed,
        findings(observer).delivery.denied_by,
    ) == (felt, unread, deaf)


def test_a_refusal_by_the_receiver_shows_that_it_read(shop):
    """The receiver's first refusal shows that it read the message,
    and another service's refusal does not.
    """
    observer = begun(shop)
    shop.told = [Notice(by="entry-digest", service="c", at=12.2, about="crc 00000007")]
    assert findings(observer).delivery.unconfirmed
    shop.told = [REFUSED, Notice(by="value-bounds", service="b", at=12.4, about="crc 00000007")]
    assert not findings(observer).delivery.unconfirmed
    assert read_times(observer) == {0: 12.4}


def test_a_reply_shows_that_its_request_was_read(shop):
    """An answer to the client's own request on the flipped link,
    after the change, shows that it was read.
    """
    shop.book = [receipt_of(identity="GET /k")]
    observer = begun(shop)
    shop.now = 12.7
    shop.answers = [
        Answer(request="GET /k", at=11.0),
        Answer(request="GET /other"),
        Answer(request="GET /k", link="a:c"),
    ]
    observer.drive("a:b")
    assert findings(observer).delivery.unconfirmed
    assert [(a.at, a.link) for a in findings(observer).clients.driven] == [
        (11.0, "a:b"),
        (12.7, "a:b"),
        (12.7, "a:c"),
    ]
    shop.answers = [Answer(request="GET /k")]
    observer.drive("a:b")
    assert not findings(observer).delivery.unconfirmed
    assert read_times(observer) == {0: 12.7}


def test_a_request_without_an_answer_may_not_have_arrived(shop):
    """The connection may have been closed before it, so only an answer proves delivery."""
    shop.book = [receipt_of(identity="GET /k", delivered=None)]
    observer = begun(shop)
    for lost in (True, False):
        shop.answers = [Answer(request="GET /k", lost=lost)]
        observer.drive("a:b")
        assert findings(observer).delivery.is_complete is not lost


@pytest.mark.parametrize(("changed", "delivered"), [(((9, 0, 1),), False), ((), True)])
def test_no_answer_proves_delivery_of_bytes_that_were_not_sent(shop, changed, delivered):
    """The answer belongs to another request of that name.

    Only a message that was dropped is never sent.
    """
    shop.book = [receipt_of(identity="GET /k", bytes=changed, sent=None, delivered=None)]
    shop.answers = [Answer(request="GET /k", at=0.5)]
    observer = begun(shop)
    observer.drive("a:b")
    assert (findings(observer).delivery.is_complete, findings(observer).delivery.denied_by) == (
        delivered,
        set(),
    )


def test_damage_counts_whatever_the_answer_calls_it(shop):
    """An order that was sent to one URL is read at another."""
    shop.answers = [Answer(request="POST /orders")]
    shop.again = [
        Answer(request="GET /orders/1", wrong="was another"),
        Answer(request="the stock", noticed_by="audit"),
    ]
    observer = begun(shop)
    observer.drive("a:b")
    assert read_back(observer) == ["GET /orders/1", "the stock"]
    assert findings(observer).detection.unattributed == ()


def test_damage_that_an_earlier_trial_left_is_set_aside(shop):
    """The record names it.

    It is only a reason for doubt if this trial may have caused the same again.
    """

    def play(written, *damaged):
        shop.answers = [Answer(request=f"PUT {written}")]
        shop.again = [Answer(request=f"GET {name}", wrong="was another") for name in damaged]
        observer = begun(shop)
        observer.drive("a:b")
        return observer, read_back(observer)

    assert play("/1", "/1")[1] == ["GET /1"]
    later, damaged = play("/2", "/1", "/2")
    assert damaged == ["GET /2"]
    assert judge_history(later.history).unattributed == (
        "GET /1 was another, as it did after an earlier trial",
    )
    assert not findings(later).clients.is_ambiguous
    assert play("/3", "/total")[1] == ["GET /total"]
    unclear, damaged = play("/4", "/total")
    assert (damaged, findings(unclear).clients.is_ambiguous) == ([], True)
    assert play("/total", "/total")[1] == ["GET /total"]


def test_notices_count_from_the_beginning_to_the_end(shop):
    """What was noticed before is forgotten, and what comes after the end is not asked for."""
    shop.told = [Notice(by="early", service="b", at=11.9)]
    observer = begun(shop)
    assert findings(observer).detection.detections == ()
    shop.told = [
        REFUSED,
        Notice(by="gossip-alarm", service="a", at=13.0, about="gossip-3", is_sure=True),
    ]
    assert findings(observer).detection.delays() == (0.5,)
    assert (
        findings(observer).detection.delays("gossip-alarm"),
        findings(observer).detection.delays("client:etag"),
    ) == (
        (1.0,),
        (None,),
    )
    shop.now = 12.6
    observer.end()
    shop.told = [Notice(by="late", service="b", at=12.1, about="crc 00000007")]
    assert [
        (d.by, d.service, d.at_s, d.detail) for d in findings(observer).detection.detections
    ] == [("gossip-crc", "b", 12.5, "crc 00000007")]


def test_a_notice_that_another_trials_receipt_explains_is_not_ours(shop):
    """Two trials beside each other: each has the refusals of its own messages."""
    shop.book = [receipt_of(), receipt_of(1, toxic="other", proxy="a:c", crc="00000007")]
    observer = begun(shop)
    shop.told = [REFUSED]
    assert findings(observer).detection.detections == ()
    shop.book.pop()
    assert len(findings(observer).detection.detections) == 1


@pytest.mark.parametrize("about", ["/k", "/other"])
def test_what_a_client_notices(shop, about):
    """A client's notice counts as a detection, whatever the client calls the request."""
    shop.book = [receipt_of(identity="PUT /k")]
    observer = begun(shop)
    shop.answers = [
        Answer(request=f"GET {about}", noticed_by="client:etag", link="client:a"),
        Answer(request="GET /k"),
    ]
    observer.drive("a:b")
    assert [(d.by, d.service) for d in findings(observer).detection.detections] == [
        ("client:etag", "client")
    ]


@pytest.mark.parametrize(("is_own", "found"), [(False, ["audit"]), (True, [])])
def test_a_system_that_runs_one_trial_at_a_time_notices_nothing_else(shop, is_own, found):
    """On a cluster with other traffic, a notice has to name the changed message.

    The record keeps it in any case.
    """
    shop.is_own = is_own
    seen = begun(shop)
    shop.told = [Notice(by="audit", service="b", at=12.5, about="order 7")]
    shop.now = 13.0
    assert [d.by for d in findings(seen).detection.detections] == found
    assert findings(seen).detection.unattributed == (
        () if found else ("audit at b reported a problem with order 7",)
    )


def test_a_notice_from_before_the_flip_is_not_about_it(shop):
    """An earlier trial may be the reason, and the record says that it came."""
    shop.now = 11.5
    observer = begun(shop)
    shop.told = [Notice(by="audit", service="b", at=11.9, about="crc 00000007")]
    assert findings(observer).detection.detections == ()
    assert findings(observer).detection.unattributed == (
        "audit at b reported a problem with crc 00000007",
    )


@pytest.mark.parametrize(("sent", "noticed"), [(11.0, ["client:etag"]), (12.0, []), (12.3, [])])
def test_a_message_that_another_trial_changed_explains_what_a_client_noticed(shop, sent, noticed):
    """If both run at the same time.

    An earlier trial may have changed a message of the same name.
    """
    shop.book = [receipt_of(), receipt_of(1, toxic="other", identity="GET /theirs", sent=sent)]
    observer = begun(shop)
    shop.answers = [Answer(request="GET /theirs", noticed_by="client:etag", at=12.5)]
    observer.drive("a:b")
    assert [d.by for d in findings(observer).detection.detections] == noticed
    assert findings(observer).detection.unattributed == ()


def test_only_requests_after_the_flip_are_lost_by_it(shop):
    """Requests that were lost or hung count from the moment at which the first flip was sent."""
    shop.book = [receipt_of(seq, sent=sent) for seq, sent in enumerate((None, 0.5, 0.9))]
    shop.answers = [Answer(request="GET /k", lost=True, hung=True, at=at) for at in (0.0, 0.5, 0.7)]
    observer = begun(shop)
    observer.drive("a:b")
    assert (
        [a.at for a in findings(observer).clients.lost]
        == [a.at for a in findings(observer).clients.hung]
        == [0.5, 0.7]
    )


def test_a_clock_may_start_at_zero(shop):
    """An answer at time 0 shows that a message of time 0 was read and noticed."""
    shop.now, shop.book = 0.0, [receipt_of(identity="GET /k", sent=0.0)]
    shop.answers = [Answer(request="GET /k", noticed_by="client:etag", at=0.0)]
    observer = begun(shop)
    observer.drive("a:b")
    assert not findings(observer).delivery.unconfirmed
    assert findings(observer).detection.delays() == (0.0,)


def test_the_receipt_names_the_receiver_on_a_shared_link(shop):
    """Damage at the caller that got the flipped reply has not spread,
    although the flip only says `any`.
    """
    shop.state = lambda: {"a": {"price": 5}, "c": {"price": 5}}
    shop.book = [receipt_of(direction="down")]
    observer = begun(shop, receiver="any")
    shop.state = lambda: {"a": {"price": 7}, "c": {"price": 7}}
    observer.read_state()
    assert (findings(observer).spread.adopted, findings(observer).spread.reached) == (True, ("c",))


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
    assert tuple(Subject(shop).earlier.unnoticed_flips) == suspects


class LoggingCluster(FakeCluster, LoggingBackend):
    """A cluster whose `error_log` the test sets."""


def test_an_error_in_a_log_is_a_detection(tmp_path):
    """A system without `notices` of its own reports the errors
    that its services log during the trial.
    """
    log = tmp_path / "b.err"
    log.write_text("ERROR no cache\n")
    cluster = LoggingCluster()
    cluster.error_log = ErrorLog()
    cluster.error_log.follow("b", log, "ERROR")
    with own.trial(own.Shop(cluster)) as trial:
        trial.wait_delivered(1)
        log.write_text("ERROR no cache\nERROR bad frame\n")
    assert trial.record.detections == (
        Detection(by="log", service="b", at_s=0.0, detail="ERROR bad frame"),
    )


def test_what_a_client_notices_of_one_request_is_not_about_another(shop):
    """Two requests were changed, and one of them was noticed."""
    shop.book = [receipt_of(identity="GET k"), receipt_of(1, identity="GET other", crc="00000008")]
    observer = begun(shop)
    shop.answers = [
        Answer(request="GET k", noticed_by="client:sum", at=12.5),
        Answer(request="GET other"),
    ]
    observer.drive("a:b")
    assert findings(observer).detection.delays("client:sum") == (0.5, None)


def test_services_that_ended(shop):
    """Only exits during the trial count, and one that the host caused is not a crash."""
    shop.ended = [Exit(1.0, "a", 1)]
    observer = begun(shop)
    shop.ended += [Exit(12.1, "b", 1), Exit(12.2, "c", -9, "killed for memory")]
    shop.gaps = ("2 lines lost",)
    assert (findings(observer).crashed, tuple(host_problems(observer.history))) == (
        ("b",),
        ("c: killed for memory", "2 lines lost"),
    )
    observer.end()
    shop.ended.append(Exit(13.0, "a", 1))
    shop.gaps = ()
    assert (findings(observer).crashed, tuple(host_problems(observer.history))) == (
        ("b",),
        ("c: killed for memory", "2 lines lost"),
    )
