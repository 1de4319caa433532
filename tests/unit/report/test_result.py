"""Computing result.json from a journal's records."""

import gc
import runpy
from pathlib import Path

import msgspec
import pytest
from report_samples import (
    SAMPLES,
    control,
    false_alarm,
    july_trial,
    started,
    write_demo,
    write_journal,
    write_sample,
)

from straybit.journal.records import (
    Alarm,
    Error,
    Expectation,
    FalseAlarm,
    Interrupted,
    LogLine,
    Phase,
    RestoreStage,
    RunEnded,
    Sample,
    SubRun,
    Suite,
    Table,
    TrialPhases,
    Verdict,
)
from straybit.journal.result import Controls, decide, exit_code, fold
from straybit.outcome import Outcome
from straybit.report import write
from straybit.report.page import ROWS_LIMIT
from straybit.report.write import load_result, write_reports
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

DOCS = Path(__file__).parents[3] / "docs"
SCHEMA = runpy.run_path(str(DOCS / "schema.py"))
YES, NO = Expectation(text="a", met=True), Expectation(text="b", met=False)
GOOD = july_trial(0, defended=True)
INVALID = msgspec.structs.replace(GOOD, outcome=Outcome.INVALID, id="bad", why="it never came")
QUIET = msgspec.structs.replace(control(0), outcome=Outcome.INVALID)
SPREAD = msgspec.structs.replace(GOOD, outcome=Outcome.SPREAD, why="gossip-1 believes it")


@pytest.mark.parametrize(
    ("records", "verdict"),
    [
        ([YES, GOOD], Verdict.MET),
        ([GOOD], Verdict.MET),
        ([YES, NO], Verdict.NOT_MET),
        ([YES, INVALID], Verdict.NO_VERDICT),
        ([NO, INVALID], Verdict.NO_VERDICT),
        ([YES, Error(what="no port")], Verdict.NO_VERDICT),
        ([NO, Error(what="no port")], Verdict.NOT_MET),
        ([NO, Error(what="lb-1: killed for memory", host=True)], Verdict.NO_VERDICT),
        ([YES, Interrupted()], Verdict.NO_VERDICT),
        ([NO, Interrupted()], Verdict.NOT_MET),
        ([], Verdict.NO_VERDICT),
        ([YES, control(0)], Verdict.MET),
        ([YES, QUIET], Verdict.NO_VERDICT),
        ([NO, QUIET], Verdict.NO_VERDICT),
        ([YES, QUIET, control(1)], Verdict.MET),
        ([YES, msgspec.structs.replace(QUIET, detected_by=("gossip-crc",))], Verdict.NO_VERDICT),
        ([YES, false_alarm()], Verdict.NOT_MET),
    ],
)
def test_the_verdict(records, verdict):
    """An expectation that was not met outweighs a run cut short,
    but not an INVALID trial or a fault of the machine.

    One valid control is enough to show a false alarm; none is not.
    """
    assert fold([started("s"), *records, RunEnded()]).verdict is verdict


def test_a_damaged_journal_has_no_verdict_at_all():
    """A damaged journal proves nothing, not even that an expectation was not met."""
    result = fold([started("s"), NO], damage="line 3: gone")
    assert (result.verdict, result.reasons) == (Verdict.NO_VERDICT, ("line 3: gone",))


@pytest.mark.parametrize(
    ("verdict", "code"), [(Verdict.MET, 0), (Verdict.NOT_MET, 1), (Verdict.NO_VERDICT, 2)]
)
def test_exit_codes(verdict, code):
    """Every command exits with 0, 1 or 2."""
    assert exit_code(verdict) == code


def test_a_fault_of_the_machine_is_told_apart():
    """Another try may have a verdict."""
    slow = msgspec.structs.replace(INVALID, host=True, why="the machine stalled")
    assert fold([started("s"), YES, Error(what="no port"), INVALID]).host == ""
    assert fold([started("s"), YES, slow]).host == "the machine stalled"
    killed = Error(what="lb-1: killed for memory", host=True)
    assert fold([started("s"), YES, slow, killed]).host == "lb-1: killed for memory"


def test_an_invalid_trial_is_named():
    """The reason for having no verdict names the trial and says why it is INVALID."""
    silent = msgspec.structs.replace(INVALID, id="mute", why="")
    assert fold([started("s"), YES, silent, INVALID]).reasons == (
        "2 trials without a verdict (mute, bad): it never came",
    )
    assert fold([started("s"), YES, INVALID]).reasons == (
        "1 trial without a verdict (bad): it never came",
    )


def test_at_most_five_invalid_trials_are_named():
    """A sixth trial is replaced by three dots, so that the reason fits on one line."""
    bad = [msgspec.structs.replace(INVALID, id=f"t{number}") for number in range(6)]
    assert fold([started("s"), *bad[:5]]).reasons == (
        "5 trials without a verdict (t0, t1, t2, t3, t4): it never came",
    )
    assert fold([started("s"), *bad]).reasons == (
        "6 trials without a verdict (t0, t1, t2, t3, t4, ...): it never came",
    )


def test_controls_are_in_no_count_of_outcomes():
    """Only fault trials are counted, and every outcome has a count, even if it is zero."""
    result = fold([started("s"), GOOD, control(0), INVALID])
    assert result.outcomes == {
        o.value: int(o in (Outcome.DETECTED, Outcome.INVALID)) for o in Outcome
    }
    assert result.controls == Controls(trials=1)


def test_a_loud_control_is_a_false_alarm():
    """A detection in a control trial fails the run, even if no false alarm was recorded for it."""
    loud = msgspec.structs.replace(control(0), detected_by=("gossip-crc",))
    result = fold([started("s"), YES, loud])
    assert result.verdict is Verdict.NOT_MET
    assert result.controls.detected == 1
    assert [(e.text, e.met) for e in result.expectations][-1] == ("no false alarm", False)


def test_invalid_controls_are_no_clean_record():
    """Three controls that proved nothing do not meet "no false alarm".

    The reason says why there is no verdict.
    """
    result = fold([started("s"), QUIET, msgspec.structs.replace(QUIET, id="c2")])
    assert (result.verdict, result.expectations) == (Verdict.NO_VERDICT, ())
    assert result.reasons == (
        "no control trial has a verdict, so a false alarm would not have shown",
    )
    some = fold([started("s"), QUIET, control(1)])
    assert [(e.text, e.detail) for e in some.expectations] == [
        ("no false alarm", "0 in 1 control trial")
    ]


def test_a_dangerous_outcome_is_never_green_by_silence():
    """A trial that spread fails the run, unless the scenario expected that."""
    silent = fold([started("s"), YES, SPREAD])
    assert silent.verdict is Verdict.NOT_MET
    assert silent.expectations[-1].detail == "flip-1 ended SPREAD: gossip-1 believes it"
    assert (
        fold([started("s"), YES, msgspec.structs.replace(SPREAD, expected=Outcome.SPREAD)]).verdict
        is Verdict.MET
    )
    other = msgspec.structs.replace(SPREAD, expected=Outcome.DETECTED)
    assert fold([started("s"), YES, other]).verdict is Verdict.NOT_MET
    assert (
        len(fold([started("s"), YES, NO, SPREAD]).expectations) == 2
    )  # it does not hold anyway, and says why
    crash = msgspec.structs.replace(SPREAD, id="other", outcome=Outcome.CRASH)
    assert (
        fold([started("s"), crash, SPREAD])
        .expectations[-1]
        .detail.startswith("flip-1 ended SPREAD")
    )


def test_samples_become_series():
    """Samples are grouped by region and sorted by time, whatever their order in the journal."""
    samples = [
        Sample(region=r, at_s=a, ok=o, total=3)
        for r, a, o in [("us", 1, 2), ("eu", 0, 3), ("us", 0, 1)]
    ]
    requests = fold([started("s"), *samples]).measurements.requests
    assert list(requests) == ["eu", "us"]
    assert (requests["us"].at_s, requests["us"].ok, requests["us"].total) == (
        (0, 1),
        (1, 2),
        (3, 3),
    )


def test_the_head_is_the_runs_own():
    """The result contains the facts from run-started."""
    result = fold([msgspec.structs.replace(started("july-2008"), bin_s=2.0)])
    assert (result.scenario, result.seed, result.recovery, result.budgets["recovered"]) == (
        "july-2008",
        7,
        "staged",
        5,
    )
    assert result.measurements.bin_s == 2.0


def test_every_record_has_its_place():
    """The result contains everything that the run recorded."""
    told = {
        "expectations": YES,
        "trials": GOOD,
        "alarms": Alarm(name="bad-digest-alarm", culprit="lb-1", at_s=1.0),
        "timeline": Phase(name="storm", at_s=1.0, until_s=2.0),
        "restore": RestoreStage(name="stop", at_s=1.0, until_s=2.0),
        "tables": Table(name="modes", columns=("a",), rows=((1,),)),
        "log": LogLine(at_s=1.0, service="host", what="slow"),
        "false_alarms": FalseAlarm(trial="", name="bad-digest-alarm"),
    }
    result = fold([started("s"), *told.values()])
    assert {name: getattr(result, name)[:1] for name in told} == {
        name: (record,) for name, record in told.items()
    }
    assert fold([GOOD, control(0)]).faults == (GOOD,)


def test_runs_inside_are_judged_by_what_they_should_do():
    """An undefended run that passes is as wrong as a defended run that fails."""
    met, missed = fold([started("s"), YES]), fold([started("s"), NO])
    both = [(SubRun(folder="a", expect=Verdict.NOT_MET), missed), (SubRun(folder="b"), met)]
    good = fold([started("demo")], runs=both)
    assert (good.verdict, good.runs) == (Verdict.MET, (missed, met))
    assert [(e.text, e.met, e.detail) for e in good.expectations] == [
        ("a fails", True, ""),
        ("b passes", True, ""),
    ]
    bad = fold([started("demo")], runs=[(SubRun(folder="a", expect=Verdict.NOT_MET), met)])
    assert bad.verdict is Verdict.NOT_MET
    assert [(e.text, e.met, e.detail) for e in bad.expectations] == [
        ("a fails", False, "it passes")
    ]


def test_a_run_inside_without_a_verdict_leaves_none():
    """The outer run inherits its reasons, and it counts as neither passed nor failed."""
    lost = fold([], damage="gone")
    result = fold([started("demo")], runs=[(SubRun(folder="a", expect=Verdict.NOT_MET), lost)])
    assert (result.verdict, result.reasons) == (Verdict.NO_VERDICT, ("a: gone",))
    assert [(e.met, e.detail) for e in result.expectations] == [(True, "it has no verdict")]


def test_decide_without_anything_is_met():
    """The verdict depends only on the function's arguments."""
    assert decide([], []) is Verdict.MET


@pytest.mark.slow  # needs jsonschema
@pytest.mark.parametrize("name", SAMPLES)
def test_results_are_valid_by_the_schema(tmp_path, name):
    """result.json matches docs/result.schema.json, and can be read back unchanged."""
    import jsonschema

    folder = write_sample(tmp_path, name)
    write_reports(folder)
    data = (folder / "result.json").read_bytes()
    jsonschema.validate(
        msgspec.json.decode(data), msgspec.json.decode((DOCS / "result.schema.json").read_bytes())
    )
    assert msgspec.json.decode(data, type=type(load_result(folder))) == load_result(folder)


@pytest.mark.slow
def test_the_demos_result_is_valid_by_the_schema(tmp_path):
    """The result of a run with inner runs matches the schema too."""
    import jsonschema

    write_reports(write_demo(tmp_path / "demo"))
    data = msgspec.json.decode((tmp_path / "demo" / "result.json").read_bytes())
    jsonschema.validate(data, SCHEMA["result_schema"]())
    assert [run["verdict"] for run in data["runs"]] == ["not-met", "met", "not-met", "met"]


@pytest.mark.slow
def test_the_schema_allows_new_keys_but_no_other_values():
    """A later version may add a key.

    Another schema number, or an outcome that doesn't exist, is an error.
    """
    import jsonschema

    good = msgspec.json.decode(msgspec.json.encode(fold([started("s"), GOOD])))
    jsonschema.validate({**good, "later": 1}, SCHEMA["result_schema"]())
    for wrong in (
        {"schema": 2},
        {"verdict": "maybe"},
        {"trials": [{**good["trials"][0], "outcome": "X"}]},
    ):
        with pytest.raises(jsonschema.ValidationError):
            jsonschema.validate({**good, **wrong}, SCHEMA["result_schema"]())


def test_the_schema_in_docs_is_current():
    """`python docs/schema.py > docs/result.schema.json` was run after the last change."""
    assert (DOCS / "result.schema.json").read_text() == SCHEMA["schema_text"]()


def test_the_schema_explains_every_key():
    """Each key of each record of result.json has its meaning in docs/result_keys.toml."""
    unexplained = [
        f"{name}.{key}"
        for name, definition in SCHEMA["result_schema"]()["$defs"].items()
        for key, entry in definition.get("properties", {}).items()
        if not entry.get("description")
    ]
    assert unexplained == []


def test_phases_that_never_came_are_absent():
    """The key is absent, not null."""
    assert msgspec.json.encode(TrialPhases(felt_s=0.5)) == b'{"felt_s":0.5}'


def test_times_of_a_receipt_count_from_the_start_of_the_run():
    """The proxy's monotonic times are converted, and unknown times stay unknown."""
    receipt = Receipt(link="a:b", direction=Direction.UP, sent=100.5, delivered=100.75)
    told = receipt.relative_to(100.0)
    assert (told.sent, told.delivered, told.felt) == (0.5, 0.75, None)
    assert receipt.sent == 100.5


def test_a_false_alarm_without_controls_counts(tmp_path):
    """An alarm that names the wrong service is a false alarm even without a control trial."""
    folder = write_journal(
        tmp_path, [started("s"), YES, FalseAlarm(trial="", name="bad-digest-alarm"), RunEnded()]
    )
    assert load_result(folder).verdict is Verdict.NOT_MET


def test_a_long_log_is_not_kept(tmp_path, monkeypatch):
    """Only the lines that the page shows are in memory, however many the journal has."""
    alive = []

    def watched(records, **more):
        alive.append(sum(isinstance(each, LogLine) for each in gc.get_objects()))
        return fold(records, **more)

    log = (
        LogLine(at_s=n / 2, service="gossip-1", what="refused", fields={"frame": [n]})
        for n in range(2500)
    )
    folder = write_journal(tmp_path, [started("s"), YES, *log, RunEnded()])
    monkeypatch.setattr(write, "fold", watched)
    before = sum(isinstance(each, LogLine) for each in gc.get_objects())
    assert write_reports(folder).verdict is Verdict.MET
    assert 0 < alive[0] - before <= ROWS_LIMIT + 2
    assert "More lines are in journal.ndjson" in (folder / "report.html").read_text()


def test_a_journal_with_too_many_trials_has_no_verdict(tmp_path):
    """Reading stops at a number that fits into memory, and one line says what to do."""
    folder = write_journal(tmp_path, [started("s"), *[GOOD] * 200, RunEnded()])
    result = write_reports(folder, events_limit=100)
    assert (result.verdict, len(result.trials)) == (Verdict.NO_VERDICT, 100)
    assert result.reasons == (
        "journal.ndjson has more than 100 events; a report needs a run with fewer trials",
    )


def test_a_suite_with_unfinished_tests_has_no_verdict():
    """The reason counts them."""
    result = fold([started("pytest"), Suite(tests=("test_a", "test_b")), RunEnded()])
    assert (result.verdict, result.reasons) == ("no-verdict", ("2 of 2 tests did not finish",))
