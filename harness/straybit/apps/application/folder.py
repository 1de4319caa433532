"""The folder of a run: its journal, and the reports that are made from the journal alone."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TypeVar

import msgspec

from straybit.apps.application.options import SubjectOptions
from straybit.backends.signals import interruption
from straybit.engine.experiment.baseline_file import is_same_file, refuse_to_overwrite
from straybit.inputs.files import read_json_bytes
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import describe_run, run_id
from straybit.journal.records import Detail, Error, Interrupted

T = TypeVar("T")

COMMON_FILES = (JOURNAL, "result.json", "report.html", "summary.md", "junit.xml")


def begin_journal(
    journal: Journal, command: str, options: SubjectOptions, *, command_line: str, defended: str
) -> None:
    """Write the first records of a run of `straybit COMMAND`."""
    started = describe_run(
        command,
        id=run_id(command, options.seed),
        target="servers" if options.through else "compose",
        backend="process" if options.through else "docker",
        command=command_line,
        defended=defended,
        seed=options.seed,
    )
    journal.write(started)
    journal.write(Detail(of=command, data={}))


def read_saved_output(path: Path, command: str, decoder: msgspec.json.Decoder[T]) -> T:
    """Return the output of `straybit COMMAND --json` in a file. Raises ValueError and OSError."""
    try:
        return decoder.decode(read_json_bytes(path))
    except msgspec.DecodeError as error:
        message = f"{path} is not the output of `straybit {command} --json`: {error}"
        raise ValueError(message) from error


def remove_old_files(
    folder: Path, names: Iterable[str], *, result: str, baseline: Path | None
) -> None:
    """Remove the files of an earlier run, which could be mistaken for this run's result.

    The baseline stays. Raises ValueError if it has one of these names other than `result`.
    """
    others = [name for name in names if name != result]
    refuse_to_overwrite(baseline, folder, others)
    for name in others:
        (folder / name).unlink(missing_ok=True)
    if not is_same_file(folder / result, baseline):
        (folder / result).unlink(missing_ok=True)


@contextmanager
def recording_errors(journal: Journal) -> Iterator[None]:
    """Write any error that the block raises to the journal."""
    try:
        yield
    except (KeyboardInterrupt, Exception) as error:
        if interruption(error) is None:
            journal.write(Error(what=str(error) or type(error).__name__))
        else:
            journal.write(Interrupted())
        raise
