"""The demo passes only if all four runs finish and end as published."""

import json
import re
import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from straybit.backends.stalls import describe_stall
from straybit.cli import demo, main
from straybit.journal.file import Journal, read_journal
from straybit.journal.head import describe_run
from straybit.journal.records import Error, Expectation, RunEnded, SubRun, Table, Trial
from straybit.outcome import Outcome
from straybit.report.write import load_result, write_reports
from straybit.search.scenarios import COMPARISON


def write_run(folder, settings, *records, name="run"):
    """Write a run's journal with these records, and its reports."""
    folder.mkdir(parents=True, exist_ok=True)
    with Journal(folder / "journal.ndjson") as journal:
        journal.write(
            describe_run(
                name,
                command="",
                id=folder.name,
                backend="process",
                seed=0,
                defences=tuple(sorted(settings.defences)),
            )
        )
        for record in (*records, RunEnded()):
            journal.write(record)
    write_reports(folder)
    return load_result(folder)


def as_published(settings):
    """Return the records of a run that ends as published, with or without defences."""
    if settings.defences:
        return (Expectation(text="it holds", met=True),)
    return (
        Expectation(text="it holds", met=False),
        Table(name=COMPARISON, columns=("what", "so"), rows=(("it fails", "yes"),)),
    )


@pytest.fixture
def play(tmp_path, monkeypatch, capsys):
    """Run the demo with stubbed runs.

    `also` maps a run's folder to more records, or to an exception to raise.
    """

    def run(also):
        def perform(scenario, settings, _backend, folder, **_):
            more = also.get(folder.name, ())
            if isinstance(more, BaseException):
                raise more
            more = more() if callable(more) else more
            return write_run(folder, settings, *as_published(settings), *more, name=scenario.name)

        monkeypatch.setattr("straybit.search.scenarios.perform.perform", perform)
        monkeypatch.setattr(
            demo, "open_backend", lambda _: nullcontext(SimpleNamespace(has_few_cpus=False))
        )
        monkeypatch.setattr(sys, "argv", ["straybit", "demo", "--out", str(tmp_path / "out")])
        with pytest.raises(SystemExit) as ended:
            main()
        result = json.loads((tmp_path / "out" / "result.json").read_text())
        return ended.value.code, result, capsys.readouterr()

    return run


def test_four_good_runs_are_green(play, tmp_path):
    """If two runs fail as published and two pass, the demo exits with 0."""
    code, result, _ = play({})
    assert (code, result["verdict"]) == (0, "met"), result
    assert len(result["runs"]) == 4
    assert result["replay"] == "straybit demo --backend process --seed 0"
    assert result["command"] == f"straybit demo --out {tmp_path / 'out'}"


def labels(output):
    """Return the word before the title of each run, and of the demo."""
    return re.findall(r"^([A-Z][A-Z ]+?)  ", output.out, re.MULTILINE)


def test_a_good_demo_reads_as_a_success(play, tmp_path):
    """Neither the terminal nor a report calls a reproduced incident a failure."""
    _, _, output = play({})
    assert labels(output) == ["REPRODUCED", "PASSED", "REPRODUCED", "PASSED", "PASSED"]
    assert "both incidents were reproduced" in output.out
    for name in ("report.html", "summary.md", "junit.xml"):
        text = (tmp_path / "out" / name).read_text()
        assert not re.search("FAILED|Not met:|❌|<failure", text), name


def test_a_run_in_which_the_host_stood_still_is_repeated(play, tmp_path):
    """The repeated attempt is kept in its own folder and reported in one line.

    The last attempt decides.
    """
    tries = iter([(Trial(id="t9", outcome=Outcome.INVALID, why=describe_stall(0.41), host=True),)])
    code, result, output = play({"july-2008-none": lambda: next(tries, ())})
    assert (code, result["verdict"]) == (0, "met"), result
    kept = tmp_path / "out" / "july-2008-none" / "try-1"
    assert (
        f"july-2008: no verdict, {describe_stall(0.41)}; repeated at half speed; "
        f"that attempt is kept in {kept}"
    ) in output.out
    assert [trial.id for trial in load_result(kept).trials] == ["t9"]


def test_two_good_runs_and_a_crash_are_no_verdict(play, tmp_path):
    """There is no verdict, and the journal records both the error and the missing runs."""
    code, result, output = play({"july-2008-none": RuntimeError("the disk is full")})
    assert (code, result["verdict"]) == (2, "no-verdict")
    assert "only 2 of 4 runs finished; missing: july-2008-none, july-2008-2008" in result["reasons"]
    assert any("RuntimeError: the disk is full" in reason for reason in result["reasons"])
    assert "no verdict: only 2 of 4" in output.out
    assert "Traceback" not in output.err
    written = read_journal(tmp_path / "out" / "journal.ndjson")
    assert [r.folder for r in written if isinstance(r, SubRun)] == [
        "june-2008-none",
        "june-2008-2008",
        "july-2008-none",
    ]


def test_control_c_is_no_verdict(play):
    """An interrupted demo says so, exits with 130, and leaves its reports."""
    code, result, output = play({"june-2008-2008": KeyboardInterrupt()})
    assert (code, result["verdict"]) == (130, "no-verdict")
    assert "the run was interrupted" in result["reasons"]
    assert "interrupted" in output.err


@pytest.mark.parametrize(
    "more",
    [
        (Trial(id="t9", outcome=Outcome.INVALID),),
        (Error(what="a node exited"),),
    ],
    ids=["invalid", "error"],
)
@pytest.mark.parametrize("folder", ["june-2008-none", "july-2008-none"])
def test_an_undefended_run_with_something_in_its_way_does_not_pass(play, folder, more):
    """The run failed as expected, but for an unknown reason, so there is no verdict."""
    code, result, output = play({folder: more})
    assert labels(output).count("REPRODUCED") == 1
    assert labels(output)[-1] == "NO VERDICT"
    assert (code, result["verdict"]) == (2, "no-verdict")
    assert any(reason.startswith(f"{folder}: ") for reason in result["reasons"])


def test_an_undefended_run_that_fails_otherwise_is_not_met(play, tmp_path):
    """The demo fails if a row of the story differs from the published incident."""
    row = Table(name=COMPARISON, columns=("what", "so"), rows=(("it spreads", "no"),))
    code, result, output = play({"july-2008-none": (row,)})
    assert labels(output) == ["REPRODUCED", "PASSED", "NOT REPRODUCED", "PASSED", "FAILED"]
    assert "not met: it spreads" in output.out
    assert "NOT REPRODUCED" in (tmp_path / "out" / "report.html").read_text()
    assert (code, result["verdict"]) == (1, "not-met")


def test_a_defended_run_that_does_not_hold_is_not_met(play, tmp_path):
    """A defence that failed is a failure of the demo."""
    code, result, output = play({"june-2008-2008": (Expectation(text="refused", met=False),)})
    assert labels(output) == ["REPRODUCED", "FAILED", "REPRODUCED", "PASSED", "FAILED"]
    junit = (tmp_path / "out" / "junit.xml").read_text()
    assert junit.count("<failure") == 2, "the defence, and the demo's expectation about its run"
    assert (code, result["verdict"]) == (1, "not-met")
