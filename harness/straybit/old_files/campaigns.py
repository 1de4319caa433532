"""The campaign databases of version 0.1."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec

from straybit.journal.records import READERS, Campaign, JournalRecord

_JSON = msgspec.json.Decoder()


def records_of(database: Path) -> Iterator[JournalRecord]:
    """Yield the plan and the trials of a campaign's database, as journal records.

    A database of version 0.1 can be read without the journal.
    Later databases contain no plan, so nothing is yielded for them.
    """
    if not database.is_file():
        return
    with closing(sqlite3.connect(f"{database.resolve().as_uri()}?mode=ro", uri=True)) as connection:
        try:
            meta = dict(connection.execute("SELECT key, value FROM meta"))
        except sqlite3.DatabaseError:
            return
        yield Campaign(backend=meta["backend"], plan=_JSON.decode(meta["plan"]))
        for (record,) in connection.execute("SELECT record FROM trials ORDER BY number"):
            yield READERS["trial"].decode(record)
