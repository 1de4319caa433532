"""Protect a user's baseline file that lies in the folder to which a run writes."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from straybit.journal.file import JOURNAL, Journal, JournalRefused, intact_records
from straybit.journal.records import Detail

_DETAIL_OF = "baseline file"


def is_same_file(path: Path, other: Path | None) -> bool:
    """Return whether two paths name one file, which need not exist."""
    if other is None:
        return False
    with suppress(OSError):
        return path.samefile(other)  # the file system may ignore case, as that of macOS does
    return path.resolve() == other.resolve()


def refuse_to_overwrite(baseline: Path | None, folder: Path, names: Iterable[str]) -> None:
    """Raise ValueError if the baseline is one of the files that a run writes to `folder`."""
    for name in names:
        if is_same_file(folder / name, baseline):
            raise ValueError(
                f"this run would overwrite the baseline {baseline} with its own {name}; "
                "give the baseline another name, or keep it in another folder"
            )


def record_result_is_baseline(journal: Journal, *, may_update: bool) -> None:
    """Record that the file for the run's result is its baseline, also for `straybit report`."""
    journal.write(Detail(of=_DETAIL_OF, data={"may_update": may_update}))


def may_write_result(path: Path, *, has_passed_in_full: bool) -> bool:
    """Return whether the run in the folder of `path` may write its result to that file.

    A run that failed must not replace its baseline, or the next one would pass.
    """
    with suppress(JournalRefused):
        for record in intact_records(path.with_name(JOURNAL)):
            if isinstance(record, Detail) and record.of == _DETAIL_OF:
                return has_passed_in_full and bool(record.data["may_update"])
    return True
