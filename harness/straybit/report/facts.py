"""Describe a result in words and sort its trials, for any output format.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Protocol

from straybit.chaos.durations import format_duration
from straybit.journal.records import Local, Recovery, Table, Trial, Verdict
from straybit.journal.result import RunResult
from straybit.journal.suite import ERROR
from straybit.outcome import DANGEROUS, Outcome, describe_outcome, in_words
from straybit.report.demo_runs import describe_reproduced
from straybit.report.figures import counted, down_after, outage, timings
from straybit_faults.flip import Aim, DataAim, FieldAim, Flip, FlipIdError, OffsetAim, ToxicAim

OWN_DEFENCES = "its own defences"
"""How a report describes the defences of a user's system."""
MAX_LISTED_LINKS = 5
"""Number of links that a sentence lists before it only counts the others."""
MIN_OUTAGE_S = 3.0
"""A region was down if almost no request succeeded for this long."""

_MISSED = "missed"
_NUMBERS = ("No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine", "Ten")


def seconds(value: float | None) -> str:
    """Return a duration with at most three digits: `2.1 ms`, `0.52 s`, `8.4 s`, `5 h 40 min`."""
    return "never" if value is None else format_duration(value)


def runs_of(result: RunResult) -> tuple[RunResult, ...]:
    """Return the inner runs, or the run itself if it has none."""
    return result.runs or (result,)


class Defended(Protocol):
    """A run or a map: any result that records which defences were on."""

    @property
    def defences(self) -> Sequence[str]:
        """The names of the defences that were on."""

    @property
    def defended(self) -> str:
        """The target's description of the defences, or an empty string."""


def defences_text(of: Defended) -> str:
    """Describe the defences of a run or a map. Prefer the target's own description."""
    return of.defended or ", ".join(of.defences) or "no defences"


def title(result: RunResult) -> str:
    """Return the title of a run, such as `july-2008, no defences`."""
    if result.runs:
        return result.scenario
    name = result.scenario or result.target or result.run_id or "this run"
    return f"{name}, {defences_text(result)}"


def outcome_words(result: RunResult, outcome: Outcome) -> str:
    """Return `Outcome.words` for a trial of any run, including a check."""
    return _MISSED if _is_missed(result, outcome) else outcome.words


def outcome_label(result: RunResult, outcome: Outcome) -> str:
    """Return `Outcome.label` for a trial of any run, including a check."""
    return f"{outcome} ({_MISSED})" if _is_missed(result, outcome) else outcome.label


def _is_missed(result: RunResult, outcome: Outcome) -> bool:
    # In a check, MASKED does not mean harmless: the test may have passed with a wrong value.
    return outcome is Outcome.MASKED and result.scenario == "check"


def rows_in_words(table: Table) -> list[list[object]]:
    """Return the rows of a table, with plain words in its column `outcome`."""
    rows: list[list[object]] = [list(row) for row in table.rows]
    if "outcome" in table.columns:
        column = table.columns.index("outcome")
        for row in rows:
            row[column] = in_words(str(row[column]))
    return rows


def tally(result: RunResult) -> tuple[tuple[Outcome, int], ...]:
    """Return the outcomes that occurred, worst first, with their counts."""
    counts = Counter(trial.outcome for run in runs_of(result) for trial in run.faults)
    return tuple((outcome, counts[outcome]) for outcome in Outcome if counts[outcome])


def clients_table(result: RunResult) -> Table | None:
    """Return the table of clients and the checksums that protect them, if the run made one."""
    return next((table for table in result.tables if "checksum" in table.columns), None)


def sentence(result: RunResult) -> str:
    """Return a summary of what happened, in a few plain sentences."""
    if result.tests:
        counts = describe_counts(result)
        if not result.reasons:
            return f"{counts}."
        problem = "Incomplete" if result.incomplete else "No verdict"
        return f"{counts}. {problem}: {_first_of(result.reasons)}."
    if result.verdict is Verdict.NO_VERDICT:
        reason = _first_of(result.reasons) if result.reasons else "nothing is known"
        return f"No verdict: {reason}."
    sentences = [_describe_runs(result.runs)] if result.runs else list(_describe_flips(result))
    missed = [expectation.text for expectation in result.expectations if not expectation.met]
    if missed and not any(trial.is_surprise for trial in counted(result)):
        sentences.append(f"Expected, but not met: {_first_of(missed)}")
    if not sentences:
        return "Nothing was corrupted, and every expectation was met."
    return ". ".join(sentences) + "."


def describe_counts(result: RunResult) -> str:
    """Return the counts of a pytest run as pytest prints them, such as `1 failed, 9 passed`."""
    parts = [describe_count(status, count) for status, count in result.counts.items()]
    return ", ".join(parts) or "No test finished"


def describe_count(status: str, count: int) -> str:
    """Return one of pytest's counts, such as `2 errors`."""
    return f"{count} errors" if status == ERROR and count > 1 else f"{count} {status}"


def describe_recovery(recovery: Recovery) -> str:
    """Return the time that a test measured, beside its budget."""
    budget = f"the budget is {seconds(recovery.budget_s)}"
    if recovery.took_s is None:
        return f"did not recover; {budget}"
    return f"recovery took {seconds(recovery.took_s)}; {budget}"


def describe_slowest_recovery(result: RunResult) -> str:
    """Return the longest recovery of a scenario beside its budget; empty if there was none."""
    _, recovered = timings(result)
    if result.verdict is Verdict.NO_VERDICT or recovered.took is None or recovered.budget is None:
        return ""
    budget = seconds(recovered.budget)
    if result.restore and any(trial.sticky for trial in counted(result)):
        return (
            f"Recovery took {seconds(recovered.took.worst)} with a {result.recovery} restore; "
            f"the budget is {budget}"
        )
    return f"Recovery took {seconds(recovered.took.worst)}; the budget is {budget}"


def _first_of(texts: Sequence[str]) -> str:
    """Return the first text as one line without a full stop, and count the others."""
    more = f" (and {len(texts) - 1} more)" if len(texts) > 1 else ""
    return " ".join(texts[0].split()).rstrip(".") + more


def _describe_runs(runs: Sequence[RunResult]) -> str:
    """Return what the runs of the demo showed, without defences and with them."""
    sentences = []
    if undefended := [run for run in runs if not run.defences]:
        sentences.append(f"Without defences, {describe_reproduced(undefended)}")
    if defended := [run for run in runs if run.defences]:
        sentences.append(f"With defences, {_count_passed(defended)}")
    return ". ".join(sentences)


def _count_passed(runs: Sequence[RunResult]) -> str:
    passed = sum(run.verdict is Verdict.MET for run in runs)
    total = len(runs)
    if 0 < passed < total:
        return f"{passed} of {total} runs passed"
    subject = {1: "the run", 2: "both runs"}.get(total, f"all {total} runs")
    return f"{subject} passed" if passed else f"{subject} failed"


def _describe_flips(result: RunResult) -> Iterator[str]:
    """Yield sentences about the effects of the corrupted messages."""
    trials = counted(result)
    total = sum(len(trial.flips) for trial in trials)
    outage_place = _describe_outage(result)
    if outage_place is not None and any(trial.is_surprise for trial in trials):
        number = _NUMBERS[total] if total < len(_NUMBERS) else str(total)
        bits = "bit" if total == 1 else "bits"
        yield f"{number} flipped {bits} took the cluster down{outage_place}"
    else:
        yield from _describe_outcomes(result, trials)

    is_undetected = trials and not any(trial.detected_by for trial in trials)
    if is_undetected and worst_first(trials)[0].outcome in (Outcome.SPREAD, Outcome.SILENT):
        text = "No check detected it" if total == 1 else "No check detected them"
        if _is_down_after_restart(result):
            text += ", and restarting servers one by one did not help"
        yield text


def _is_down_after_restart(result: RunResult) -> bool:
    restarts = [phase for phase in result.timeline if phase.name == "rolling restart"]
    if not restarts:
        return False
    return all(down_after(series, restarts[0]) for series in result.measurements.requests.values())


def _describe_outage(result: RunResult) -> str | None:
    """Return a phrase that names the regions with an outage, or None if the system stayed up."""
    requests, bin_s = result.measurements.requests, result.measurements.bin_s
    down = [region for region, series in requests.items() if outage(series, bin_s) >= MIN_OUTAGE_S]
    if not down:
        return None
    if len(down) < len(requests):
        return f" in {' and '.join(down)}"
    return {1: "", 2: " in both regions"}.get(len(down), f" in all {len(down)} regions")


def _describe_outcomes(result: RunResult, trials: Sequence[Trial]) -> Iterator[str]:
    """Yield a sentence for each outcome: worst first if any was a surprise, else best first."""
    noun = _name_faults(trials)

    def count_faults(group: Sequence[Trial]) -> int:
        if noun == "fault":
            return sum(len(trial.flips) for trial in group)
        return sum(map(count_messages, group))

    outcomes = [outcome for outcome, _ in tally(result) if outcome is not Outcome.INVALID]
    if not any(trial.is_surprise for trial in trials):
        outcomes.reverse()
    total = count_faults(trials)
    left = total
    for outcome in outcomes:
        group = [trial for trial in trials if trial.outcome is outcome]
        if count := count_faults(group):
            subject = _name_subject(count, left, total, noun)
            yield f"{subject} {_describe_effect(result, outcome, group, count)}"
            left -= count


def _name_faults(trials: Sequence[Trial]) -> str:
    """Return the most specific noun that fits the faults of all trials."""
    if any(trial.host_faults for trial in trials):
        return "fault"
    if not all(_corrupts(flip) for trial in trials for flip in trial.flips):
        return "fault"
    identities = [receipt.identity or "" for trial in trials for receipt in trial.receipts]
    if identities and all(identity.startswith("PUT ") for identity in identities):
        return "corrupted upload"
    return "corrupted message"


def _corrupts(flip: str) -> bool:
    """Return whether a flip changes bytes of a message, unlike a delay or a lost connection."""
    aim = _aim_of(flip)
    return not isinstance(aim, ToxicAim) or aim.toxic in {"bitflip", "setbyte"}


def count_messages(trial: Trial) -> int:
    """Return how many messages a trial corrupted.

    Two flips can hit one message, and one toxic can hit many.
    """
    # Receipts with the same key describe one message if they come from different toxics.
    # Receipts from the same toxic always describe different messages.
    by_message: dict[object, Counter[str]] = {}
    for receipt in trial.receipts:
        name = receipt.crc or receipt.identity or receipt.offset
        message = (receipt.proxy, receipt.direction, receipt.connection, name)
        by_message.setdefault(message, Counter())[receipt.toxic] += 1
    count = sum(max(toxics.values()) for toxics in by_message.values())
    return count or len(trial.flips) or len(trial.host_faults)


def _name_subject(count: int, left: int, total: int, noun: str) -> str:
    """Return the subject of a sentence about `count` of `total` messages.

    `left` of them have not been mentioned yet.
    """
    if count == total:
        return {1: f"The {noun}", 2: f"Both {noun}s"}.get(total, f"All {total} {noun}s")
    if left == total:
        return f"{count} of {total} {noun}s"
    return f"The other {count}" if count == left else f"Another {count}"


def _describe_effect(
    result: RunResult, outcome: Outcome, trials: Sequence[Trial], count: int
) -> str:
    as_expected = ", as expected" if all(trial.expected is outcome for trial in trials) else ""
    if outcome is Outcome.SPREAD:
        reached = max(trial.blast_radius for trial in trials)
        servers = "server" if reached == 1 else "servers"
        remained = ", and the damage remained" if all(trial.sticky for trial in trials) else ""
        return f"spread wrong values to {reached} other {servers}{remained}{as_expected}"
    if outcome is Outcome.DETECTED:
        return f"{describe_outcome(outcome, count)} by {_name_checks(trials)}"
    if outcome is Outcome.SILENT and all(trial.local is Local.STORED for trial in trials):
        stored = "was stored" if count == 1 else "were stored"
        if _stored_without_checksum(result) == len(trials):
            return f"{stored}: their clients sent no checksum"
        return stored + as_expected
    if outcome in DANGEROUS or outcome is Outcome.NOTICED:
        return describe_outcome(outcome, count) + as_expected
    return describe_outcome(outcome, count)


def _name_checks(trials: Sequence[Trial]) -> str:
    """Name the checks that detected the flips. Content checksums are named by their algorithms."""
    names = sorted({name for trial in trials for name in trial.detected_by})
    are_checksums = names in (["content-checksum"], ["content-checksum", "gossip-crc"])
    if are_checksums and (algorithms := _name_algorithms(trials)):
        return algorithms
    if len(names) < 3:
        return " and ".join(names)
    return f"{len(names)} defences and checks"


def _name_algorithms(trials: Sequence[Trial]) -> str:
    """Return the checksums that did not match, such as `MD5 and CRC32`.

    Return an empty string unless every detection names its algorithm.
    """
    algorithms = {detection.algorithm for trial in trials for detection in trial.detections}
    if not algorithms or "" in algorithms:
        return ""
    md5_first = sorted(algorithms, key=lambda name: (name != "md5", name))
    *others, last = map(str.upper, md5_first)
    return f"{', '.join(others)} and {last}" if others else last


def _stored_without_checksum(result: RunResult) -> int:
    """Return how many damaged objects were stored for clients that sent no checksum.

    The counts are in the last column of the clients table.
    """
    table = clients_table(result)
    if table is None:
        return 0
    column = table.columns.index("checksum")
    return sum(int(row[-1]) for row in table.rows if row[column] == "-")


def _aim_of(flip: str) -> Aim | None:
    try:
        return Flip.parse(flip).aim
    except FlipIdError:  # written by another version
        return None


def fault_class(trial: Trial) -> str:
    """Return the kind of flip, such as `state address`.

    That is the kind of the message, and the field without its owner.
    """
    if not trial.flips:
        return "host fault" if trial.host_faults else "no flip"
    match _aim_of(trial.flips[0]):
        case None:
            return "an unknown flip"
        case ToxicAim(toxic):
            return toxic
        case OffsetAim():
            return "bit at an offset"
        case DataAim(kind, fault=fault):
            return f"{kind} {fault.partition(':')[0]}"
        case FieldAim(kind, field=field):
            has_owner = "." in field and not field.startswith("header.")
            name = field.rpartition(".")[2] if has_owner else field
            return f"{kind} {name}"


def worst_first(trials: Sequence[Trial]) -> list[Trial]:
    """Sort by outcome; within one, unexpected trials and those that spread far come first."""
    return sorted(
        trials,
        key=lambda trial: (
            trial.outcome.rank,
            trial.outcome is trial.expected,
            -trial.blast_radius,
            -trial.depth,
            trial.at_s or 0,
            trial.id,
        ),
    )


def group_trials(result: RunResult) -> list[list[Trial]]:
    """Group the fault trials by outcome, expectation and kind of flip, worst first."""
    groups: dict[tuple[Outcome, bool, str], list[Trial]] = {}
    for trial in worst_first(result.faults):
        key = (trial.outcome, trial.outcome is trial.expected, fault_class(trial))
        groups.setdefault(key, []).append(trial)
    return list(groups.values())


def replay_command(result: RunResult, trial: Trial) -> str:
    """Return the command that repeats this trial, or that of its run if the trial has none."""
    return trial.replay or result.replay or result.command


def not_tested(result: RunResult) -> list[str]:
    """Return the gaps in coverage: those that the run declares, and those its trials imply."""
    gaps = [text for run in (result, *result.runs) for text in run.not_tested]
    trials = [trial for run in runs_of(result) for trial in run.faults]
    if faults := sorted({fault_class(trial) for trial in trials}):
        gaps.append(f"faults other than {', '.join(faults)}")
    if links := sorted({receipt.link for trial in trials for receipt in trial.receipts}):
        unlisted = len(links) - MAX_LISTED_LINKS
        more = f" and {unlisted} more" if unlisted > 0 else ""
        gaps.append(f"links other than {', '.join(links[:MAX_LISTED_LINKS])}{more}")
    if unread := sum(bool(trial.unread) for trial in trials):
        gaps.append(
            f"flips in {unread} of {len(trials)} trials: "
            "they were acknowledged, but may not have been read"
        )
    first, *others = runs_of(result)
    if off := [name for name in first.off if all(name in run.off for run in others)]:
        gaps.append(f"defences that were never on: {', '.join(off)}")
    if not any(run.controls.trials for run in runs_of(result)):
        gaps.append("false alarms: there was no control trial")
    return list(dict.fromkeys(gaps))
