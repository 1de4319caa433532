"""The comparison with a witness finds each kind of lie, and the witnesses are independent."""

import ast
from pathlib import Path

import pytest

from straybit.stores.catalog import known_stores

from ._live.comparison import Claim, find_disagreements
from ._live.containers import SERVICE, Exit, exits_in
from ._live.witness import Testimony as Seen
from ._live.witness import acknowledged_in, digest, messages_in

STORES = Path(__file__).parent
OWED = {"a": "1", "b": "2"}
INTACT = Seen({"x": OWED, "y": OWED | {"unanswered": "3"}}, required_copies=2)
MISSING = Seen({"x": OWED, "y": {"a": "1"}}, required_copies=2)
CHANGED = Seen({"x": OWED, "y": OWED | {"b": "9"}}, required_copies=1)
UNREADABLE = Seen({"x": OWED | {"b": None}})
DOWN = Seen({"x": OWED}, errors={"y": "it is not running"}, required_copies=2)
KILL = Exit("x", 0, 137, was_signalled=True)
STOP = Exit("x", 0, 0, was_signalled=True)
CRASH = Exit("x", 0, 1, was_signalled=False)


@pytest.mark.parametrize(
    ("claim", "testimony", "exits"),
    [
        (Claim("passed", 0, killed=["x"]), INTACT, [STOP, KILL]),
        (Claim("failed", 1), MISSING, []),
        (Claim("failed", 1), CHANGED, []),
        (Claim("failed", None), CHANGED, []),
        (Claim("failed", 0), UNREADABLE, []),
        (Claim("failed", 0), DOWN, []),
        (Claim("failed", 0, crashed=["x"]), INTACT, [CRASH]),
    ],
)
def test_a_true_verdict_agrees(claim, testimony, exits):
    """A pass needs no harm, and a failure exactly the harm that it reports."""
    assert list(find_disagreements(claim, OWED, testimony, exits)) == []


@pytest.mark.parametrize(
    ("claim", "testimony", "exits", "complaint"),
    [
        (Claim("passed", 0), MISSING, [], "passed, but the witness saw {'lost': ['b']}"),
        (Claim("passed", 0), CHANGED, [], "passed, but the witness saw {'lost': ['b']}"),
        (Claim("passed", 0), UNREADABLE, [], "passed, but the witness saw {'unreadable': ['x']}"),
        (Claim("passed", 0), DOWN, [], "passed, but the witness saw {'unreadable': ['y']}"),
        (Claim("passed", 0), INTACT, [CRASH], "passed, but the witness saw {'crashed': ['x']}"),
        (Claim("failed", 0), INTACT, [], "failed, but the witness saw no harm"),
        (Claim("error", 0), INTACT, [], "error, but the witness saw no harm"),
        (Claim("failed", 2), MISSING, [], "counts 2 lost or changed writes, and the witness 1"),
        (Claim("failed", 0), MISSING, [], "counts 0 lost or changed writes, and the witness 1"),
        (Claim("passed", 0, killed=["x"]), INTACT, [STOP], "no record of a kill of x"),
        (Claim("failed", 1, crashed=["x"]), MISSING, [KILL], "saw ['x'] exit, and the engine []"),
    ],
)
def test_a_lie_is_found(claim, testimony, exits, complaint):
    """These are misses, false alarms, wrong counts, and a fault that never happened."""
    assert complaint in "\n".join(find_disagreements(claim, OWED, testimony, exits))


def test_a_witness_without_writes_confirms_nothing():
    """Otherwise, a change of the stored format would make it agree with every pass."""
    assert list(find_disagreements(Claim("passed", 0), {}, INTACT, []))


def test_only_acknowledged_writes_are_owed():
    """A message is found in a file by the digest of its key, so a changed one has its name."""
    log = [
        {"request": {"type": "put", "key": "sbkey1", "value": "one"}},
        {"request": {"type": "put", "key": "sbkey2", "value": "two"}, "status": "unknown"},
        {"request": {"type": "send", "key": "sbkey3"}, "messages": [["sbkey00000000000003", 0]]},
    ]
    name = digest(b"sbkey00000000000003")

    owed = acknowledged_in({"log": log})

    assert owed == {"sbkey1": "one", name: digest(b"sbdata00000000000003")}
    file = b"\0\0wbdata00000000000003:" + name.encode() + b"\0"
    assert messages_in([file]) == {name: b"wbdata00000000000003"}


def test_an_exit_after_a_restart_is_a_crash_again():
    """A signal only explains the next exit."""
    actor = {"ID": "1", "Attributes": {SERVICE: "x", "exitCode": "137"}}
    actions = ["kill", "die", "start", "die"]
    events = [{"Action": action, "Actor": actor, "timeNano": 0} for action in actions]

    assert [one.was_signalled for one in exits_in(events)] == [True, False]


def test_no_witness_imports_straybit():
    """It would repeat straybit's mistakes."""
    files = [*STORES.glob("_live/*.py"), *STORES.glob("*/witness.py")]
    files += STORES.glob("*/test_live.py")
    imported = set()
    for file in files:
        for node in ast.walk(ast.parse(file.read_text())):
            if isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom):
                imported.add(node.module)

    assert "boto3" in imported
    assert [name for name in imported if name.startswith("straybit")] == []


def test_each_store_has_a_live_test():
    """The stores are those that have a file of facts."""
    folders = list(STORES.glob("[a-z]*/"))
    assert len(folders) == len(known_stores())
    assert [folder.name for folder in folders if not (folder / "test_live.py").exists()] == []
