"""Describe a result in words and sort its trials, for any output format. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Protocol

from straybit.journal.records import Local, Recovery, Table, Trial, Verdict
from straybit.journal.result import RunResult
from straybit.outcome import DANGEROUS, Outcome, describe_outcome
from straybit.report.figures import counted, down_after, outage, timings
from straybit_faults.flip import Aim, DataAim, FieldAim, Flip, FlipIdError, OffsetAim, ToxicAim

LIST_LIMIT = 5
"""Number of names that a sentence lists before it only counts the others."""
DOWN_S = 3.0
"""A region was down if almost no request succeeded for this long."""

_NUMBERS = ("No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine", "Ten")


def seconds(value: float | None) -> str:
    """Return a duration with at most three digits: `2.1 ms`, `0.52 s`, `8.4 s`, `5 h 40 min`."""
    if value is None:
        return "never"
    if value < 0.1:
        return f"{value * 1000:.2g} ms" if value < 0.00995 else f"{value * 1000:.0f} ms"
    if value < 120:
        return f"{value:.2g} s" if value < 9.95 else f"{value:.3g} s"
    minutes = round(value / 60)
    return f"{minutes} min" if minutes < 60 else f"{minutes // 60} h {minutes % 60:02d} min"


def runs_of(result: RunResult) -> tuple[RunResult, ...]:
    """Return the inner runs, or the run itself if it has none."""
    return result.runs or (result,)


class Defended(Protocol):
    """A run or a map: anything that was made with some defences."""

    @property
    def defences(self) -> Sequence[str]:
        """The names of the defences that were on."""

    @property
    def defended(self) -> str:
        """The same in words, if the target has any."""


def defences_text(of: Defended) -> str:
    """Return the defences of a run or a map, in the target's own words if it has any for them."""
    return of.defended or ", ".join(of.defences) or "no defences"


def title(result: RunResult) -> str:
    """Return the title of a run, such as `july-2008, no defences`."""
    if result.runs:
        return result.scenario
    name = result.scenario or result.target or result.run_id or "this run"
    return f"{name}, {defences_text(result)}"


def tally(result: RunResult) -> tuple[tuple[Outcome, int], ...]:
    """Return the outcomes that occurred, worst first, with their counts."""
    counts = Counter(trial.outcome for run in runs_of(result) for trial in run.faults)
    return tuple((outcome, counts[outcome]) for outcome in Outcome if counts[outcome])


def clients_table(result: RunResult) -> Table | None:
    """Return the table that says which clients are protected by which checksum,
    if the run made one.
    """
    return next((table for table in result.tables if "checksum" in table.columns), None)


def sentence(result: RunResult) -> str:
    """Return a summary of what happened, in a few plain sentences."""
    if result.verdict is Verdict.NO_VERDICT:
        return f"No verdict: {_first_of(result.reasons) if result.reasons else 'nothing is known'}."
    told = [_describe_runs(result.runs)] if result.runs else [*_describe_flips(result)]
    missed = [expectation.text for expectation in result.expectations if not expectation.met]
    if missed and not any(trial.is_surprise for trial in counted(result)):
        told.append(f"Expected, but not met: {_first_of(missed)}")
    return f"{'. '.join(told) or 'Nothing was corrupted, and every expectation was met'}."


def describe_recovery(recovery: Recovery) -> str:
    """Return the time that a test measured, beside its budget."""
    took = (
        "did not recover"
        if recovery.took_s is None
        else f"recovery took {seconds(recovery.took_s)}"
    )
    return f"{took}; the budget is {seconds(recovery.budget_s)}"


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
    """Return how many runs passed, with and without defences."""
    undefended, defended = (
        [run for run in runs if not run.defences],
        [run for run in runs if run.defences],
    )
    parts = [("Without defences", undefended), ("With defences", defended)]
    return ". ".join(f"{words}, {_how_many(some)}" for words, some in parts if some)


def _how_many(runs: Sequence[RunResult]) -> str:
    count, total = sum(run.verdict is Verdict.MET for run in runs), len(runs)
    if 0 < count < total:
        return f"{count} of {total} runs passed"
    every = {1: "the run", 2: "both runs"}.get(total, f"all {total} runs")
    return f"{every} {'passed' if count else 'failed'}"


def _describe_flips(result: RunResult) -> Iterator[str]:
    """Yield what the corrupted messages did; a trial may corrupt several."""
    trials = counted(result)
    total = sum(len(trial.flips) for trial in trials)
    where = _describe_outage(result) if any(trial.is_surprise for trial in trials) else None
    if where is not None:
        number = _NUMBERS[total] if total < len(_NUMBERS) else str(total)
        yield f"{number} flipped bit{'s' * (total != 1)} took the cluster down{where}"
    else:
        yield from _describe_outcomes(result, trials)
    is_undetected = trials and not any(trial.detected_by for trial in trials)
    if is_undetected and worst_first(trials)[0].outcome in (Outcome.SPREAD, Outcome.SILENT):
        restarts = [phase for phase in result.timeline if phase.name == "rolling restart"]
        in_vain = bool(restarts) and all(
            down_after(s, restarts[0]) for s in result.measurements.requests.values()
        )
        helped = ", and restarting servers one by one did not help" if in_vain else ""
        yield f"No check detected {'it' if total == 1 else 'them'}{helped}"


def _describe_outage(result: RunResult) -> str | None:
    """Return where almost no request succeeded, in words; None where the system stayed up."""
    requests, bin_s = result.measurements.requests, result.measurements.bin_s
    down = [region for region, series in requests.items() if outage(series, bin_s) >= DOWN_S]
    if not down:
        return None
    if len(down) < len(requests):
        return f" in {' and '.join(down)}"
    return {1: "", 2: " in both regions"}.get(len(down), f" in all {len(down)} regions")


def _describe_outcomes(result: RunResult, trials: Sequence[Trial]) -> Iterator[str]:
    """Yield a sentence for each outcome: the worst first, or last where it was expected."""
    asked = [receipt.identity or "" for trial in trials for receipt in trial.receipts]
    are_uploads = asked and all(identity.startswith("PUT ") for identity in asked)
    noun = "corrupted upload" if are_uploads else "corrupted message"
    if not all(_corrupts(flip) for trial in trials for flip in trial.flips):
        noun = "fault"
    size = count_messages if noun != "fault" else lambda trial: len(trial.flips)
    total = sum(map(size, trials))
    found = [outcome for outcome, _ in tally(result) if outcome is not Outcome.INVALID]
    left = total
    for outcome in found if any(trial.is_surprise for trial in trials) else reversed(found):
        some = [trial for trial in trials if trial.outcome is outcome]
        count = sum(map(size, some))
        if count:
            yield (
                f"{_name_subject(count, left, total, noun)} "
                f"{_describe_effect(result, outcome, some, count)}"
            )
            left -= count


def _corrupts(flip: str) -> bool:
    """Return whether a flip changes bytes of a message, unlike a delay or a lost connection."""
    aim = _aim_of(flip)
    return not isinstance(aim, ToxicAim) or aim.toxic in {"bitflip", "setbyte"}


def count_messages(trial: Trial) -> int:
    """Return how many messages a trial corrupted.

    Two flips can hit one message, and one toxic can hit many.
    """
    # Receipts of different toxics with the same name are about one message.
    # Those of one toxic never are.
    by_message: dict[object, Counter[str]] = {}
    for receipt in trial.receipts:
        name = receipt.crc or receipt.identity or receipt.offset
        message = (receipt.proxy, receipt.direction, receipt.connection, name)
        by_message.setdefault(message, Counter())[receipt.toxic] += 1
    return sum(max(toxics.values()) for toxics in by_message.values()) or len(trial.flips)


def _name_subject(count: int, left: int, total: int, noun: str) -> str:
    """Return the subject of a sentence about `count` of `total` messages,
    `left` of which were not mentioned yet.
    """
    if count == total:
        return {1: f"The {noun}", 2: f"Both {noun}s"}.get(total, f"All {total} {noun}s")
    if left == total:
        return f"{count} of {total} {noun}s"
    return f"The other {count}" if count == left else f"Another {count}"


def _describe_effect(
    result: RunResult, outcome: Outcome, trials: Sequence[Trial], count: int
) -> str:
    were = "was" if count == 1 else "were"
    expected = ", as expected" if all(trial.expected is outcome for trial in trials) else ""
    if outcome is Outcome.SPREAD:
        reached = max(trial.blast_radius for trial in trials)
        stayed = ", and the damage remained" if all(trial.sticky for trial in trials) else ""
        return (
            f"spread wrong values to {reached} other server{'s' * (reached != 1)}{stayed}{expected}"
        )
    if outcome is Outcome.DETECTED:
        names = sorted({name for trial in trials for name in trial.detected_by})
        by = " and ".join(names) if len(names) < 3 else f"{len(names)} defences and checks"
        if names == ["content-checksum"]:
            by = _name_algorithms(trials) or by
        return f"{describe_outcome(outcome, count)} by {by}"
    if outcome is Outcome.SILENT and all(trial.local is Local.STORED for trial in trials):
        bare = _stored_without_checksum(result) == len(trials)
        return f"{were} stored{': their clients sent no checksum' if bare else expected}"
    return describe_outcome(outcome, count) + (
        expected if outcome in DANGEROUS | {Outcome.NOTICED} else ""
    )


def _name_algorithms(trials: Sequence[Trial]) -> str:
    """Return the checksums that did not match, such as `MD5 and CRC32`.

    Empty unless every detection names its own.
    """
    algorithms = {detection.algorithm for trial in trials for detection in trial.detections}
    if not algorithms or "" in algorithms:
        return ""
    md5_first = sorted(algorithms, key=lambda name: (name != "md5", name))
    *others, last = map(str.upper, md5_first)
    return f"{', '.join(others)} and {last}" if others else last


def _stored_without_checksum(result: RunResult) -> int:
    """Return how many damaged objects were stored for clients that sent no checksum.

    The last column counts them.
    """
    table = clients_table(result)
    if table is None:
        return 0
    place = table.columns.index("checksum")
    return sum(int(row[-1]) for row in table.rows if row[place] == "-")


def _aim_of(flip: str) -> Aim | None:
    try:
        return Flip.parse(flip).aim
    except FlipIdError:  # written by another version
        return None


def fault_class(trial: Trial) -> str:
    """Return the kind of flip, such as `state address`:
    the message's kind, and the field without its owner.
    """
    if not trial.flips:
        return "no flip"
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
            owned = "." in field and not field.startswith("header.")
            return f"{kind} {field.rpartition('.')[2] if owned else field}"


def worst_first(trials: Sequence[Trial]) -> list[Trial]:
    """Sort by outcome, worst first, then unexpected outcomes first,
    then by how far the wrong value spread.
    """
    return sorted(
        trials,
        key=lambda t: (
            t.outcome.rank,
            t.outcome is t.expected,
            -t.blast_radius,
            -t.depth,
            t.at_s or 0,
            t.id,
        ),
    )


def group_trials(result: RunResult) -> list[list[Trial]]:
    """Group the fault trials by outcome, expectation and kind of flip, worst first."""
    found: dict[tuple[Outcome, bool, str], list[Trial]] = {}
    for trial in worst_first(result.faults):
        found.setdefault(
            (trial.outcome, trial.outcome is trial.expected, fault_class(trial)), []
        ).append(trial)
    return [*found.values()]


def replay_command(result: RunResult, trial: Trial) -> str:
    """Return the command that repeats this trial, or that of its run if the trial has none."""
    return trial.replay or result.replay or result.command


def not_tested(result: RunResult) -> list[str]:
    """Return what this result does not cover:
    what the run itself lists, then what its trials leave out.
    """
    said = [text for run in (result, *result.runs) for text in run.not_tested]
    trials = [trial for run in runs_of(result) for trial in run.faults]
    if faults := sorted({fault_class(trial) for trial in trials}):
        said.append(f"faults other than {', '.join(faults)}")
    if links := sorted({receipt.link for trial in trials for receipt in trial.receipts}):
        more = f" and {len(links) - LIST_LIMIT} more" if len(links) > LIST_LIMIT else ""
        said.append(f"links other than {', '.join(links[:LIST_LIMIT])}{more}")
    if unread := sum(bool(trial.unread) for trial in trials):
        said.append(
            f"flips in {unread} of {len(trials)} trials: "
            "they were acknowledged, but may not have been read"
        )
    first, *others = runs_of(result)
    if off := [name for name in first.off if all(name in run.off for run in others)]:
        said.append(f"defences that were never on: {', '.join(off)}")
    if not any(run.controls.trials for run in runs_of(result)):
        said.append("false alarms: there was no control trial")
    return list(dict.fromkeys(said))
