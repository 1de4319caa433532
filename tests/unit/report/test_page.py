"""The report's page: the verdict comes first, and it hides, fetches and runs nothing."""

import random
import re
from functools import cache
from html.parser import HTMLParser
from pathlib import Path

import msgspec
import pytest
from alphabet import UNICODE
from hypothesis import given, settings
from hypothesis import strategies as st
from report_samples import (
    JULY,
    SAMPLES,
    control,
    july_trial,
    june_trial,
    started,
    write_demo,
    write_journal,
    write_sample,
)

from straybit.journal.records import (
    Alarm,
    Detection,
    Error,
    Expectation,
    Phase,
    RestoreStage,
    RunEnded,
    Sample,
    Table,
    Trial,
    TrialKind,
    TrialPhases,
    Verdict,
)
from straybit.journal.result import fold
from straybit.outcome import Outcome
from straybit.report import facts
from straybit.report.history import HISTORY, list_moments
from straybit.report.page import FULL_LIMIT, report_html
from straybit.report.picture import picture_of
from straybit.report.values import change_of
from straybit.report.write import load_result, write_reports
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

VOID = {"meta", "br", "link", "img", "input", "hr"}
DRAWN = {"line", "rect", "circle", "path", "polygon"}


class Page(HTMLParser):
    """Tags in order, the visible text, and a check that every tag is closed."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.open: list[str] = []
        self.words: list[str] = []
        self.feed(html)
        self.close()
        assert self.open == []

    @property
    def text(self) -> str:
        return " ".join(" ".join(self.words).replace("\u00a0", " ").split())

    def handle_starttag(self, tag, attrs):
        self.tags.append((tag, dict(attrs)))
        if tag not in VOID:
            self.open.append(tag)

    def handle_startendtag(self, tag, attrs):
        assert tag in DRAWN | VOID
        self.tags.append((tag, dict(attrs)))

    def handle_endtag(self, tag):
        assert self.open.pop() == tag

    def handle_data(self, data):
        if "style" not in self.open:
            self.words.append(data)


@pytest.fixture(scope="module")
def demo(tmp_path_factory) -> Path:
    folder = write_demo(tmp_path_factory.mktemp("runs") / "demo")
    write_reports(folder)
    return folder


def page_of(*records) -> Page:
    return Page(report_html(fold([started("july-2008"), *records, RunEnded()])))


@pytest.mark.parametrize("name", [*SAMPLES, "."])
def test_nothing_is_fetched_and_nothing_runs(demo, name):
    """The page is one well-formed file without scripts, URLs, other files or event handlers."""
    html = (demo / name / "report.html").read_text()
    page = Page(html)
    assert not {tag for tag, _ in page.tags} & {
        "script",
        "img",
        "iframe",
        "link",
        "object",
        "embed",
        "form",
        "base",
    }
    attributes = [(key, value or "") for _, attrs in page.tags for key, value in attrs.items()]
    assert not [
        key for key, _ in attributes if key.startswith("on") or key in ("src", "srcset", "action")
    ]
    assert {value[0] for key, value in attributes if key == "href"} <= {"#"}
    assert not re.search(r"https?:|url\(|@import", html)


@pytest.mark.parametrize("name", SAMPLES)
def test_the_verdict_comes_first(demo, name):
    """The page starts with the verdict, the run's name, and a heading that says what happened."""
    page = Page((demo / name / "report.html").read_text())
    sentence = facts.sentence(load_result(demo / name))
    first = next(tag for tag, _ in page.tags if re.fullmatch("h[1-6]", tag))
    assert first == "h1"
    assert re.search(r"(PASSED|FAILED) · [a-z]+-2008, [a-z0-9 ]+ " + re.escape(sentence), page.text)


def test_what_was_not_tested_comes_last(demo):
    """The last heading is about the limits, and names the defences that were off."""
    text = Page((demo / "july-2008-none" / "report.html").read_text()).text
    last = text[text.index("What was not tested") :]
    assert "defences that were never on: content-checksum" in last
    assert "there was no control trial" in last
    assert (
        text.index("Trials, worst first")
        < text.index("False alarms")
        < text.index("What was not tested")
    )


def test_the_replay_command_stands_near_the_top(demo):
    """It comes before any detail."""
    text = Page((demo / "june-2008-none" / "report.html").read_text()).text
    top = text[: text.index("What was expected")]
    assert "straybit run june-2008 --defences none --seed 7" in top


def test_both_timelines_are_shown(demo):
    """The page lists the events of 2008 with Amazon's times, and the events of this run."""
    for name, scenario in (("july-2008-none", "july-2008"), ("june-2008-none", "june-2008")):
        text = Page((demo / name / "report.html").read_text()).text
        for moment in HISTORY[scenario].moments:
            assert moment.what in text
            assert moment.when in text
    text = Page((demo / "july-2008-none" / "report.html").read_text()).text
    for words in (
        "8 h 18 min US back to normal",
        "eu: almost no request succeeds",
        "restore: staged, eu first",
    ):
        assert words in text


def test_a_run_tells_its_own_moments():
    """The timeline starts at the first flip,
    and shows the first detection and when success fell and recovered.
    """
    samples = [
        Sample(region="eu", at_s=t, ok=ok, total=4)
        for t, ok in [(3, 4), (5, 1), (6, 0), (9, 4), (10, 4)]
    ]
    result = fold(
        [
            started("july-2008"),
            july_trial(0, defended=True),
            *samples,
            Alarm(name="a", culprit="lb-1", at_s=7),
        ]
    )
    told = [(round(m.at_s, 2), m.what) for m in list_moments(result)]
    assert [what for _, what in told] == [
        "the flip",
        "first detection by gossip-crc",
        "eu: almost no request succeeds",
        "a names lb-1",
        "eu: back to normal",
    ]
    assert told[2][0] == 2.0


def test_every_flip_of_a_trial_is_a_mark():
    """A trial with several flips has a mark for each, and the timeline counts them."""
    trials = [july_trial(n, defended=False) for n in range(6)]
    one = msgspec.structs.replace(trials[0], receipts=tuple(t.receipts[0] for t in trials))
    page = page_of(one, *(Sample(region="eu", at_s=at, ok=1, total=1) for at in (0, 9)))
    assert (
        len([1 for tag, attrs in page.tags if tag == "line" and attrs.get("class") == "flip"]) == 6
    )
    assert "each vertical line is a corrupted message" in page.text.lower()


def test_a_run_tells_who_believed_the_damage():
    """The timeline names the first server, then gives the number of servers."""
    trial = msgspec.structs.replace(
        july_trial(0, defended=False), believed_s={"gossip-3": 4.1, "lb-1": 4.6}
    )
    told = [(round(m.at_s, 2), m.what) for m in list_moments(fold([started("july-2008"), trial]))]
    assert told[1:] == [
        (0.1, "gossip-3 accepts a wrong value"),
        (0.6, "2 servers have accepted wrong values"),
    ]


def test_no_server_is_called_the_first_if_all_were_seen_at_once():
    """The timeline only gives their number."""
    trial = msgspec.structs.replace(
        july_trial(0, defended=False), believed_s={"gossip-3": 4.1, "lb-1": 4.1}
    )
    told = [moment.what for moment in list_moments(fold([started("july-2008"), trial]))]
    assert told[1:] == ["2 servers have accepted wrong values"]


def test_a_phase_finds_its_budget():
    """A budget matches the phase's name or its first word."""
    page = page_of(Phase(name="restore in stages", at_s=0, until_s=20))
    assert "restore in stages 0 ms 20 s 15 s" in page.text


def test_a_stage_of_a_restore_that_failed_is_marked():
    """A stage without a mark has passed."""
    stages = (
        RestoreStage(name="stop", at_s=0, until_s=1),
        RestoreStage(name="silence", at_s=1, until_s=4, ok=False),
    )
    page = page_of(Phase(name="restore", at_s=0, until_s=4), *stages)
    assert "0 ms stop 1 s silence failed" in page.text


def test_a_changed_value_is_shown_before_its_bytes():
    """The page shows the readable address before and after, then the byte, its bits,
    and a dump that marks it.
    """
    trial = july_trial(0, defended=False)
    receipt = trial.receipts[0]
    html = report_html(fold([started("s"), trial]))
    text = Page(html).text
    value = text.index("gossip-1.address 10.1.0.1 → 10.65.0.1 byte 47, bit 6, mask 0x40")
    assert value < text.index("bytes as sent")
    assert f"<mark>{receipt.after:02x}</mark>" in html
    assert receipt.flip in html


@pytest.mark.parametrize(
    ("sent", "at", "mask", "values"),
    [
        (b'{"id": 7, "price": 19.99}', 19, 0x02, ("19.99", "39.99")),
        (b"x" * 40, 20, 0x01, ("...xxxxxxxxxxxxxxxx...", None)),
        (b"\x00\xff\x9b\x00", 1, 0x80, ("0xff", "0x7f")),
    ],
)
def test_a_value_is_what_a_person_would_call_one(sent, at, mask, values):
    """A JSON number is shown as a number, a long text as an excerpt,
    and unreadable data as the byte.
    """
    after = bytearray(sent)
    after[at] ^= mask
    changed = ((at, sent[at], after[at]),)
    receipt = Receipt(
        flip="f", link="a:b", direction="up", context=after.hex(), context_at=0, bytes=changed
    )
    change = change_of(receipt)
    assert change is not None
    assert change.before.startswith(values[0][:19])
    assert values[1] in (None, change.after)


def test_nobody_reached_is_said():
    """The reader does not have to guess what a missing line means."""
    assert "spread to nobody" in page_of(july_trial(0, defended=True)).text


def test_who_noticed_is_named():
    """The page shows the defence, its service and its message, or says that nobody noticed."""
    text = page_of(july_trial(0, defended=True)).text
    assert "detected by gossip-crc at gossip-3: checksum in the frame" in text
    assert "detected by nobody" in page_of(july_trial(0, defended=False)).text


def test_silence_has_a_bound():
    """Zero undetected trials give an upper bound, not zero percent.

    A single trial has no interval.
    """
    text = page_of(*(july_trial(n, defended=True) for n in range(6))).text
    assert "nobody 0 of 6 at most 46% (95%)" in text
    assert "interval" not in page_of(july_trial(0, defended=True)).text


def test_an_object_that_stays_corrupted_has_not_recovered():
    """This holds however soon the cluster was steady again."""
    text = page_of(june_trial(0, "2008, no checksum", "", defended=False)).text
    assert "Never recovered" in text
    assert "not repaired" in text


def test_budgets_are_drawn():
    """The budget is drawn as a line, and times that exceed it are marked."""
    slow = msgspec.structs.replace(
        july_trial(0, defended=True), phases=TrialPhases(detected_s=3.0, recovered_s=1.0)
    )
    page = page_of(slow)
    lines = [attrs for tag, attrs in page.tags if tag == "line" and attrs.get("class") == "budget"]
    assert len(lines) == 2
    assert "1 over budget" in page.text


def test_the_picture_says_who_believed_the_damage_and_when():
    """It is also described in words, for people who cannot see it."""
    trial = msgspec.structs.replace(
        july_trial(0, defended=False), believed_s={"gossip-3": 4.1, "gossip-7": 4.6}
    )
    page = page_of(trial)
    (picture,) = [
        attrs for tag, attrs in page.tags if tag == "svg" and attrs.get("class") == "picture"
    ]
    assert picture["role"] == "img"
    assert (picture["aria-label"] or "").startswith("Corrupted messages: gossip-2 to gossip-3. ")
    assert "gossip-7 after 0.6 s" in (picture["aria-label"] or "")
    assert "gossip-7 after 0.6 s" in page.text


def test_worst_trials_come_first():
    """SPREAD comes before NOTICED and DETECTED, whatever their order in the run."""
    spread = july_trial(1, defended=False)
    text = page_of(
        july_trial(0, defended=True), june_trial(2, "m", "client:etag", defended=True), spread
    ).text
    trials = text[text.index("Trials, worst first") : text.index("False alarms")]
    assert trials.index("spread (1)") < trials.index("too late (1)") < trials.index("detected (1)")


def test_a_table_is_shown(demo):
    """June's client modes."""
    text = Page((demo / "june-2008-2008" / "report.html").read_text()).text
    assert "today, signed SHA-256 x-amz-content-sha256 4 4 0" in text


def test_the_demos_page_holds_all_runs(demo):
    """One page, with a list of the runs on top."""
    page = Page((demo / "report.html").read_text())
    assert "both incidents were reproduced. With defences, both runs passed." in page.text
    ids = [attrs["id"] for _, attrs in page.tags if (attrs.get("id") or "").startswith("run-")]
    assert ids == ["run-1", "run-2", "run-3", "run-4"]


def test_damage_is_the_headline(tmp_path):
    """A flipped bit in the journal: no verdict, and the page says which line."""
    folder = write_sample(tmp_path, "july-2008-2008")
    path = folder / "journal.ndjson"
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 4
    path.write_bytes(data)
    assert write_reports(folder).verdict is Verdict.NO_VERDICT
    assert (
        "No verdict: journal.ndjson is damaged, line"
        in Page((folder / "report.html").read_text()).text
    )


def test_reports_come_from_the_journal_alone(tmp_path):
    """Other files in the folder are ignored, and the same journal gives the same bytes."""
    first, second = (write_sample(tmp_path / place, "july-2008-none") for place in "ab")
    (second / "result.json").write_text('{"verdict": "met"}')
    (second / "logs").mkdir()
    assert write_reports(first) == write_reports(second)
    for name in ("result.json", "report.html", "summary.md", "junit.xml"):
        assert (first / name).read_bytes() == (second / name).read_bytes()


def test_a_missing_run_of_a_demo_is_missed(tmp_path):
    """A missing folder means no verdict, and the report names it."""
    folder = write_demo(tmp_path / "demo")
    (folder / "june-2008-none" / "journal.ndjson").unlink()
    assert write_reports(folder).verdict is Verdict.NO_VERDICT
    assert "june-2008-none: there is no journal" in Page((folder / "report.html").read_text()).text


def test_a_folder_without_a_journal_is_refused(tmp_path):
    """There is nothing to report."""
    with pytest.raises(FileNotFoundError):
        write_reports(tmp_path)


@pytest.mark.slow
def test_ten_thousand_trials_make_a_small_page():
    """One trial of each kind is shown in full, every trial has a line,
    and the replay command appears once.
    """
    kinds = cache(july_trial)
    trials = [
        msgspec.structs.replace(
            trial, id=f"t{n}", replay=f"straybit replay {trial.flips[0]} --seed 7"
        )
        for n in range(10_000)
        for trial in [kinds(n % len(JULY), defended=bool(n % 3))]
    ]
    html = report_html(fold([started("s"), *trials, Expectation(text="x", met=True)]))
    page = Page(html)
    assert 1 < page.text.count("spread to ") <= FULL_LIMIT
    assert page.text.count("straybit replay") == 2
    assert {f"t{n}" for n in range(10_000)} - {"t0", "t1"} <= set(page.text.split())
    assert len(html) < 10_000_000


def test_hostile_text_stays_text():
    """Names, notes and logs come from the system under test, and may contain markup."""
    evil = '"><script>alert(1)</script><svg onload=x>&'
    records = [
        Phase(name=evil, at_s=0, until_s=2, note=evil),
        Alarm(name=evil, culprit=evil, at_s=1),
        Error(what=evil),
        Table(name=evil, columns=(evil,), rows=((evil,),)),
        Sample(region=evil, at_s=0, ok=1, total=2),
        msgspec.structs.replace(
            july_trial(0, defended=True),
            id=evil,
            title=evil,
            why=evil,
            flips=(evil,),
            detected_by=(evil,),
            detections=(Detection(by=evil, service=evil, detail=evil),),
            reached=(evil,),
        ),
    ]
    page = page_of(*records)
    assert not {tag for tag, _ in page.tags} & {"script"}
    assert not [1 for _, attrs in page.tags if "onload" in attrs]


maybe_s = st.none() | st.floats(0, 1e6)
names = st.text(UNICODE, max_size=8)
receipts = st.builds(
    Receipt,
    flip=names,
    link=names,
    direction=st.sampled_from(Direction),
    bytes=st.lists(
        st.tuples(st.integers(0, 2**40), st.integers(0, 255), st.integers(0, 255)), max_size=2
    ).map(tuple),
    context=st.binary(max_size=32).map(bytes.hex) | names,
    context_at=st.integers(0, 2**40),
    sent=maybe_s,
    delivered=maybe_s,
)
trials = st.builds(
    Trial,
    id=names,
    outcome=st.sampled_from(Outcome),
    kind=st.sampled_from(TrialKind),
    expected=st.none() | st.sampled_from(Outcome),
    flips=st.lists(names, max_size=2).map(tuple),
    at_s=maybe_s,
    receipts=st.lists(receipts, max_size=2).map(tuple),
    detected_by=st.lists(names, max_size=2).map(tuple),
    phases=st.builds(
        TrialPhases, felt_s=maybe_s, detected_s=maybe_s, reverted_s=maybe_s, recovered_s=maybe_s
    ),
    budgets=st.dictionaries(st.sampled_from(["detected", "recovered"]), st.floats(0, 1e6)),
)
times = st.floats(0, 1e6)
records = st.lists(
    trials
    | st.builds(Sample, region=names, at_s=times, ok=st.just(0), total=st.integers(0, 3))
    | st.builds(Phase, name=names, at_s=times, until_s=times)
    | st.builds(Alarm, name=names, culprit=names, at_s=times)
    | st.builds(Expectation, text=names, met=st.booleans())
    | st.builds(Error, what=names),
    max_size=8,
)


@settings(max_examples=60, deadline=None)
@given(records)
@pytest.mark.slow
def test_whatever_a_run_says_makes_a_page(told):
    """Every journal that can be written can be shown:
    the report of an incomplete run is needed most.
    """
    Page(report_html(fold([started("july-2008"), *told])))
    Page(report_html(fold(told, damage="line 1: gone")))


def test_random_controls_do_not_change_rates():
    """Adding controls changes no count of fault trials on the page."""
    rng = random.Random(1)
    trials = [july_trial(n, defended=bool(rng.randrange(2))) for n in range(6)]
    without, beside = page_of(*trials).text, page_of(*trials, *(control(n) for n in range(9))).text
    found = re.search(r"nobody \d of \d", without)
    assert found
    assert found[0] in beside


def test_two_journals_in_one_folder_are_one_too_many(tmp_path):
    """A run never writes into another's folder."""
    write_journal(tmp_path, [started("s"), RunEnded()])
    with pytest.raises(FileExistsError):
        write_journal(tmp_path, [started("s"), RunEnded()])


def test_a_journal_that_describes_no_target_makes_a_page():
    """In a journal of an older straybit, defences are listed one by one,
    and only damaged services are drawn.
    """
    known = {"defended": "", "off": (), "services": ()}
    head = msgspec.structs.replace(started("july-2008", ("gossip-alarm", "gossip-crc")), **known)
    (receipt,) = july_trial(0, defended=True).receipts
    receipt = msgspec.structs.replace(receipt, field_class=None, number_size=None)
    trial = msgspec.structs.replace(july_trial(0, defended=True), receipts=(receipt,))
    page = Page(report_html(fold([head, trial, RunEnded()])))
    assert "july-2008, gossip-alarm, gossip-crc" in page.text
    assert len([1 for tag, attrs in page.tags if tag == "circle" and attrs.get("r") == "8"]) == 2


def test_the_picture_shows_the_neighbours_of_damaged_services():
    """A group has the services of one region that exchange the same kind of messages."""
    picture = picture_of(fold([started("july-2008")]), [july_trial(0, defended=True)])
    assert picture is not None
    assert (
        " ".join(node.name.replace("gossip-", "") for node in picture.nodes)
        == "1 2 3 lb-1 4 5 6 7 8 lb-2 lb-3"
    )
