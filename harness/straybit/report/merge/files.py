"""Write the folder of a merged report, which every command reads like that of one pytest run."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from msgspec.structs import replace

from straybit.chaos.history.file import HISTORIES
from straybit.disk import naming_errors
from straybit.journal import records
from straybit.journal.file import JOURNAL
from straybit.journal.head import command_line
from straybit.journal.result import RunResult
from straybit.journal.suite import status_rank
from straybit.report.merge.jobs import Job, read_head, read_jobs
from straybit.report.merge.plan import MergePlan
from straybit.report.pytest_run import LOGS, delete_old_logs
from straybit.report.suite.writer import replace_journal, shared_conditions
from straybit.report.write import write_reports

MERGED_FOLDER = Path("straybit-out/merged")


def merge_runs(folders: Sequence[Path], out: Path) -> RunResult:
    """Write one report of the pytest runs in or below `folders`. Raises ValueError and OSError."""
    _refuse_to_overwrite(folders, out)
    jobs, problems = read_jobs(folders, out=out)
    if not jobs:
        raise ValueError(f"there is nothing to merge: {'; '.join(problems)}")
    plan = MergePlan(jobs)
    head = _merge_heads(jobs, plan)

    with replace_journal(out) as journal:
        delete_old_logs(out, head.run_id)
        for event in (head, plan.suite, *_merge_conditions(jobs), *_merge_modules(jobs)):
            journal.write(event)
        trial_count = 0
        for job, numbers in zip(jobs, plan.numbers, strict=True):
            events = list(_renumber(job, numbers, first_trial=trial_count, out=out))
            trial_count += sum(isinstance(event, records.Trial) for event in events)
            for event in events:
                journal.write(event)
            _append_histories(job, out)
        for problem in (*plan.list_problems(), *problems):
            journal.write(records.Interrupted(why=problem))
        journal.write(records.RunEnded())
    return write_reports(out)


def _refuse_to_overwrite(folders: Sequence[Path], out: Path) -> None:
    advice = "choose another folder with --out"
    if any(out.resolve() == folder.resolve() for folder in folders):
        raise ValueError(f"{out} is one of the folders to merge; {advice}")
    head = read_head(out)
    if (out / JOURNAL).exists() and not (head and head.jobs):
        raise ValueError(f"{out} has a run of its own, which the report would replace; {advice}")


def _merge_heads(jobs: Sequence[Job], plan: MergePlan) -> records.RunStarted:
    machine = {}
    for name in jobs[0].head.machine:
        values = {job.head.machine.get(name, "unknown") for job in jobs}
        machine[name] = " and ".join(sorted(values))
    merged_jobs = [
        records.MergedJob(
            folder=str(job.folder),
            run_id=job.head.run_id,
            seed=job.head.seed,
            replay=job.head.replay or job.head.command,
        )
        for job in jobs
    ]
    return replace(
        jobs[0].head,
        run_id=f"{time.time_ns():x}",
        command=command_line(),
        replay="",
        machine=machine,
        not_tested=tuple(plan.list_gaps()),
        jobs=tuple(merged_jobs),
    )


def _merge_conditions(jobs: Sequence[Job]) -> Iterator[records.Detail]:
    """Yield what is true of the clusters of all jobs. Each job's last description counts."""
    descriptions = []
    for job in jobs:
        own = [event.data for event in job.events if isinstance(event, records.Detail)]
        descriptions += own[-1:]
    if descriptions:
        yield records.Detail(of="pytest", data=shared_conditions(descriptions))


def _merge_modules(jobs: Sequence[Job]) -> list[records.SuiteTest]:
    """Return each module that was skipped or not collected once, although every job reports it."""
    modules = [test for job in jobs for test in job.tests if _is_module(test)]
    worst: dict[str, records.SuiteTest] = {}
    for module in sorted(modules, key=lambda module: status_rank(module.status)):
        worst.setdefault(module.id, module)
    return list(worst.values())


def _is_module(test: records.SuiteTest) -> bool:
    return any(result.when == "collect" for result in test.results)


def _renumber(
    job: Job, numbers: Mapping[int, int], *, first_trial: int, out: Path
) -> Iterator[records.JournalRecord]:
    """Yield the tests of a job, each after its evidence, and copy their logs."""
    evidence: list[records.JournalRecord] = []
    for event in job.events:
        match event:
            case records.Trial() | records.Alarm() | records.Recovery():
                evidence.append(event)
            case records.FixTried(fix=fix) if fix.move.is_harmful:
                yield event  # it withdraws remedies. An offer has its files only in its own job
            case records.SuiteTestStarted(number=number):
                yield records.SuiteTestStarted(number=numbers[number])
            case records.SuiteTest() if not _is_module(event):
                yield from evidence
                evidence.clear()
                yield replace(
                    event,
                    number=None if event.number is None else numbers[event.number],
                    trials=tuple(first_trial + index for index in event.trials),
                    kept_logs=_copy_logs(job.folder, event.kept_logs, out),
                )


def _copy_logs(folder: Path, kept_logs: str, out: Path) -> str:
    """Copy a test's logs, and return their path in `out`; empty if the job's folder lacks them."""
    source = (folder / kept_logs).resolve()
    if not (kept_logs and source.is_relative_to(folder.resolve() / LOGS) and source.is_dir()):
        return ""
    place = source.relative_to(folder.resolve())  # it has the id of the job's run
    with naming_errors(out / place):
        shutil.copytree(source, out / place, symlinks=True, dirs_exist_ok=True)
    return str(place)


def _append_histories(job: Job, out: Path) -> None:
    path = job.folder / HISTORIES
    if not path.is_file():
        return
    with path.open("rb") as lines, naming_errors(out), (out / HISTORIES).open("ab") as merged:
        # A job that was killed may have left half a line.
        merged.writelines(line for line in lines if line.endswith(b"\n"))
