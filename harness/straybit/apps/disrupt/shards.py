"""Join the folders of the jobs that `--shard` has spread a plan over."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from straybit.apps.disrupt.files import ALL_FILES, DETAIL_OF, load_report, rewrite
from straybit.apps.disrupt.results import OTHER_SHARD, DisruptReport
from straybit.apps.disrupt.text import describe_call
from straybit.engine.experiment.baseline_file import is_same_file
from straybit.journal.file import JOURNAL, Journal, intact_records
from straybit.journal.records import Detail, Error, Expectation, RunEnded, RunStarted, Trial
from straybit.journal.result import RunResult
from straybit.report.write import load_result

JOINED_FOLDER = Path("straybit-out/disrupt-joined")


def is_shard(folder: Path) -> bool:
    """Return whether a folder has one of several parts of a plan."""
    report = load_report(folder)
    return report is not None and report.shard is not None and report.shard.total > 1


def join_shards(folders: Sequence[Path], out: Path) -> RunResult:
    """Write the reports of the whole plan to `out`. Raises ValueError and OSError."""
    reports = [report for report in map(load_report, folders) if report is not None]
    totals = {report.shard and report.shard.total for report in reports}
    if len(totals) != 1 or None in totals:
        raise ValueError("only the folders of one `straybit disrupt --shard K/N` can be joined")
    if len({report.shard for report in reports}) < len(reports):
        raise ValueError("two of the folders have the same shard; name each shard once")
    if any(is_same_file(out, folder) for folder in folders):
        raise ValueError(f"{out} is one of the shards; choose another folder with --out")

    joined = _join(reports)
    records = [record for folder in folders for record in intact_records(folder / JOURNAL)]
    reasons = [f"{folder}: {why}" for folder in folders for why in load_result(folder).reasons]
    out.mkdir(parents=True, exist_ok=True)
    for name in ALL_FILES:
        (out / name).unlink(missing_ok=True)
    with Journal(out / JOURNAL) as journal:
        journal.write(next(record for record in records if isinstance(record, RunStarted)))
        journal.write(Detail(of=DETAIL_OF, data=msgspec.to_builtins(joined)))
        for record in records:
            if isinstance(record, Trial | Expectation):
                journal.write(record)
        for reason in (*_gaps(reports, joined), *reasons):
            journal.write(Error(what=reason))
        journal.write(RunEnded())
    return rewrite(out)


def _join(reports: Sequence[DisruptReport]) -> DisruptReport:
    disruptions = {one.id: one for report in reports for one in report.disruptions}
    calls = [call for report in reports for call in report.untried if call.id not in disruptions]
    # The shard that was to try a fault knows best why it has not.
    untried = {call.id: call for call in sorted(calls, key=lambda call: call.reason != OTHER_SHARD)}
    has_gap = any(call.reason == OTHER_SHARD for call in untried.values())
    return DisruptReport(
        budget_s=reports[0].budget_s,
        plan_version=min(report.plan_version for report in reports),
        finished=all(report.finished for report in reports) and not has_gap,
        disruptions=tuple(disruptions.values()),
        untried=tuple(untried.values()),
        limits=tuple(dict.fromkeys(limit for report in reports for limit in report.limits)),
        unread=tuple(dict.fromkeys(part for report in reports for part in report.unread)),
        unread_stores=tuple({name: None for report in reports for name in report.unread_stores}),
    )


def _gaps(reports: Sequence[DisruptReport], joined: DisruptReport) -> Iterator[str]:
    shards = [report.shard for report in reports if report.shard is not None]
    total = shards[0].total
    missing = sorted(set(range(1, total + 1)) - {shard.number for shard in shards})
    for number in missing:
        yield f"Shard {number}/{total} is missing. Add its folder, or run it again."
    untried = [call for call in joined.untried if call.reason == OTHER_SHARD]
    if untried and not missing:
        yield f"No shard has tried {describe_call(untried[0])}. Give all of them the same options."
    if not any(one.verdict.is_clear for one in joined.disruptions):
        yield "No disruption has a clear verdict. See the reasons."
