"""What a restore owes, on written histories."""

import itertools

import msgspec
import pytest

from straybit.chaos.checkers.data.once import WriteOnceFindings
from straybit.chaos.checkers.data.restore import RestoreFindings
from straybit.chaos.checkers.ledger import check_ledger, store_logs
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.history.backup import BackupRecord, FolderChange
from straybit.chaos.history.operations import List, Operation, Put, StoreLayout, TrialStage
from straybit.chaos.history.own_data import DatasetChange, OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import Dataset
from straybit.chaos.trial.restore_expectation import check_lost_time
from straybit.chaos.workload.values import make_key

KEYS = [make_key(1, number) for number in range(10)]
OWN_DATA = OwnDataCheck(
    store="db", item="row", changes=(DatasetChange(dataset=Dataset("table", "orders")),)
)


def history_of(back, *, replica=None, own_data=(), layout=None, **backup):
    """Write N ends at second N + 0.5. The backup runs from second 3 to 5."""
    nodes = {"a": back, "b": back if replica is None else replica}
    log = [
        Operation(
            node=node,
            request=Put(key, "value"),
            began=number,
            ended=number + 0.5,
            invoked=10 * number + 1,
            completed=10 * number + 5,
            store="db",
        )
        for number, (key, node) in enumerate(zip(KEYS, itertools.cycle(nodes), strict=False))
    ]
    for event, (node, numbers) in enumerate(nodes.items(), 201):
        listed = {key: "value" if number in numbers else None for number, key in enumerate(KEYS)}
        read = Operation(node=node, request=List(), began=20, ended=21, listed=listed, store="db")
        changes = {"invoked": event, "completed": event + 5, "reading": event}
        log.append(msgspec.structs.replace(read, stage=TrialStage.RECOVERY, **changes))
    record = BackupRecord(
        **{"began": 3, "ended": 5, "first_event": 30, **backup}, restored_event=150
    )
    settings = {"replicas": ("a", "b"), "replicates_one_log": True, **(layout or {})}
    store = StoreLayout(name="db", readers=("a", "b"), last_audit=200, backup=record, **settings)
    return TrialHistory(budgets={}, log=log, workloads=[store], own_data=own_data)


def ledger_of(history):
    return check_ledger(store_logs(history)[0])


def test_writes_after_the_backup_began_may_be_missing():
    """They are what the restore has lost."""
    history = history_of(range(4))
    findings = RestoreFindings(history)
    assert not ledger_of(history).has_wrong_data
    assert (findings.harm, findings.doubt) == ([], "")
    assert findings.restores[0].lost_s == 5


def test_an_earlier_write_is_owed():
    """The backup is as old as that write."""
    history = history_of(range(2))
    assert [write.key for write in ledger_of(history).lost] == [KEYS[2]]
    assert RestoreFindings(history).restores[0].age_s == 0.5


def test_a_hole_is_harm_only_within_a_shard():
    """The writes go through the two nodes in turn."""
    back = [0, 1, 2, 3, 5]
    assert "1 write is missing, although later ones" in RestoreFindings(history_of(back)).harm[0]
    shards = {"replicas": (), "holders": {"a": ("a",), "b": ("b",)}}
    assert not RestoreFindings(history_of(back, layout=shards)).harm


def test_replicas_must_agree_on_the_later_writes():
    """One that was restored to an earlier moment never gets the rest."""
    assert ledger_of(history_of(range(5), replica=range(4))).split_on == ("b",)


@pytest.mark.parametrize(
    ("own_data", "own_losses", "files", "harm", "doubt"),
    [
        ((OWN_DATA,), 1, (0, 1), "", ""),
        ((), 0, (0, 1), "none of the 10 acknowledged writes is back", None),
        ((OWN_DATA,), None, (0, 1), "none of the 10 acknowledged writes is back", None),
        ((OWN_DATA,), 1, (1, 0), "wrote nothing to /backups", None),
        ((OWN_DATA,), 0, (0, 1), "", "a script of the first start"),
        ((OWN_DATA,), 1, (1, 1), "", "keep_old=False"),
        ((OWN_DATA,), 1, None, "", "Set the `folder`"),
    ],
)
def test_a_backup_without_our_writes_needs_evidence(own_data, own_losses, files, harm, doubt):
    """It passes only if it is new, and has brought the user's data back."""
    folder = files and FolderChange(path="/backups", old_files=files[0], new_files=files[1])
    findings = RestoreFindings(
        history_of([], own_data=own_data, own_losses=own_losses, folder=folder)
    )
    assert bool(findings.harm) == bool(harm)
    assert harm in "".join(findings.harm)
    if doubt is not None:
        assert bool(findings.doubt) == bool(doubt)
        assert doubt in findings.doubt


@pytest.mark.parametrize(
    ("was_restored", "doubt", "remark"),
    [
        (True, "", ""),
        (False, "the restore did not write your table carts", ""),
        (None, "", "this does not show that the backup has your table carts"),
    ],
)
def test_a_table_from_the_first_start_is_no_proof(was_restored, doubt, remark):
    """All of straybit's writes are back, but the backup may still lack that table."""
    carts = Dataset("table", "carts")
    change = DatasetChange(dataset=carts, was_seeded=True, was_restored=was_restored)
    check = msgspec.structs.replace(OWN_DATA, changes=(*OWN_DATA.changes, change))

    findings = RestoreFindings(history_of(range(4), own_data=(check,), own_losses=1))

    assert findings.doubt.partition(",")[0] == doubt
    remarks = [line.partition(",")[0] for line in findings.describe()[1] if "carts" in line]
    assert "".join(remarks) == remark


def test_a_backup_that_met_no_write_proves_nothing():
    """It ran between two writes."""
    history = history_of(range(3), began=2.6, ended=2.9)
    assert "no write overlapped" in RestoreFindings(history).doubt


def test_the_limit_of_the_loss_must_be_within_reach():
    """The writes went on for 4.5 s after the backup."""
    check_lost_time(history_of(range(8)), 2)
    with pytest.raises(TrialFailed, match=r"lost the last 5 s.*\n.*`archive_command` has failed"):
        check_lost_time(history_of(range(4), archive="its `archive_command` has failed"), 2)
    with pytest.raises(InvalidTrial, match=r"only 4\.5 s after the backup"):
        check_lost_time(history_of(range(4)), 6)


def test_an_interrupted_backup_that_brings_nothing_back_fails():
    """The user's only table is empty, so nothing but straybit's writes could show that."""
    history = history_of([], own_data=(OWN_DATA,), own_losses=0, interruption="its disk was full")
    assert "none of the 10 acknowledged writes is back" in RestoreFindings(history).harm[0]


def test_a_restore_says_what_it_has_lost_and_what_it_has_not_shown():
    """Without one write that is back, nothing shows the moment of the backup."""
    partial = RestoreFindings(history_of(range(4)))
    assert partial.describe() == ([], ["the restore lost the last 5 s of writes"])
    assert partial.find_gaps() == {}
    only_own_data = RestoreFindings(history_of([], own_data=(OWN_DATA,)))
    assert list(only_own_data.find_gaps()) == [
        "that the backup is of one moment, and the time it loses"
    ]


def test_writes_that_ended_early_are_a_gap():
    """No other gap is claimed."""
    history = history_of(range(10), layout={"why_stopped": "db was full"})
    assert WriteOnceFindings(history).find_gaps() == {"further writes": "db was full"}


@pytest.mark.parametrize(
    ("own_data", "layout", "is_harm"),
    [((), {}, True), ((OWN_DATA,), {}, False), ((), {"is_cache": True}, False)],
    ids=["unreadable", "without data", "cache"],
)
def test_a_backup_of_everything_must_have_each_store(own_data, layout, is_harm):
    """It may leave out one that is known to hold nothing of the user's, or that is a cache."""
    history = history_of([], own_data=own_data, layout=layout, is_whole=True, restored_files=1)
    history.backup = history.workloads[0].backup
    assert bool(RestoreFindings(history).harm) == is_harm
