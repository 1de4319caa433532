"""The junit.xml of a command, which agrees with its exit code.

There is a `failure` only with exit code 1, and an `error` only with 1 or 2.
A part without a verdict that did not decide the exit code is `skipped`,
so a CI system shows it, and does not turn a run red that has passed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Literal

import msgspec

from straybit.journal.records import Expectation, Trial, TrialKind, Verdict
from straybit.journal.result import RunResult
from straybit.outcome import DANGEROUS, Outcome
from straybit.report import facts
from straybit.report.demo_runs import is_reproduced
from straybit.report.template import template


class RunCase(msgspec.Struct, frozen=True):
    """A `testcase`. Unless it has passed, `status` names the element with `message` and `text`."""

    name: str
    status: Literal["passed", "failure", "error", "skipped"] = "passed"
    message: str = ""
    text: str = ""
    output: str = ""


def without_verdict(name: str, reason: str, output: str = "") -> RunCase:
    """Return the case for a part of a run that has no verdict, and does not decide the run's."""
    return RunCase(name, "skipped", f"no verdict: {reason}", output=output)


def run_junit_xml(result: RunResult, other_cases: Iterable[RunCase] = ()) -> bytes:
    """Return the XML, with one suite per run. `other_cases` are added to the first."""
    suites = [(result, [*_cases(result, result.verdict), *other_cases])]
    for run in result.runs:
        # An incident that was reproduced is no failure, even if another run fails the demo.
        overall = Verdict.MET if is_reproduced(run) else result.verdict
        suites.append((run, list(_cases(run, overall))))
    all_cases = [case for _, cases in suites for case in cases]
    xml = template("run_junit.xml.j2").render(suites=suites, all_cases=all_cases, facts=facts)
    return xml.encode()


def _cases(run: RunResult, overall: Verdict) -> Iterator[RunCase]:
    for expectation in run.expectations:
        yield _expectation_case(run, expectation, overall)
    for trial in run.trials:
        yield _trial_case(run, trial)
    for number, reason in enumerate(run.reasons, 1):
        # GitLab shows only one of the cases that have the same name.
        name = "has a verdict" if number == 1 else f"has a verdict ({number})"
        yield RunCase(name, "error", reason)


def _expectation_case(run: RunResult, expectation: Expectation, overall: Verdict) -> RunCase:
    name = f"expects: {expectation.text}"
    if expectation.met:
        return RunCase(name)
    detail = expectation.detail or "not met"
    text = f"{detail}\n{run.replay or run.command}"
    if run.verdict is Verdict.NO_VERDICT:
        return RunCase(name, "error", detail, text)
    if overall is Verdict.NOT_MET:
        return RunCase(name, "failure", detail, text)
    return RunCase(name, output=f"This run is meant to fail: {text}")


def _trial_case(run: RunResult, trial: Trial) -> RunCase:
    """Return a case that never fails, because the trial's outcome may be expected."""
    name = f"{trial.kind} {trial.id}"
    detectors = ", ".join(trial.detected_by) or "nobody"
    outcome = f"{facts.outcome_label(run, trial.outcome)}, detected by {detectors}"
    lines = [outcome, *trial.flips, facts.replay_command(run, trial)]
    if trial.outcome in DANGEROUS:
        lines.append("dangerous")
    output = "\n".join(lines)

    if trial.outcome is not Outcome.INVALID:
        return RunCase(name, output=output)
    reason = trial.why or "INVALID"
    if run.reasons and trial.kind is TrialKind.FAULT:
        return RunCase(name, "error", reason, output, output)
    return without_verdict(name, reason, output)
