"""When a result proves what a flip did, so that the flip needs no second run."""

import pytest

from straybit.apps.scan.command.proof import shows_flip
from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.observation import SubjectRun
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.experiment.runner import Failure
from straybit.engine.state.difference import Difference
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

ROW = "7\towner seven\t19.99\n"
WRONG = ROW.replace("19.99", "39.99")
SHOWN = Difference("dump", f"start\n{ROW}end\n", f"start\n{WRONG}end\n")


def run_with_flip(**evidence):
    """A run in which the price of a row was changed from 19.99 to 39.99."""
    data = b"d\0\0\0\x18" + ROW.encode()
    message = CapturedMessage(
        link="db",
        wire="postgres",
        direction=Direction.DOWN,
        connection=0,
        kind="copy_data",
        identity="COPY account",
        data=data,
        fields=(),
        offset=1000,
    )
    change = (1000 + data.index(b"19.99"), ord("1"), ord("3"))
    receipt = Receipt(
        seq=0,
        toxic="flip",
        proxy="db",
        link="db",
        flip="",
        direction=Direction.DOWN,
        connection=0,
        bytes=(change,),
    )
    evidence = FlipEvidence(delivered=True, **evidence)
    return SubjectRun(evidence=evidence, receipt=receipt, sent=message)


def test_the_flipped_byte_among_its_neighbours_is_a_proof():
    """It may be in a file or in the output."""
    assert shows_flip(run_with_flip(state_differs=True), [SHOWN])
    assert shows_flip(run_with_flip(failure=Failure(what="printed", silent=True)), [SHOWN])


@pytest.mark.parametrize(
    "differences",
    [
        [],
        [SHOWN, Difference("other", "a", "b")],
        [Difference("dump", ROW, WRONG, has_more=True)],
        [Difference("dump", ROW, None)],
        [Difference("dump", ROW + "a", WRONG + "b")],
        [Difference("dump", ROW, ROW.replace("19.99", "59.99"))],
        [Difference("dump", "this run took 19.99 s", "this run took 39.99 s")],
    ],
    ids=["none", "two", "more lines", "missing", "two bytes", "other bit", "other neighbours"],
)
def test_other_differences_prove_nothing(differences):
    """Chance or an earlier flip may have caused them."""
    assert not shows_flip(run_with_flip(state_differs=True), differences)


@pytest.mark.parametrize(
    "evidence",
    [
        {"hung": True},
        {"wire": ("the connection was reset",)},
        {"failure": Failure(what="ended with exit code 1", notices=True)},
    ],
)
def test_a_run_with_any_other_effect_proves_nothing(evidence):
    """The command may need to recover from it."""
    assert not shows_flip(run_with_flip(**evidence), [SHOWN])
