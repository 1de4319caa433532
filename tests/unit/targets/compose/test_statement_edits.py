"""A request explains only what its kind can do."""

import pytest

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import MANY, Edits
from straybit.targets.compose.own_data.statements import StatementLog
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

NOTES = Dataset("table", "shop.notes", path=("shop", "notes"))


def log_of(statement):
    about = {"seq": 0, "t": 1.0, "proxy": "web:db", "connection": 0, "direction": Direction.UP}
    log = StatementLog()
    log.add([TrafficEvent(event="data", data=statement, **about)])
    return log


@pytest.mark.parametrize(
    ("statement", "edits"),
    [
        (b"UPDATE notes SET seen = 1", Edits(updated=MANY)),
        (b"DELETE FROM notes WHERE id = 1", Edits(removed=MANY)),
        (b"ALTER TABLE notes RENAME TO old", Edits(removed=MANY, drops=1)),
    ],
)
def test_an_update_removes_no_row_and_a_deletion_no_table(statement, edits):
    """Almost every table gets an update."""
    assert log_of(statement).find_edits(NOTES) == edits


def test_only_a_request_of_this_trial_explains_a_cascade():
    """It names another table."""
    log = log_of(b"DELETE FROM users WHERE id = 1")
    assert (log.find_any_edits(0.5), log.find_any_edits(1.5)) == (Edits(removed=MANY), Edits())
