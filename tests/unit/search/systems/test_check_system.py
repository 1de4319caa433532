"""The options and the files of `straybit check SYSTEM`, with scripted trials instead of servers."""

import json
import shlex
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from straybit.cli import main
from straybit.engine.experiment.loop import run_inline
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit_faults.flip import Flip

FLIPS = [Flip.parse(f"2/a:b/up/entries=put/0/{field}/1") for field in ("key", "value", "term")]
REPORTS = ("result.json", "summary.md", "junit.xml", "report.html")


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    """Run `straybit check etcd`. Each trial takes a minute, and has the next of `outcomes`."""
    monkeypatch.chdir(tmp_path)
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(
        "straybit.engine.experiment.loop.time", SimpleNamespace(monotonic=lambda: clock.now)
    )
    survey = SimpleNamespace(
        version="etcd 3", notes=[], executor=run_inline, plan=lambda **_: FLIPS, close=lambda: None
    )
    monkeypatch.setattr("straybit.cli._survey.Survey", lambda *_: survey)

    def run(outcomes, *words, why="the value differs"):
        left = iter(outcomes)

        def play(probe):
            clock.now += 60
            outcome = next(left)
            if isinstance(outcome, BaseException):
                raise outcome
            planned = probe.fault
            flips = tuple(map(str, planned.flips))
            return Trial(
                id=planned.id, outcome=Outcome(outcome), flips=flips, replay=planned.replay, why=why
            )

        driver = SimpleNamespace(run=play)
        monkeypatch.setattr("straybit.cli._survey.system_driver", lambda _: driver)
        monkeypatch.setattr(sys, "argv", ["straybit", "check", "etcd", "--out", "out", *words])
        with pytest.raises(SystemExit) as exited:
            main()
        stdout, stderr = capsys.readouterr()
        return SimpleNamespace(code=exited.value.code, stdout=stdout, stderr=stderr)

    return run


def test_json_is_the_result_and_nothing_else(check):
    """Text for people goes to standard error."""
    run = check(["MASKED"] * 3, "--json")
    assert run.code == 0
    assert json.loads(run.stdout) == json.loads(Path("out/result.json").read_text())
    assert "did harm in 0 of 3 fields" in run.stderr


@pytest.mark.parametrize(("outcome", "code"), [("MASKED", 2), ("SILENT", 1)])
def test_untried_flips_are_named_and_rule_out_an_all_clear(check, outcome, code):
    """Harm that was found before the time limit still fails the check."""
    run = check([outcome] * 3, "--time", "1.5m")
    assert run.code == code
    assert "1 of 3 trials were not run, for: entries put/term" in run.stderr
    expectations = json.loads(Path("out/result.json").read_text())["expectations"]
    assert not any(expectation["met"] for expectation in expectations)


@pytest.mark.parametrize("error", [KeyboardInterrupt(), OSError("disk full")])
def test_finished_trials_are_reported_if_the_check_breaks_off(check, error):
    """The finding is on the terminal and in every file."""
    run = check(["SILENT", error])
    assert run.code != 0
    assert "nobody noticed: entries put/key" in run.stdout
    assert "2 of 3 trials were not run" in run.stderr
    for name in REPORTS:
        text = Path("out", name).read_text()
        assert ("SILENT" in text) == name.endswith((".json", ".ndjson", ".xml")), name
        assert "nobody noticed" in text or name.endswith("json")


def test_secrets_and_control_characters_reach_no_output(check):
    """A password in a setting is masked in the command line, in repeat commands and in logs."""
    run = check(
        ["SILENT"] * 3, "--set", "root-password=tr0ub4dor-x", why="tr0ub4dor-x is wrong\x1b[2J"
    )
    files = [path.read_text() for path in Path("out").iterdir()]
    for text in (run.stdout, run.stderr, *files):
        assert "tr0ub4dor-x" not in text
        assert "\x1b" not in text
    repeat = json.loads(Path("out/result.json").read_text())["trials"][0]["replay"]
    assert shlex.split(repeat)[-2:] == ["--repeat", str(FLIPS[0])]
