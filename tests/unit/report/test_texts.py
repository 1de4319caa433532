"""The text reports (summary, JUnit and terminal), and the phrases they share."""

import html
import io
import re
from xml.etree import ElementTree as ET

import msgspec
import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from markdown_it import MarkdownIt
from report_samples import SAMPLES, control, july_trial, started, write_demo, write_sample
from rich.console import Console

from straybit.chaos.history.records import TrialHistory
from straybit.journal.records import (
    Detection,
    Error,
    Expectation,
    RunEnded,
    Table,
    Trial,
    TrialPhases,
)
from straybit.journal.result import Series, fold
from straybit.outcome import Outcome
from straybit.report import facts, figures
from straybit.report.ci import LIMIT_BYTES, junit_xml, summary_md
from straybit.report.console.accounts import account_for_trial
from straybit.report.terminal import print_result
from straybit.report.write import load_result, write_reports


def printed(result, *, width=80, **options) -> str:
    out = io.StringIO()
    print_result(result, Console(file=out, width=width, **options))
    return out.getvalue()


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (None, "never"),
        (0, "0 ms"),
        (0.0004, "0.4 ms"),
        (0.0021, "2.1 ms"),
        (0.012, "12 ms"),
        (0.5234, "0.52 s"),
        (8.43, "8.4 s"),
        (15.0, "15 s"),
        (25.44, "25.4 s"),
        (600, "10 min"),
        (29880, "8 h 18 min"),
    ],
)
def test_durations_read_well(value, text):
    """Two or three digits, and the unit a person would choose."""
    assert facts.seconds(value) == text


@pytest.mark.parametrize(
    ("flip", "words"),
    [
        ("1/gossip-2:gossip-3/up/state/0/gossip-1.address/22", "state address"),
        ("1/gossip-2:gossip-3/up/state/0/version/62/repair", "state version"),
        ("1/lb-2:storage-5/up/request/17/body/34+37", "request body"),
        ("1/lb-2:storage-5/up/request/17/header.content-md5/3", "request header.content-md5"),
        ("1/lb-2:storage-5/down/reply/3/truncate:100", "reply truncate"),
        ("1/a:b/up/at/0/1316/2", "bit at an offset"),
        ("2/a:b/up/request=PUT+/bucket/a.b/c/0/body/3", "request body"),
        ("3/a:b/up/toxic/latency/latency=5", "latency"),
        ("9/a:b/to-the-moon", "an unknown flip"),
    ],
)
def test_flips_are_classed_by_what_they_change(flip, words):
    """Faults are named by kind and field, without owner or position."""
    assert (
        facts.fault_class(msgspec.structs.replace(july_trial(0, defended=True), flips=(flip,)))
        == words
    )


def test_the_sentence_says_what_happened_to_the_messages():
    """The sentence needs no table of outcomes,
    and says so if the scenario expected a bad outcome.
    """
    assert facts.sentence(fold(SAMPLES["june-2008-2008"]())) == (
        "12 of 24 corrupted uploads were rejected by content-checksum. "
        "Another 4 were detected too late, as expected. "
        "The other 8 were stored: their clients sent no checksum."
    )
    assert facts.sentence(fold(SAMPLES["july-2008-none"]())) == (
        "Six flipped bits took the cluster down in both regions. "
        "No check detected them, and restarting servers one by one did not help."
    )


def test_the_sentence_of_a_single_message():
    """One message is not "all 1 messages"."""
    one = fold([started("s"), july_trial(0, defended=True), Expectation(text="x", met=True)])
    assert facts.sentence(one) == "The corrupted message was rejected by gossip-crc."


def test_the_longest_outage_is_found():
    """An outage consists of neighbouring bins; an empty bin neither ends nor extends it."""
    series = Series(at_s=tuple(range(7)), ok=(4, 0, 0, 0, 4, 0, 4), total=(4, 4, 0, 4, 4, 4, 4))
    assert figures.outage(series, 1.0) == 2.0


def test_a_trials_own_budget_holds():
    """The budget of a staged restore is 15 s, and that of an ordinary recovery 5 s."""
    trial = msgspec.structs.replace(july_trial(0, defended=False), budgets={"recovered": 15.0})
    timing = figures.timings(fold([started("s"), trial]))[1]
    assert (timing.budget, timing.over) == (15.0, 0)
    assert figures.timings(fold([started("s"), july_trial(0, defended=False)]))[1].over == 1


def test_a_trial_without_a_line_of_its_own_has_its_runs():
    """A command that does not exist is never printed."""
    plain = msgspec.structs.replace(july_trial(0, defended=True), replay="")
    assert (
        facts.replay_command(fold([started("july-2008"), plain]), plain)
        == started("july-2008").replay
    )


def test_invalid_trials_are_in_no_rate():
    """They are shown, but not counted."""
    invalid = msgspec.structs.replace(july_trial(0, defended=False), outcome=Outcome.INVALID)
    result = fold([started("s"), invalid, july_trial(1, defended=True), control(0)])
    assert [trial.id for trial in facts.counted(result)] == ["flip-2"]
    missed = fold([started("s"), invalid, Expectation(text="x", met=False)])
    assert (
        facts.sentence(missed) == f"No verdict: 1 trial without a verdict (flip-1): {invalid.why}."
    )


@pytest.mark.parametrize("name", SAMPLES)
def test_a_summary_tells_the_verdict_first(tmp_path, name):
    """The command to repeat the run follows."""
    folder = write_sample(tmp_path, name)
    write_reports(folder)
    lines = (folder / "summary.md").read_text().splitlines()
    assert lines[0] == f"# {facts.sentence(load_result(folder))}"
    assert "`straybit run " in lines[2]


def test_a_summary_stays_below_the_limit():
    """CI refuses 1,024 KiB, so the summary of a huge run is cut at the end of a line,
    with a note.
    """
    wide = Table(name="t", columns=("a",), rows=tuple((f"{n} " + "é" * 400,) for n in range(3000)))
    text = summary_md(fold([started("s"), wide, Expectation(text="x", met=True)]))
    assert 900_000 < len(text.encode()) <= LIMIT_BYTES < 1024 * 1024
    assert text.rstrip().endswith("in report.html and result.json.*")


def test_a_summarys_tables_keep_their_shape():
    """A bar, a tag or a line break in a cell stays in its cell."""
    table = Table(name="t", columns=("a|b", "c"), rows=(("x|y\nz", "<b>"),))
    text = summary_md(fold([started("s"), table]))
    assert "| a\\|b | c |" in text
    assert "| x\\|y z | \\<b> |" in text


@given(st.text("`\\|*_[]()!<>&~#amp;x\n\x1b ", min_size=1))
@example("`code` | **a** \\| b")
def test_whatever_a_summarys_cells_hold_is_shown_as_text(text):
    """A Markdown renderer shows exactly what a service or a message said,
    in one cell and without markup.
    """
    flat = " ".join(text.split()).replace("\x1b", "\\x1b")
    table = Table(name="t", columns=("first", "second"), rows=((text, "last"),))
    trial = msgspec.structs.replace(july_trial(0, defended=False), id=text)
    page = (
        MarkdownIt("commonmark")
        .enable("table")
        .render(summary_md(fold([started("s"), table, trial])))
    )
    cells = [html.unescape(cell) for cell in re.findall("<td>(.*?)</td>", page)]
    assert cells[cells.index("last") - 1] == flat
    assert flat in cells[cells.index("last") + 1 :]


def test_the_terminal_takes_no_orders_from_what_it_shows(tmp_path):
    """Escape sequences in a message are displayed, not interpreted; only rich adds colours."""
    orders = "\x1b]0;title\x07\x1b[2J\x9b2J"
    result = fold(
        [started("s"), Expectation(text=orders, met=False, detail=orders), Error(what=orders)]
    )
    text = printed(result, force_terminal=True)
    assert "\\x1b]0;title\\x07\\x1b[2J\\x9b2J" in text
    assert re.sub(r"\x1b\[[0-9;]*m", "", text).replace("\n", "").isprintable()


def test_junit_counts_what_failed(tmp_path):
    """An expectation that is not met is a failure, and every trial is a case."""
    folder = write_sample(tmp_path, "july-2008-none")
    write_reports(folder)
    root = ET.parse(folder / "junit.xml").getroot()
    assert (root.get("tests"), root.get("failures"), root.get("errors")) == ("10", "2", "0")
    failure = root.find(".//failure")
    assert failure is not None
    assert "straybit run july-2008 --defences none --seed 7" in (failure.text or "")
    properties = {p.get("name"): p.get("value") for p in root.iter("property")}
    assert (properties["seed"], properties["verdict"]) == ("7", "not-met")


def test_junit_holds_every_run_of_a_demo(tmp_path):
    """A suite for the demo itself and one for each run."""
    write_reports(write_demo(tmp_path / "demo"))
    names = [suite.get("name") for suite in ET.parse(tmp_path / "demo" / "junit.xml").getroot()]
    assert names[0] == "demo"
    assert len(names) == 5


def test_junit_has_an_error_where_there_is_no_verdict():
    """A run without a verdict never looks green in JUnit;
    characters that XML forbids are escaped.
    """
    root = ET.fromstring(junit_xml(fold([started("s"), Error(what="port \x00 taken")])))
    assert root.get("errors") == "1"
    error = root.find(".//error")
    assert error is not None
    assert error.get("message") == "port \\x00 taken"


def test_the_terminal_names_the_report_last(tmp_path):
    """The terminal shows each run's verdict, the overall verdict, and finally the complete path."""
    folder = write_demo(
        tmp_path / "a-rather-long-name-for-a-folder-that-would-not-fit-a-narrow-terminal" / "demo"
    )
    out = io.StringIO()
    print_result(load_result(folder), Console(file=out, width=60), report=folder / "report.html")
    lines = out.getvalue().splitlines()
    assert lines[-1] == f"report: {folder / 'report.html'}"
    verdicts = [line.split()[0] for line in lines if line.startswith(("REPRODUCED", "PASSED"))]
    assert verdicts == ["REPRODUCED", "PASSED", "REPRODUCED", "PASSED", "PASSED"]


def test_the_terminal_shows_phases_against_budgets(tmp_path):
    """Each phase has a row with its duration and its budget."""
    lines = printed(load_result(write_sample(tmp_path, "july-2008-none"))).splitlines()
    assert any(re.search(r"restore +17\.0 s +8\.4 s +15 s", line) for line in lines)


def test_the_terminal_says_what_was_missed(tmp_path):
    """Each expectation that was not met has its own line."""
    text = printed(load_result(write_sample(tmp_path, "july-2008-none")))
    assert "not met: nothing wrong is adopted (6 of 6 flips spread)" in text


def test_no_colour_where_none_is_wanted(tmp_path, monkeypatch):
    """A terminal gets colours, unless NO_COLOR is set; a pipe gets none."""
    result = load_result(write_sample(tmp_path, "june-2008-none"))
    monkeypatch.delenv("NO_COLOR", raising=False)
    assert "\x1b" not in printed(result)
    assert "\x1b[1;31m" in printed(result, force_terminal=True, color_system="standard")
    monkeypatch.setenv("NO_COLOR", "1")
    assert "31m" not in printed(result, force_terminal=True)


def test_a_reason_is_one_line_in_a_log():
    """People search for it, so this holds even if it has several lines
    or is wider than the terminal.
    """
    reason = "first\nsecond " + "word " * 40
    assert f"first second {'word ' * 40}".strip() in printed(
        fold([started("s"), Error(what=reason), RunEnded()])
    )


def test_the_terminal_shows_only_what_fits():
    """Everything fits into 80 columns; a very narrow terminal gets whole words and no table."""
    result = fold(SAMPLES["july-2008-none"]())
    assert max(map(len, printed(result, force_terminal=True, color_system=None).splitlines())) <= 80
    narrow = printed(result, width=20, force_terminal=True, color_system=None)
    assert max(map(len, narrow.splitlines()[1:])) <= 20
    assert "rolling restart" not in narrow
    assert "No check detected them" in " ".join(narrow.split())


def test_flips_that_may_not_have_been_read_are_named_as_untested():
    """The list of what was not tested says how many trials have only the kernel's
    acknowledgement.
    """
    shown = july_trial(1, defended=True)
    unread = msgspec.structs.replace(shown, id="t2", unread=("storage-1",))
    result = fold([started("july-2008"), shown, unread, RunEnded()])
    assert (
        "flips in 1 of 2 trials: they were acknowledged, but may not have been read"
        in facts.not_tested(result)
    )


def test_two_flips_in_one_message_count_once():
    """The sentence counts messages: toxics can share one, and one toxic can hit many."""
    trial = july_trial(0, defended=True)
    first = msgspec.structs.replace(trial.receipts[0], toxic="a", crc="11111111")
    same_message = msgspec.structs.replace(first, toxic="b")
    shared = msgspec.structs.replace(
        trial, flips=trial.flips[:1] * 2, receipts=(first, same_message)
    )
    repeated = msgspec.structs.replace(trial, flips=trial.flips[:1], receipts=(first, first, first))
    assert facts.sentence(fold([started("x"), shared, RunEnded()])).startswith(
        "The corrupted message was rejected"
    )
    assert facts.sentence(fold([started("x"), repeated, RunEnded()])).startswith(
        "All 3 corrupted messages were"
    )


def detected_trial(name, *checks, **more):
    """Return a trial that was detected by these pairs of a check and its algorithm."""
    return Trial(
        id=name,
        outcome=Outcome.DETECTED,
        flips=("1/a:b/up/state/0/body/1",),
        detected_by=tuple(check for check, _ in checks),
        detections=tuple(Detection(by=check, algorithm=algorithm) for check, algorithm in checks),
        **more,
    )


def test_checksums_of_content_and_gossip_are_named_by_their_algorithms():
    """The gossip checksum keeps its name if it is the only check."""
    content = detected_trial("1", ("content-checksum", "md5"))
    gossip = detected_trial("2", ("gossip-crc", "crc32c"))
    assert facts.sentence(fold([content, gossip])).endswith("by MD5 and CRC32C.")
    assert facts.sentence(fold([gossip])).endswith("by gossip-crc.")


def test_pytest_says_when_a_flip_was_detected_by_luck():
    """Otherwise a parser's error would read like a checksum's."""
    times = {"phases": TrialPhases(detected_s=0.5), "budgets": {"detected": 2.0}}
    trial = detected_trial("1", ("parse", ""), by_luck=True, **times)
    history = TrialHistory(id="t1", budgets={"detected": 2, "recovered": 5}, ended=1)
    history.away = ("db is stopped",)  # so that no recovery is due
    assert "parse detected the damage by luck" in account_for_trial(trial, history, None).sentence
