"""Values and their verdicts, the table, and findings in plain words."""

from typing import ClassVar

import msgspec
import pytest
from check_samples import repetition, reply, shot

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.coverage import coverage_of, headline, names_of
from straybit.apps.scan.report.files import write_files
from straybit.apps.scan.report.findings import sentence, worst
from straybit.apps.scan.report.notes import notes
from straybit.apps.scan.result import CheckResult, merge
from straybit.apps.scan.values import Protection, is_settled
from straybit.apps.scan.worst_findings import confirm
from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.change import changed_value
from straybit.engine.capture.messages import TrafficReader
from straybit.engine.experiment.runner import Failure
from straybit.journal.head import describe_run
from straybit.report.ci import junit_xml
from straybit.report.values import ChangedValue
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction, FieldClass

STARTED = describe_run("check", command="", id="", backend="", seed=0, target="pytest")


def noticed(value="price", *, check="a checksum", **which):
    """A flip in that value, refused by a check or, with `raised`, by something else."""
    return repetition(FlipResult.NOTICED, of=shot(value=value, **which), check=check)


def lucky(value="price", **which):
    """A flip in that value, refused by somebody."""
    return repetition(FlipResult.NOTICED, of=shot(value=value, **which), raised=("SoldOut",))


def test_coverage_is_the_share_of_protected_values():
    """One flip proves that a value lets damage through; what luck refuses is unclear;
    invalid flips never count.
    """
    flips = [noticed("id")] * 9 + [
        noticed("price"),
        repetition(of=shot(value="price")),
        lucky("item"),
    ]
    found = coverage_of([*flips, repetition(FlipResult.INVALID, of=shot(value="note"))])
    assert {one.name: one.verdict.value for one in found.values} == {
        "id": "protected",
        "price": "through",
        "item": "unclear",
    }
    assert (*found.total.counts[:3], found.total.percent) == (12, 10, 1, 33)
    assert [row.name for row in found.rows] == ["GET order:* (reply)"]
    assert (
        headline(flips, found)
        == "1 of 3 values are protected. 1 lets damage through, 1 is unclear."
    )
    assert list(names_of(found, Protection.UNCLEAR)) == [
        "item in GET order:* (reply) (refused by SoldOut)"
    ]


def test_a_value_is_the_same_whichever_test_sends_it():
    """A value counts once however many tests send it, so new tests do not change the figure."""
    tests = [noticed("id", test="test_a"), repetition(of=shot(value="id", test="test_b"))]
    assert [(one.verdict, one.flips) for one in coverage_of(tests).values] == [
        (Protection.THROUGH, 2)
    ]


def test_refusing_every_flip_protects_only_ciphertext():
    """A business rule may refuse any number of flips, but not in encrypted data.

    There, four refusals may still be chance.
    """
    failure = Failure(what="exit code 1", notices=True)
    by_rule = repetition(FlipResult.NOTICED, failure=failure, is_impartial=True)
    assert coverage_of([by_rule] * 20).total.count(Protection.PROTECTED) == 0
    refused = repetition(FlipResult.NOTICED, failure=failure, is_ciphertext=True)
    assert [
        coverage_of([refused] * count).total.count(Protection.PROTECTED) for count in (4, 5)
    ] == [0, 1]


def test_one_value_that_lets_damage_through_is_not_rounded_away():
    """Coverage is 100% only if every value is protected."""
    protected = [noticed(f"item{number}") for number in range(499)]
    assert coverage_of([*protected, repetition()]).total.percent == 99
    assert coverage_of(protected).total.percent == 100


def test_a_control_reports_no_findings():
    """A control changes no bit, so it reports no findings."""
    control = msgspec.structs.replace(shot(), control=True)
    found = [
        repetition(of=control),
        repetition(FlipResult.RETURNED, of=control, failure=Failure(what="flaky")),
    ]
    assert worst(found) == ()
    assert coverage_of(found).values == ()
    assert headline(found, coverage_of(found)).endswith(
        "2 repetitions, and 1 of them ended differently."
    )


def test_with_several_servers_each_row_names_its_own():
    """With several servers, each row names its server, by the port alone if it is local."""
    other = repetition(of=msgspec.structs.replace(shot(), link="db:5432"))
    names = [row.name for row in coverage_of([repetition(), other]).rows]
    assert names == ["GET order:* (reply) at :6379", "GET order:* (reply) at db:5432"]


def test_kinds_that_go_unnoticed_most_come_first():
    """Kinds with the most unnoticed flips come first, as in a coverage report sorted by misses."""
    silent, masked = repetition(FlipResult.RETURNED, of=shot("GET z")), repetition(of=shot("GET m"))
    rows = coverage_of([noticed(kind="GET a"), silent, masked, silent]).rows
    assert [row.name for row in rows] == ["GET z (reply)", "GET m (reply)", "GET a (reply)"]


@pytest.mark.parametrize(
    "text",
    [
        '{"price": 19.99}',
        '{"price":19.99}',
        '{"price":"19.99","name":"apple"}',
        r'"{\"price\":\"19.99\"}"',
        "[19.99,5]",
    ],
)
def test_a_change_in_json_is_reported_as_the_number(text):
    """A change in a JSON number is reported as that number, without the characters next to it."""
    sent = reply("GET order:7", text.encode())
    bit = 8 * sent.data.index(b"1") + 1
    assert changed_value(sent, "value", bit) == ChangedValue(
        about="GET order:7", before="19.99", after="39.99"
    )


def test_a_change_is_reported_as_the_value_around_the_bit():
    """A changed word is reported with its neighbours, and a long text is shortened."""
    sent = reply("GET order:7", b'{"price": 19.99}')
    assert changed_value(sent, "value", 8 * 16) is None
    words = changed_value(reply("GET order:7", b'{"name": "a red apple"}'), "value", 8 * 10 + 3)
    assert words.after == "i red apple"
    long = changed_value(reply("GET order:7", b"a" * 100), "value", 8 * 50)
    assert long.before == f"...{'a' * 32}..."
    assert long.after == f"...{'a' * 16}`{'a' * 15}..."


def test_a_change_in_binary_data_is_reported_as_the_value():
    """A change in binary data is reported as the value, without adjacent lengths and checksums."""
    data = b"REDIS0011\xfe\x00\xfb\x01\x00\x00\x05price\x0519.99\xff" + b"\xcf\xda" * 4
    sent = msgspec.structs.replace(reply("snapshot", data), kind="snapshot")
    change = changed_value(sent, "value", 8 * data.index(b"19.99") + 1)
    assert change == ChangedValue(about="snapshot", before="19.99", after="39.99")


def test_findings_read_as_one_would_tell_a_colleague():
    """A finding is one sentence with the value, the test, and who noticed."""
    assert (
        sentence(repetition())
        == "GET order:7 returned 39.99 instead of 19.99, and test_invoice passed"
    )
    kind = ChangedValue(about="GET order:7", before="$", after=",", cls=FieldClass.TYPE)
    assert sentence(repetition(change=kind)).startswith(
        "GET order:7 returned value ',' instead of '$', and"
    )
    failed = repetition(
        FlipResult.RETURNED, failure=Failure(what="AssertionError: assert 39.99 == 19.99")
    )
    assert sentence(failed).endswith(
        "and only test_invoice noticed: AssertionError: assert 39.99 == 19.99"
    )


@pytest.mark.parametrize(("wires", "is_hinted"), [(["http1"], True), (["http1", "resp"], False)])
def test_traffic_behind_an_http_server_is_not_forgotten(wires, is_hinted):
    """For HTTP traffic, a note explains
    that the traffic behind the server needs `--straybit-through`.
    """
    targets = tuple(
        Candidate(test="t", kind="GET /", ordinal=0, sent=reply("GET /", wire=wire))
        for wire in wires
    )
    text = " ".join(notes(CheckResult(seed=0, targets=targets, repetitions=())))
    assert ("--straybit-through=VARIABLE" in text) == is_hinted


def test_a_finding_without_effect_is_tried_again():
    """If the same flip is noticed the second time, it was no finding."""
    first, second = repetition(of=shot("GET name")), repetition(of=shot("GET price"))

    class Session:
        repetitions: ClassVar = [first, second]
        recordings: ClassVar = {first.planned.test: None}

        def repeat(self, again):
            return first if again == first.planned else repetition(FlipResult.NOTICED)

    confirm(Session())
    assert worst(Session.repetitions) == (first,)


def test_the_worst_findings_are_of_different_values_and_confirmed():
    """The worst findings are confirmed and of distinct values, with stored damage first."""
    stored = repetition(FlipResult.STORED, of=shot("SET order:*"))
    doubtful = repetition(FlipResult.RETURNED, of=shot("GET name"))
    doubtful = msgspec.structs.replace(doubtful, confirmed=False)
    assert worst([repetition(), repetition(), doubtful, stored]) == (stored, repetition())


def test_the_times_of_a_result_count_from_the_start_of_the_check(tmp_path):
    """A receipt has monotonic times; with several processes, the first one's start counts."""
    receipt = Receipt(link="p", direction=Direction.DOWN, sent=102.5, delivered=103.0)
    one = msgspec.structs.replace(repetition(), receipt=receipt)
    results = [
        CheckResult(seed=0, began=began, targets=(), repetitions=(one,)) for began in (101.0, 100.0)
    ]
    trials = write_files(merge(results), tmp_path, STARTED).run.trials
    assert [(t.at_s, t.receipts[0].sent, t.receipts[0].delivered) for t in trials] == [
        (2.5, 2.5, 3.0)
    ] * 2


def test_a_finding_is_no_failure_in_the_files(tmp_path):
    """A check fails only because of a limit or a baseline,
    and the files agree with its exit code.
    """
    result = CheckResult(
        seed=0,
        targets=(),
        repetitions=(repetition(FlipResult.RETURNED, failure=Failure(what="wrong")),),
    )
    run = write_files(result, tmp_path, STARTED).run
    assert run.verdict == "met"
    assert b'failures="0"' in junit_xml(run)


def test_flips_that_did_not_arrive_do_not_settle_a_value():
    """Five flips must arrive before a value is settled, unless very many were tried."""
    lost = repetition(FlipResult.INVALID)
    assert not is_settled([noticed(), *[lost] * 4])
    assert is_settled([*[noticed()] * 5, lost])
    assert is_settled([lost] * 20)


def test_the_page_shows_no_credentials_of_a_message(tmp_path):
    """The report is uploaded in CI, so the headers with credentials are hidden."""
    data = (
        b"PUT /a HTTP/1.1\r\nAuthorization: Basic s3cret\r\nCookie: s3cret\r\n"
        b"Content-Length: 5\r\n\r\n19.99"
    )
    passage = TrafficEvent(
        seq=0,
        t=0.0,
        proxy=shot().link,
        connection=0,
        direction=Direction.UP,
        event="data",
        data=data,
    )
    (sent,) = TrafficReader().read([passage]).messages
    flip = msgspec.structs.replace(
        shot("PUT /a", direction=Direction.UP, field="body"), message=sent.kind
    )
    target = Candidate(test=flip.test, kind=flip.kind, ordinal=0, sent=sent)
    result = CheckResult(seed=0, targets=(target,), repetitions=(repetition(of=flip),))
    write_files(result, tmp_path, STARTED)
    page = (tmp_path / "report.html").read_text()
    assert '<mark class="bad" title="body: bit 1: wrong but passed">1</mark>9.99' in page
    assert "Content-Length: 5" in page
    assert not any("s3cret" in path.read_text() for path in tmp_path.iterdir())


def test_encrypted_data_is_not_counted_among_the_values():
    """TLS hides how many values there are, so its two directions are not two values."""
    flips = [noticed("encrypted data", check="TLS", direction=way) for way in Direction]
    assert headline(flips, coverage_of(flips)) == (
        "No value could be read. 2 of 2 flips in encrypted data were detected."
    )
    flips.append(repetition())
    assert headline(flips, coverage_of(flips)).startswith("0 of 1 value is protected. 1 lets")


@pytest.mark.parametrize(
    ("kind", "name", "before"),
    [
        ("SELECT ... FROM item", "LIMIT", "21"),
        ("SELECT", "set_config", "UTC"),
        ("SELECT", "?column?", "1"),
        ("SELECT ... FROM item", "a", "1"),
    ],
)
def test_constants_of_frameworks_are_reported_last(kind, name, before):
    """Even a failure that such a constant causes matters less than the application's own text."""
    constant = repetition(
        FlipResult.RETURNED,
        of=shot(kind, value=name),
        change=ChangedValue(about=kind, before=before, after="3"),
        failure=Failure(what="AssertionError"),
    )
    title = repetition(
        of=shot(value="title"), change=ChangedValue(about="GET", before="tea", after="tee")
    )
    assert worst([constant, title]) == (title, constant)
    assert next(names_of(coverage_of([constant, title]), Protection.THROUGH)).startswith("title")
