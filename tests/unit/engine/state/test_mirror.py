"""The copy of a store's rows, its limits, and the cells of a row."""

import pytest

from straybit.engine.state.readers import mirror
from straybit.engine.state.readers.cells import MAX_CELL_LENGTH, SHOWN_LENGTH, cells_of
from straybit.engine.state.readers.mirror import RowMirror, TableScan, chunk_of
from straybit.engine.state.rows import StoredRow, StoreError
from straybit.quoting import gate


def table(*contents):
    def decode(record):
        return [StoredRow("words", "", {"word": record.decode()})]

    chunks = [chunk_of(number, content) for number, content in enumerate(contents)]
    return TableScan("words", chunks, decode, bytes.split)


@pytest.fixture
def copy():
    rows = RowMirror("db")
    assert rows.update([table(b"a b", b"c")]) == []
    return rows


def test_a_row_that_moves_has_not_changed(copy):
    """Records cancel out across chunks."""
    assert copy.update([table(b"c", b"a", b"b")]) == []


def test_a_failed_scan_loses_nothing(copy):
    """The next update has the changes in the tables that were read before the failure."""

    def failing():
        yield table(b"a b", b"c d")
        raise ConnectionError

    with pytest.raises(ConnectionError):
        copy.update(failing())
    assert [change.after for change in copy.update([table(b"a b", b"c d")])] == [{"word": "d"}]


@pytest.mark.parametrize("limit", ["MAX_MIRROR_BYTES", "MAX_CHANGED_RECORDS"])
def test_a_limit_names_the_table_and_the_option(copy, monkeypatch, limit):
    """Too much data is an error, and not a shorter list of changes."""
    monkeypatch.setattr(mirror, limit, 2)
    with pytest.raises(StoreError, match=r"at words.*--exclude db=TABLE"):
        copy.update([table(b"d e f")])


def test_long_values_differ_by_their_digests():
    """A change at the end is seen, and a secret at the cut does not lose its mask."""
    gate.learn_secret("Zq81vRk40mTxb7Lw93Hs")
    start = "." * (SHOWN_LENGTH - 10) + "Zq81vRk40mTxb7Lw93Hs" + " and so on" * 100
    cells = cells_of({"first": start + "1", "second": start + "2"})
    assert cells["first"] != cells["second"]
    assert len(cells["first"]) < MAX_CELL_LENGTH
    assert "Zq81" not in cells["first"]


@pytest.mark.parametrize("text", ["[" * 100_000, '{"a": 1e999999999}', '{"\\ud800": "\\ud800"}'])
def test_odd_json_gives_short_cells_that_can_be_saved(text):
    """Neither depth, a huge exponent nor half a character causes an error."""
    [(column, cell)] = cells_of({"doc": text}).items()
    assert len(f"{column}{cell}".encode()) < MAX_CELL_LENGTH
