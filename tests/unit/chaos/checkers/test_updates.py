"""What a trial with an update reports about the user's values."""

import msgspec
import pytest
from migrations import DATABASE, Application, add_notes, migrate_notes

from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.errors import InvalidTrial
from straybit.chaos.gaps import find_unread, require_no_gaps
from straybit.chaos.history.own_data import OwnDataCheck, UpdateCheck
from straybit.chaos.history.values import DatabaseValues
from straybit.report.suite.amounts import DataAmounts
from straybit.targets.compose.evidence.own_data_advice import explain_application, suggest_exemption
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes

from ..histories import outage_history

NOTES = f"update:web:{DATABASE}:notes"


@pytest.fixture
def web(tmp_path):
    application = Application(tmp_path)
    add_notes(application)
    return application


def history_of(update, **options):
    history = outage_history()
    stored = msgspec.json.encode(update.check(**options))
    assert b"note number" not in stored
    history.own_data = msgspec.json.Decoder(tuple[OwnDataCheck, ...]).decode(stored)
    return history


def summarize(history):
    return record_data(history, zero=0).summary


def test_the_summary_says_what_is_kept_and_what_has_moved(web):
    """The history has no contents."""
    update = web.begin_update()
    migrate_notes(web, "good")
    history = history_of(update)
    assert summarize(history) == "150 values and 50 files are kept; 200 moved"
    assert not list(find_unread(history))


def test_one_line_accepts_all_dropped_columns(web):
    """A table that has lost everything has one name. What was accepted is not called kept."""
    columns = [f"part{number}" for number in range(7)]
    for column in columns:
        web.run(f"ALTER TABLE notes ADD {column}; UPDATE notes SET {column} = '{column}'")
    web.run("CREATE TABLE tags (name, colour); INSERT INTO tags VALUES ('urgent', 'red')")
    update = web.begin_update()
    web.run("".join(f"ALTER TABLE notes DROP {one};" for one in columns) + "DROP TABLE tags")

    history = history_of(update)
    assert not TrialFindings(history).has_lost_writes
    names = [*(f"{NOTES}.{column}" for column in columns), f"update:web:{DATABASE}:tags"]
    with pytest.raises(InvalidTrial) as invalid:
        require_no_gaps(find_unread(history), ())
    assert f"`accept_gaps: [{', '.join(names)}]`" in invalid.value.reason

    history = history_of(update, accepted=names)
    assert not list(find_unread(history))
    assert summarize(history) == "502 values and 50 files compared; 352 not found"
    assert DataAmounts.of([record_data(history, zero=0)]).is_partial


def test_a_failure_has_the_line_that_accepts_it_and_the_gaps(web):
    """The line keeps what was accepted before."""
    update = web.begin_update()
    migrate_notes(web, "cut")
    web.run("ALTER TABLE notes DROP stars")
    findings = TrialFindings(history_of(update, accepted=["service:proxy"]))
    assert list(explain_application(findings, [Risk.LOST_OLD_DATA], suggest_volumes)) == [
        "If the update is meant to do that, write in x-straybit:",
        f"    accept_gaps: [service:proxy, {NOTES}.body, {NOTES}.stars]",
    ]


def test_a_store_that_starts_empty_fails_and_has_no_name_to_accept():
    """Only `exempt` leaves it out, with a pattern for its tables."""
    database = DatabaseValues(name="shop", compared=5, is_emptied=True)
    check = OwnDataCheck(store="db", item="value", update=UpdateCheck(databases=(database,)))
    (harm,) = judge_own_data(check, outage_history())
    assert (harm.excuse, harm.names) == ("", ())
    assert list(suggest_exemption([harm], check))[-1] == '    exempt: ["shop.*"]'
