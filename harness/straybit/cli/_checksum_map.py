"""`straybit check compose.yaml`: map which messages and files of a cluster have no checksum."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from straybit.apps.application.folder import COMMON_FILES
from straybit.cli._errors import one_line
from straybit.cli._options import emit, refuse_options
from straybit.cli._runs import record_run
from straybit.engine.experiment.baseline_file import refuse_to_overwrite
from straybit.engine.experiment.progress import RunProgress
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult, exit_code
from straybit.quoting import gate
from straybit.search.checksum_map.report import load_map, rewrite, terminal_lines
from straybit.search.checksum_map.run import MapRun, MapSettings

_OPTIONS = {"words", "repeat", "time_s", "seed", "is_control", "baseline_file", "out", "as_json"}


def check_compose_file(given: dict[str, Any]) -> int:
    """Check the file that these options of `straybit check` name, and return the exit code."""
    refuse_options(given.keys() - _OPTIONS, "is not for a compose file")
    settings = MapSettings(
        file=given["words"][0],
        only=given["repeat"],
        time_s=given["time_s"],
        seed=given["seed"],
        is_control=given["is_control"],
        baseline_file=given["baseline_file"],
    )
    if settings.only or settings.is_control:
        refuse_options(["baseline_file"], "needs a whole map, without --repeat and --control")
    if not Path(settings.file).is_file():
        raise click.UsageError(f"there is no compose file {settings.file} in {Path.cwd()}")
    folder = given["out"] / "repeat" if settings.only else given["out"]

    progress = RunProgress()
    with one_line():
        run = MapRun(settings, progress)
        refuse_to_overwrite(settings.baseline_file, folder, COMMON_FILES)
        folder.mkdir(parents=True, exist_ok=True)
        for name in COMMON_FILES:
            (folder / name).unlink(missing_ok=True)
        recording = record_run(
            folder,
            "check",
            target=settings.file,
            scenario="check",
            backend="docker",
            seed=settings.seed,
        )
        try:
            with recording as journal, progress.shown():
                run.run(journal)
        finally:  # also after Ctrl-C
            result = rewrite(folder)
            print_map(folder, result, as_json=given["as_json"])
    return exit_code(result.verdict)


def print_map(folder: Path, result: RunResult, *, as_json: bool) -> None:
    """Print the map in a folder. With `as_json`, the text goes to standard error."""
    if as_json:
        emit(result)
    for line in (*terminal_lines(load_map(folder), result), f"Report: {folder / 'report.html'}"):
        click.echo(gate.quote(line), err=as_json)
    label = "no verdict" if result.verdict is Verdict.NO_VERDICT else "incomplete"
    for reason in result.reasons:
        click.echo(gate.quote(f"straybit: {label}: {reason}"), err=True)
