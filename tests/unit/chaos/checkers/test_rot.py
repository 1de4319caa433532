"""The verdicts on written histories of bit rot. The file of b is damaged at 11."""

import msgspec
import pytest

from straybit import BitRot, InvalidTrial, TrialFailed
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.faults.bit_rot import check_arguments
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.chaos.history.rot import (
    ReadResult,
    RotChange,
    RotHistory,
    RotRead,
    RotReceipt,
    RotRound,
)
from straybit.chaos.trial.rot_expectations import check_repaired
from straybit.target import Exit, Notice
from straybit_faults.disk.protocol import FileStatus

from ..histories import REVERTED, flip_history


def seen(result="RIGHT", *, at=12.0, node="b", unhealthy=(), is_down=False, **file):
    reads = (RotRead(node, ReadResult[result]),)
    facts = {"unhealthy": unhealthy, "is_down": is_down, "file": FileStatus(**file)}
    return RotRound(began=at, ended=at + 0.25, reads=reads, **facts)


def rot_history(*rounds, logged="", exited="", **changed):
    receipt = RotReceipt(node="b", path="/data/db", changes=(RotChange(7, "30", "31"),), at=11.0)
    rot = RotHistory(receipt=receipt, service="b", checks=("crc",), rounds=[*rounds], **changed)
    period = FaultPeriod(name="BitRot", began=11.0, ended=REVERTED, receipts=(str(receipt),))
    return flip_history(
        faults=[period],
        rot=[rot],
        notices=[Notice(by=logged, service="b", at=11.5)] if logged else [],
        exits=tuple(Exit(11.75, node, 1, "") for node in exited),
    )


READ = seen(page_was_read=True)
REPAIRED = seen(at=13.0, file_was_read=True, is_repaired=True)
DOWN = seen("FAILED", is_down=True)
WRONG_AT_C = seen("WRONG", node="c")
CASES = {
    "unread": ("INVALID", rot_history(seen())),
    "another page was read": ("INVALID", rot_history(seen(file_was_read=True))),
    "overwritten unread": ("INVALID", rot_history(seen(), seen(is_repaired=True))),
    "logged unread": ("INVALID", rot_history(seen(is_untouched=True), logged="crc")),
    "other complaint": ("INVALID", rot_history(seen(), logged="b")),
    "not compared": ("INVALID", rot_history(READ, logged="crc", why_unchecked="no state")),
    "false alarm": ("INVALID", rot_history(READ, logged="crc", is_control=True)),
    "control": ("MASKED", rot_history(seen(), is_control=True)),
    "read": ("MASKED", rot_history(READ)),
    "replaced at the start": ("MASKED", rot_history(REPAIRED)),
    "catching up": ("MASKED", rot_history(seen("MISSING", unhealthy=("loading",)), READ)),
    "logged": ("DETECTED", rot_history(seen(), logged="crc")),
    "repaired by a read": ("DETECTED", rot_history(seen(), REPAIRED)),
    "refuses to start": ("DETECTED", rot_history(DOWN, logged="crc", exited="b")),
    "refuses the read": ("DETECTED", rot_history(seen("FAILED"), logged="crc")),
    "logs and hangs": ("DEGRADED", rot_history(seen("UNANSWERED"), logged="crc")),
    "fails the read": ("DEGRADED", rot_history(seen("FAILED"))),
    "exits": ("CRASH", rot_history(DOWN, exited="b")),
    "a peer exits too": ("CRASH", rot_history(DOWN, logged="crc", exited="bc")),
    "wrong once": ("NOTICED", rot_history(seen("WRONG"), REPAIRED, logged="crc")),
    "missing within the budget": ("MASKED", rot_history(seen("MISSING"), READ)),
    "missing after the budget": ("SILENT", rot_history(seen("MISSING", at=17.0), READ)),
    "missing in the end": ("SILENT", rot_history(READ, seen("MISSING"))),
    "forwarded": ("SILENT", rot_history(WRONG_AT_C, reads_without_node=seen(node="c").reads)),
    "kept by a peer": ("SPREAD", rot_history(WRONG_AT_C, reads_without_node=WRONG_AT_C.reads)),
    "copied": ("SPREAD", rot_history(seen(), copies={"c": "/data/db"})),
}


@pytest.mark.parametrize("case", CASES)
def test_the_outcome(case):
    """It is the same for the stored history."""
    outcome, history = CASES[case]
    stored = msgspec.json.decode(msgspec.json.encode(history), type=TrialHistory)
    assert judge_history(history).outcome == judge_history(stored).outcome == outcome


def test_the_recovery_counts_from_the_damage():
    """The node starts inside the block, so the probes after it would find no delay."""
    bounds = TrialFindings(rot_history(seen("FAILED", at=12.5), REPAIRED)).recovery
    assert (bounds.at_least_s, bounds.at_most_s) == (1.5, 2.25)


def test_a_repair_has_two_bounds():
    """A limit between the last two rounds has no verdict."""
    findings = TrialFindings(rot_history(READ, REPAIRED))
    check_repaired(findings, 2.25)
    with pytest.raises(InvalidTrial, match="last checked after 1"):
        check_repaired(findings, 2)
    with pytest.raises(TrialFailed, match="expected within 0.5 s"):
        check_repaired(findings, 0.5)


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        ({"bucket": "box"}, "both a bucket and a key"),
        ({"bucket": "box", "key": "k", "value": "x"}, "either an object or a value"),
        ({"value": 19.99}, "text or bytes"),
        ({"offset": 3}, "needs path="),
        ({"offset": -1, "path": "db"}, "0 or a positive integer"),
        ({"bit": 8}, "0 to 7"),
        ({"zero": True}, "the size of a block"),
        ({"zero": 512, "truncate": True}, "choose one"),
    ],
)
def test_wrong_arguments_are_refused(arguments, advice):
    """The error says what to pass."""
    with pytest.raises(ValueError, match=advice):
        check_arguments(BitRot("b", **arguments))
