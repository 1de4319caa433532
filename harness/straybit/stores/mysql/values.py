"""Select the cells of a user's table in MySQL or MariaDB, for a comparison of its values."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.mysql.contents import begin_reading, fill_in, quote_name
from straybit.stores.own_data.expiry import names_expiry
from straybit.stores.own_data.values.tables import Column

_REFERENCES = """
SELECT column_name AS name FROM information_schema.key_column_usage
WHERE table_schema = {schema} AND table_name = {table} AND referenced_table_name IS NOT NULL
"""
_TIME_TYPES = re.compile("date|timestamp")

_Record = Mapping[str, Any]


def select_cells(
    records: Callable[[str], Sequence[_Record]], dataset: Dataset
) -> tuple[list[Column], str]:
    """Return the stored columns of a table, and a query for all their cells."""
    table = begin_reading(records, dataset)
    stored = records(f"SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%VIRTUAL%'")
    references = {row["name"] for row in records(fill_in(_REFERENCES, dataset))}
    columns = [
        Column(
            column["Field"],
            is_generated=_is_generated(column),
            is_reference=column["Field"] in references,
            is_time=bool(_TIME_TYPES.match(str(column["Type"]))),
        )
        for column in stored
    ]
    return columns, f"SELECT {', '.join(map(_select_cell, stored))} FROM {table}"


def _is_generated(column: _Record) -> bool:
    return "auto_increment" in column["Extra"] or str(column["Default"]).startswith("uuid(")


def _select_cell(column: _Record) -> str:
    """The session converts each text to UTF-8, so another character set changes no value."""
    name, type_name = quote_name(column["Field"]), str(column["Type"])
    if _TIME_TYPES.match(type_name):
        return f"cast({name} AS char)" if names_expiry(column["Field"]) else f"{name} > 0"
    return f"{name} + 0" if type_name.startswith("bit") else name
