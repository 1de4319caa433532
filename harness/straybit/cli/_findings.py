"""Find a trial in the journals of earlier runs, and run the command that repeats it."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Callable, Sequence
from contextlib import nullcontext, redirect_stdout, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import click

from straybit.backends.signals import TimeLimit, TimeLimitReached
from straybit.cli._campaigns import compare_outcomes, list_folders
from straybit.cli._launcher import PROGRAM
from straybit.cli._nested import run_command
from straybit.cli._options import emit, fresh_folder
from straybit.cli._pytest import run_pytest
from straybit.cli._screen import Screen
from straybit.inputs.commands import split_command
from straybit.journal.file import JOURNAL
from straybit.journal.head import run_id
from straybit.journal.records import Trial
from straybit.journal.result import RunResult
from straybit.outcome import Outcome
from straybit.quoting.patterns import MASK
from straybit.report.facts import outcome_words, replay_command
from straybit.report.write import load_result

REPEATABLE_COMMANDS = ("replay", "run", "demo", "check", "follow", "disrupt")
"""The commands of straybit that a journal may name for repeating a trial."""
_REPEAT = "repeat"
"""Folders of repeated trials have this name, or start with it."""


class StoredFinding(NamedTuple):
    """A trial, and the run that it belongs to."""

    run: RunResult
    trial: Trial


class NotFoundError(LookupError):
    """No journal has the trial. The message says which folders were searched."""


def find_trial(trial_id: str, folder: Path | None) -> StoredFinding:
    """Return the trial with this id, from `folder` or the newest run. Raises NotFoundError."""
    return _search(folder, f"a trial {trial_id!r}", lambda trial: trial.id == trial_id)


def find_flips(flip_ids: Sequence[str], folder: Path | None) -> StoredFinding:
    """Return a trial with these flips, from `folder` or the newest run. Raises NotFoundError."""
    return _search(folder, "a trial with this flip", lambda trial: {*flip_ids} <= {*trial.flips})


def _search(folder: Path | None, wanted: str, matches: Callable[[Trial], bool]) -> StoredFinding:
    if folder is not None and not (folder / JOURNAL).is_file():
        raise click.BadParameter(describe_missing_journal(folder), param_hint="--run")

    problem = f"no run in {folder or 'straybit-out'} has {wanted}; its result.json lists them"
    # A repeated trial is numbered from 1 again, and must not hide the first trial of the original.
    for run_folder in sorted(list_folders(JOURNAL, folder), key=_is_repeat_folder):
        result = load_result(run_folder)
        findings = [finding for finding in _findings_of(result) if matches(finding.trial)]
        if findings:
            # Several tests may have had the same flip. The worst outcome is the one to look at.
            return min(findings, key=lambda finding: _worst_first(finding.trial.outcome))
        for reason in result.reasons:
            if JOURNAL in reason:
                problem = f"no intact line in {run_folder} has {wanted}: {reason}"
                break
    raise NotFoundError(problem)


def describe_missing_journal(folder: Path) -> str:
    """Explain why a folder without a journal cannot be used."""
    if (folder / "result.json").is_file() or (folder / "way.json").is_file():
        return (
            f"{folder} has a report but no {JOURNAL}. "
            "Up to straybit 0.3, check and follow wrote no journal. "
            "Open its report.html, or run the command again."
        )
    return f"{folder} has no {JOURNAL}: name a run's folder, such as straybit-out/RUN ID"


def _worst_first(outcome: Outcome) -> tuple[bool, int]:
    """Return a sort key that puts the worst valid outcome first."""
    return outcome is Outcome.INVALID, outcome.rank


def _is_repeat_folder(folder: Path) -> bool:
    return folder.name.partition("-")[0] == _REPEAT


def _findings_of(result: RunResult) -> list[StoredFinding]:
    return [StoredFinding(run, trial) for run in (result, *result.runs) for trial in run.trials]


def repeat_finding(
    finding: StoredFinding, *, out: Path | None, time_s: float | None, screen: Screen
) -> int:
    """Print and run the command that repeats a trial, and compare the outcomes.

    Return 0 if the outcomes are equal, 1 if they differ, and 2 if the repeat is INVALID.
    Raises click.UsageError if the command is not one that straybit runs.
    """
    command_line = replay_command(finding.run, finding.trial)
    program, *arguments = _runnable_words(command_line, finding.trial.id)
    folder = fresh_folder(out, run_id(_REPEAT, finding.run.seed))
    screen.say(f"repeating trial {finding.trial.id} of {finding.run.run_id}: {command_line}")

    earlier_journals = _journal_times(folder)
    if program == "pytest":
        # pytest resolves a relative folder against its root directory, not the current one.
        arguments = _with_options(arguments, [f"--straybit-report={folder.resolve()}"])
        with suppress(TimeLimitReached), TimeLimit(time_s).enforced():
            run_pytest(arguments, to_stderr=screen.as_json)
    else:
        options = ["--out", str(folder)]
        if time_s is not None:
            options += ["--time", str(time_s)]
        with redirect_stdout(sys.stderr) if screen.as_json else nullcontext():
            run_command(_with_options(arguments, options))

    result = _load_new_result(folder, earlier_journals)
    if screen.as_json:
        emit(result)
    outcome = _outcome_of_repeat(finding.trial, result)
    words = partial(outcome_words, finding.run)
    return compare_outcomes(
        finding.trial.id, finding.trial.outcome, outcome, screen.say, words=words
    )


def _runnable_words(command_line: str, trial_id: str) -> list[str]:
    """Split a journal's command into words. Raises click.UsageError if it is not allowed."""
    try:
        words = split_command(command_line)
    except ValueError:
        words = []

    for at, (program, command) in enumerate(itertools.pairwise(words)):
        if (Path(program).name, command) == (PROGRAM, "test"):  # whatever has launched that
            words = ["pytest", *words[at + 2 :]]
            break
    is_pytest = words[:1] == ["pytest"]
    is_straybit = len(words) > 1 and words[0] == "straybit" and words[1] in REPEATABLE_COMMANDS
    if not (is_pytest or is_straybit):
        raise click.UsageError(
            f"Trial {trial_id} is not repeated by straybit or pytest. "
            f"If you trust its command, run it yourself: {command_line}"
        )
    if MASK in command_line:
        raise click.UsageError(
            f"The command of trial {trial_id} contains a masked secret. "
            f"Replace {MASK} with the real value, and run it yourself: {command_line}"
        )
    return words


def _with_options(arguments: Sequence[str], options: Sequence[str]) -> list[str]:
    """Add options after all others, so that they take precedence, but before any `--`."""
    end = arguments.index("--") if "--" in arguments else len(arguments)
    return [*arguments[:end], *options, *arguments[end:]]


def _journal_times(folder: Path) -> dict[Path, int]:
    """Return when the journals that a repeat can write to `folder` were last changed."""
    paths = (folder / JOURNAL, folder / _REPEAT / JOURNAL)
    return {path: path.stat().st_mtime_ns for path in paths if path.is_file()}


def _load_new_result(folder: Path, earlier_journals: dict[Path, int]) -> RunResult:
    """Return the result of the repeat, ignoring journals that the repeat did not write."""
    for path, changed_at in _journal_times(folder).items():
        if earlier_journals.get(path) != changed_at:
            return load_result(path.parent)
    return RunResult(reasons=("the command that repeats the trial wrote no journal",))


def _outcome_of_repeat(original: Trial, result: RunResult) -> Outcome:
    """Return the outcome of the trial that repeats `original`, or INVALID if there is none."""
    trials = [finding.trial for finding in _findings_of(result)]
    repeats = [trial for trial in trials if trial.flips == original.flips]
    for trial in repeats:
        if trial.id == original.id:  # the whole run was repeated
            return trial.outcome
    outcomes = [trial.outcome for trial in repeats]
    if original.outcome in outcomes:
        return original.outcome
    return min(outcomes, key=_worst_first, default=Outcome.INVALID)
