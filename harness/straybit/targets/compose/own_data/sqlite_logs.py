"""Tell whether a restore has brought back an SQLite file without its write-ahead log."""

from __future__ import annotations

import hashlib

from straybit.chaos.history.own_data import MissingLog
from straybit.engine.state.readers.sqlite_image import ReadFile, has_newer_log


class LogWatch:
    """Notices whether the restore of an SQLite backup lacks the database's write-ahead log.

    It reads the database at `path` just before a test destroys it. Methods raise OSError.
    """

    def __init__(self, path: str, read_file: ReadFile) -> None:
        self._path = path
        self._read_file = read_file
        main_file = read_file(path)
        self._digest = hashlib.sha256(main_file).digest()
        self._needs_log = has_newer_log(main_file, read_file(f"{path}-wal"))

    def inspect_restored(self) -> MissingLog | None:
        """Return the write-ahead log that a restored SQLite database needs and lacks, if any.

        The application must not have written yet.
        """
        if not self._needs_log or self._read_file(f"{self._path}-wal"):
            return None
        if not (main_file := self._read_file(self._path)):
            return None
        digest = hashlib.sha256(main_file).digest()
        return MissingLog(self._path, is_plain_copy=digest == self._digest)
