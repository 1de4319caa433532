"""Which log lines a passing trial offers as a check, and with which pattern."""

import json
import re
from types import SimpleNamespace

import pytest

from straybit.chaos.history.rot import RotChange, RotHistory, RotReceipt
from straybit.report.console.lines import describe_test
from straybit.report.suite.story import ReportedTest
from straybit.target import Notice
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.system.node_logs import NodeLogs
from straybit.targets.compose.system.unnamed_checks import suggest_checks

from ....chaos.conftest import receipt_of
from ....chaos.histories import flip_history, flip_period, outage_period

START_UP = "WARNING: corruption checks are off"
CHATTER = [START_UP, "warn: failed to reach a peer", "Checksum OK", "loading 0001.wal"]
MONGODB = {
    "s": "E",
    "msg": "WiredTiger error message",
    "attr": {"message": {"msg": "potential hardware corruption, read checksum error for 4096B"}},
}
ZAP = {"level": "fatal", "msg": "failed to read the log", "error": 'read "walpb: crc mismatch"'}


class Host:
    """Node b logs `lines` just after the fault."""

    def __init__(self, lines, checks):
        log = [(1.0, START_UP), *((12.5, line) for line in lines)]
        self.services = SimpleNamespace(
            names=["b"],
            description=Description(checks=checks),
            clock=SimpleNamespace(from_unix=float, unix_now=lambda: 6.0),
            log=lambda _: log,
        )
        self.logs = NodeLogs(self.services, None, attached_at=5.0)
        self.logs.end_baseline()


def after_flip(**changed):
    return flip_history(faults=[flip_period(receipt_of(message="ping"))], **changed)


def after_rot():
    receipt = RotReceipt(node="b", path="/0001.wal", changes=(RotChange(0, "30", "31"),), at=12.0)
    return flip_history(faults=[], rot=[RotHistory(receipt=receipt, service="b")])


def advice(history, lines, checks=None):
    return list(suggest_checks(Host(lines, checks or {}), history))


@pytest.mark.parametrize(("history", "name"), [(after_flip, "message"), (after_rot, "disk")])
@pytest.mark.parametrize(
    ("line", "pattern"),
    [
        (json.dumps(MONGODB), "read checksum error for"),
        (json.dumps(ZAP), "crc mismatch"),
        ('{"level":"info","msg":"request has ended","code":"BadDigest"}', "BadDigest"),
        ("dropping a record: CRC32 mismatch", "CRC32 mismatch"),
        ("Bad file format: 0001.wal", "Bad file format"),
    ],
)
def test_the_pattern_matches_its_line(history, name, line, pattern):
    """This holds for messages and files, and for logs of JSON."""
    assert advice(history(), [START_UP, line])[-1] == f'  {name}-checksum: "{pattern}"'
    assert re.search(pattern, line)


def test_a_prompt_reaction_counts_in_any_words():
    """This is how Serf rejects encrypted gossip."""
    line = "[ERR] memberlist: Decrypt packet failed: No installed keys could decrypt the message"
    assert advice(after_flip(), [line])[1] == f"  {line}"


def test_a_restart_suggests_nothing():
    """Its complaints are not about damage, or come at every start."""
    assert advice(after_rot(), CHATTER) == []
    assert advice(after_flip(side_faults=[outage_period()]), CHATTER) == []


def test_a_named_check_needs_no_advice():
    """A complaint that counts only for lack of `checks` does."""
    for by, checks in (("crc", {"crc": "bad crc"}), ("b", {})):
        history = after_flip(notices=[Notice(by=by, service="b", at=12.5)])
        assert bool(advice(history, ["bad crc", "error: link closed"], checks)) == (not checks)


def test_an_upload_that_was_refused_needs_no_advice():
    """The client has named the check."""
    history = after_flip(notices=[Notice(by="content-checksum", service="b", at=12.5)])
    assert advice(history, ["bad crc"]) == []


@pytest.mark.parametrize(("pattern", "suffix"), [("PATTERN", ""), ("torn page", "-2")])
def test_a_suggestion_replaces_only_a_placeholder(pattern, suffix):
    """A store may have a check for each kind of file."""
    lines = advice(after_rot(), ["bad crc"], {"disk-checksum": pattern})
    assert lines[-1] == f'  disk-checksum{suffix}: "bad crc"'


def test_a_verbose_pass_shows_the_advice_once():
    """A quiet run shows none."""
    test = ReportedTest(test="test_a", histories=(flip_history(suggested_checks=("hint",)),) * 2)
    assert list(describe_test(test, verbosity=1)) == ["test_a", "    hint"]
    assert list(describe_test(test)) == []
