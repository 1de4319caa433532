"""Files of campaigns."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec

from straybit.journal.records import READERS, Campaign, JournalRecord

_JSON = msgspec.json.Decoder()


def records_of(database: Path) -> Iterator[JournalRecord]:
    """Yield the plan and the trials of a campaign's database, as its journal has them.

    0.1: the database can be read without the journal.
    Later ones have no plan, and nothing is yielded.
    """
    if not database.is_file():
        return
    with closing(sqlite3.connect(f"{database.resolve().as_uri()}?mode=ro", uri=True)) as opened:
        try:
            head = dict(opened.execute("SELECT key, value FROM meta"))
        except sqlite3.DatabaseError:
            return
        yield Campaign(backend=head["backend"], plan=_JSON.decode(head["plan"]))
        for (record,) in opened.execute("SELECT record FROM trials ORDER BY number"):
            yield READERS["trial"].decode(record)
