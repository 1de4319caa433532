"""What a storm has covered and checked, in a few lines. No I/O."""

from __future__ import annotations

import dataclasses
from collections import defaultdict
from collections.abc import Iterable, Iterator

from straybit.chaos.storm.coverage import describe_storm, telling_rounds
from straybit.journal.data_checks import DataCheck, IsolationCheck, PromiseVerdict
from straybit.journal.storms import RoundVerdict, StormRecord
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.promises import list_promises


def summarize_storm(storm: StormRecord, *, if_broken: str = "") -> list[str]:
    """Return the headline, the data and the promises of a storm, and then its coverage."""
    _, *coverage = describe_storm(storm)
    return [headline_of(storm), *describe_checks(storm, if_broken=if_broken), *coverage]


def headline_of(storm: StormRecord) -> str:
    """Return one line with the length of a storm, its verdicts, and how many rounds had faults."""
    headline = next(describe_storm(storm))
    with_faults = sum(any(fault.has_receipt for fault in one.faults) for one in storm.rounds)
    if with_faults == len(storm.rounds):
        return headline
    if not with_faults:
        return f"{headline}; no fault took effect"
    return f"{headline}; faults took effect in {_count_rounds(with_faults)}"


def describe_result(storm: StormRecord) -> str:
    """Return the headline as a sentence, without a full stop."""
    return f"The cluster went through {headline_of(storm)}"


def checks_of(storms: Iterable[StormRecord]) -> list[DataCheck]:
    """Return the check of each round that had faults or read data."""
    rounds = [round_ for storm in storms for round_ in storm.rounds]
    return [
        round_.data for round_ in rounds if round_.data and (round_.kinds or round_.data.was_read)
    ]


def describe_checks(storm: StormRecord, *, if_broken: str = "") -> list[str]:
    """Return a line with the totals of the data, and one for each promise."""
    return [
        _describe_data(storm),
        *_describe_transactions(storm),
        *_describe_promises(storm, if_broken),
    ]


def _describe_data(storm: StormRecord) -> str:
    checks = checks_of([storm])
    counts = DataAmounts.of(checks, each_once=True)
    text = str(dataclasses.replace(counts, unchecked=0))
    unchecked = len(storm.rounds) - sum(check.has_compared for check in checks)
    if 0 < unchecked < len(storm.rounds):
        text += f"; no data was checked in {_count_rounds(unchecked)}"
    return text


def _describe_transactions(storm: StormRecord) -> Iterator[str]:
    by_level: dict[str, list[IsolationCheck]] = defaultdict(list)
    for check in checks_of([storm]):
        for isolation in check.isolation:
            by_level[isolation.level].append(isolation)
    for level, rounds in by_level.items():
        commits = sum(one.commits for one in rounds)
        conflicts = sum(one.conflicts for one in rounds)
        yield f"{commits:,} transactions were checked at {level}, with {conflicts:,} conflicts"


_Reasons = dict[PromiseVerdict, dict[int, str]]
"""For each verdict on a promise, the reasons by the number of the round."""


def _tally_promises(storm: StormRecord) -> dict[str, _Reasons]:
    tallies: dict[str, _Reasons] = defaultdict(lambda: {verdict: {} for verdict in PromiseVerdict})
    for round_ in storm.rounds:
        for _, promise in list_promises([round_.data] if round_.data else []):
            tallies[promise.name][promise.verdict][round_.number] = promise.reason
    return tallies


def _describe_promises(storm: StormRecord, if_broken: str) -> Iterator[str]:
    failed = [round_.number for round_ in storm.rounds if round_.verdict is RoundVerdict.FAILED]
    verdicts = dict(judge_promises(storm))
    for name, reasons in _tally_promises(storm).items():
        broken, held = reasons[PromiseVerdict.BROKEN], reasons[PromiseVerdict.HELD]
        counts = {
            PromiseVerdict.BROKEN: len(broken),
            PromiseVerdict.HELD: len(held),
            PromiseVerdict.UNCHECKED: len(storm.rounds) - len(broken) - len(held),
        }
        parts = [f"{word} in {_count_rounds(count)}" for word, count in counts.items() if count]
        line = f"{name}{if_broken if broken else ''}: {', '.join(parts)}"
        if broken:
            number = min(broken.keys() & failed or broken)
            line += f"; in round {number}, broken {broken[number]}"
        elif not held:
            line += f": {next(iter(reasons[PromiseVerdict.UNCHECKED].values()))}"
        elif verdicts[name] is PromiseVerdict.UNCHECKED:
            line = f"{name}: not checked: too few of the rounds with faults could test it"
        yield line


def judge_promises(storm: StormRecord) -> Iterator[tuple[str, PromiseVerdict]]:
    """Yield each promise with one verdict. To hold, it needs half of the telling rounds."""
    with_faults = set(telling_rounds(storm))
    for name, reasons in _tally_promises(storm).items():
        held = with_faults.intersection(reasons[PromiseVerdict.HELD])
        if reasons[PromiseVerdict.BROKEN]:
            yield name, PromiseVerdict.BROKEN
        elif held and 2 * len(held) >= len(with_faults):
            yield name, PromiseVerdict.HELD
        else:
            yield name, PromiseVerdict.UNCHECKED


def without_printed_test(message: str, storms: Iterable[StormRecord]) -> str:
    """Return a failure without a storm's test and the line that introduces it."""
    for storm in storms:
        code = storm.failing_test.rstrip()
        if code and message.endswith(code):
            return message.removesuffix(code).rstrip().rpartition("\n")[0]
    return message


def _count_rounds(count: int) -> str:
    return "1 round" if count == 1 else f"{count} rounds"
