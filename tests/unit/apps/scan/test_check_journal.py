"""The journal of a check, and the files that are made from it."""

import html

import msgspec
import pytest
from check_samples import LINK, repetition, reply, shot

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.repeat import flips_to_repeat
from straybit.apps.scan.report.files import rewrite, write_files, write_reports
from straybit.apps.scan.report.terminal import result_lines
from straybit.apps.scan.report.writer import CheckJournal
from straybit.apps.scan.result import CheckResult
from straybit.engine.capture.candidates import Candidate
from straybit.engine.experiment.runner import Failure
from straybit.journal.head import describe_run
from straybit.journal.records import Expectation
from straybit.report.values import ChangedValue
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

STARTED = describe_run("check", command="pytest", id="", backend="", seed=0, target="pytest")
REPORTS = ("result.json", "report.html", "summary.md", "junit.xml")


def target(data=b"19.99", link=LINK):
    """The message that `shot()` is aimed at."""
    message = msgspec.structs.replace(reply("GET order:7", data), link=link)
    return Candidate(test=shot().test, kind=shot().kind, ordinal=0, sent=message)


def result_with(*repetitions, data=b"19.99"):
    """A result with these flips in one message."""
    return CheckResult(seed=0, targets=(target(data),), repetitions=repetitions)


def test_the_files_are_made_again_from_the_journal_alone(tmp_path):
    """`rewrite` restores all four files, byte for byte."""
    result = result_with(repetition(), repetition(FlipResult.INVALID))
    write_files(result, tmp_path, STARTED, [Expectation(text="a limit", met=False)])
    written = {name: (tmp_path / name).read_bytes() for name in REPORTS}
    for name in REPORTS:
        (tmp_path / name).unlink()
    assert rewrite(tmp_path).verdict == "not-met"
    assert {name: (tmp_path / name).read_bytes() for name in REPORTS} == written


@pytest.mark.parametrize("ends_tls", [False, True])
def test_only_a_check_that_leaves_tls_alone_advises_tls(tmp_path, ends_tls):
    """Where TLS ends, only a checksum helps."""
    check = write_files(result_with(repetition()), tmp_path, STARTED, ends_tls=ends_tls)
    pages = [(tmp_path / name).read_text() for name in ("summary.md", "report.html")]
    for text in (" ".join(result_lines(check)), *pages):
        assert ("use TLS" in text) != ends_tls
        assert ("open where TLS ends" in text) == ends_tls


def test_a_flip_that_was_not_delivered_is_skipped_in_junit(tmp_path):
    """It has no verdict, and the check passes without it."""
    write_files(result_with(repetition(), repetition(FlipResult.INVALID)), tmp_path, STARTED)
    xml = (tmp_path / "junit.xml").read_text()
    assert 'failures="0" errors="0" skipped="1"' in xml
    assert "no verdict: the flip was not delivered" in xml


def test_a_journal_without_an_end_has_the_finished_flips(tmp_path):
    """Of a check that is killed, the findings so far are reported, without a verdict."""
    journal = CheckJournal(tmp_path, STARTED)
    journal.start_flips(result_with())
    journal.add(repetition())
    run = rewrite(tmp_path)
    journal.close(result_with(repetition()))
    assert (run.verdict, len(run.trials)) == ("no-verdict", 1)
    for name in ("summary.md", "report.html"):
        text = (tmp_path / name).read_text()
        assert "returned 39.99 instead of 19.99" in text
        assert "--straybit-repeat=" in text
        assert "No verdict:" in text


def test_a_finding_that_was_not_confirmed_later_is_taken_back(tmp_path):
    """A flip is written at once, and is no finding in any file if its repetition differs."""
    journal = CheckJournal(tmp_path, STARTED)
    journal.add(repetition())
    journal.close(result_with(msgspec.structs.replace(repetition(), confirmed=False)))
    assert [trial.why for trial in rewrite(tmp_path).trials] == ["pass"]
    assert not any("39.99 instead" in (tmp_path / name).read_text() for name in REPORTS)


def test_the_journal_has_only_the_beginning_of_a_message(tmp_path):
    """A large message is cut, and written once however many flips hit it."""
    write_files(result_with(*[repetition()] * 3, data=b"7" * 60_000), tmp_path, STARTED)
    assert (tmp_path / "journal.ndjson").read_text().count("7" * 1_000) == 1


def test_a_flip_in_a_secret_reveals_nothing_of_it(tmp_path):
    """Neither the value, nor the flipped value, nor the bytes of the receipt are in any file."""
    data = b'{"password": "hunter22", "price": 19.99}'
    flip = shot(bit=8 * data.index(b"hunter"), value="password")
    change = ChangedValue(about="GET order:7", before="hunter22", after="iunter22")
    context = data[14:].replace(b"h", b"i").hex()
    receipt = Receipt(link=LINK, direction=Direction.DOWN, sent=0.0, context=context)
    flipped = msgspec.structs.replace(repetition(of=flip, change=change), receipt=receipt)
    write_files(result_with(flipped, data=data), tmp_path, STARTED)
    for path in tmp_path.iterdir():
        assert "unter22" not in path.read_text()
        assert b"unter22".hex() not in path.read_text()
    assert "19.99" in (tmp_path / "report.html").read_text()


def test_control_characters_do_not_reach_the_terminal(tmp_path):
    """Escape sequences in names of messages and in errors are shown as text."""
    title = "\x1b]0;title\x07"
    failed = repetition(FlipResult.RETURNED, of=shot(f"GET {title}"), failure=Failure(what=title))
    write_files(result_with(failed), tmp_path, STARTED)
    lines = list(result_lines(write_reports(tmp_path)))
    assert all(line.isprintable() for line in lines)
    assert any(line.startswith(r"GET \x1b]0;title") for line in lines)


def test_a_wrong_value_that_passed_is_counted_as_wrong(tmp_path):
    """A table never says that nothing was wrong beside a finding; result.json counts a pass."""
    check = write_files(result_with(repetition()), tmp_path, STARTED)
    header, total = (
        line.split() for line in result_lines(check) if line.startswith(("message", "total"))
    )
    counts = dict(zip(header, total, strict=True))
    assert (counts["wrong"], counts["missed"]) == ("1", "0")
    assert check.run.tables[0].rows[-1] == ("total", 1, 0, 0, 0, 0, 0, 1)


def test_the_terminal_says_how_to_repeat_the_worst_finding(tmp_path):
    """The command is on one line, however long it is."""
    check = write_files(result_with(repetition()), tmp_path, STARTED)
    assert f"Repeat the first: {check.run.trials[0].replay}" in result_lines(check)


def test_the_page_has_a_finding_for_each_value_that_lets_damage_through(tmp_path):
    """Also for those that are not among the three worst, each with its command."""
    flips = [repetition(of=shot(value=f"price{number}", bit=number)) for number in range(5)]
    check = write_files(result_with(*flips), tmp_path, STARTED)
    confirmed, others = (tmp_path / "report.html").read_text().split("Other values that let")
    commands = [trial.replay for trial in check.run.trials]
    assert len(set(commands)) == 5
    assert [command in html.unescape(confirmed) for command in commands] == [True] * 3 + [False] * 2
    assert [command in html.unescape(others) for command in commands] == [False] * 3 + [True] * 2


def test_a_wrong_value_that_passed_is_never_called_harmless(tmp_path):
    """Its outcome is MASKED, which reads "harmless" in other runs."""
    write_files(result_with(repetition()), tmp_path, STARTED)
    assert "MASKED (missed)" in (tmp_path / "junit.xml").read_text()
    for name in REPORTS[1:]:
        assert "harmless" not in (tmp_path / name).read_text()


@pytest.mark.parametrize(
    ("links", "chosen"),
    [(["127.0.0.1:6380"], "127.0.0.1:6380"), (["127.0.0.1:6378", LINK], LINK)],
)
def test_a_flip_is_repeated_on_another_port_only_if_its_own_is_gone(links, chosen):
    """A flip id from a report finds its message after the server has moved."""
    targets = [target(link=link) for link in links]
    assert [flip.link for flip in flips_to_repeat(shot().flip, targets)] == [chosen]
