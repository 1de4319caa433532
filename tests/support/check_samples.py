"""Messages, runs and repetitions as a check sees them, in one line each."""

from straybit.apps.scan.judge import FlipEvidence, FlipResult
from straybit.apps.scan.result import Repetition
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.messages import Capture, CapturedMessage, Closed
from straybit.report.values import ChangedValue
from straybit_faults.wire import Direction, Field

LINK = "127.0.0.1:6379"


def sent(identity, data=b"19.99", *, direction=Direction.UP, connection=0, wire="resp", at=0.0):
    """One message whose only field is all of it, over Redis' protocol or another."""
    return CapturedMessage(
        link=LINK,
        wire=wire,
        direction=direction,
        connection=connection,
        kind="command" if direction is Direction.UP else "reply",
        identity=identity,
        data=data,
        fields=(Field("value", 0, len(data)),),
        at=at,
    )


def reply(identity, data=b"19.99", **rest):
    """The answer to a command."""
    return sent(identity, data, direction=Direction.DOWN, **rest)


def exchange(*messages, closed=()):
    """What a run sent; `closed` are pairs of a connection and who closed it."""
    return Capture(
        messages,
        tuple(Closed(LINK, number, by) for number, by in closed),
    )


def shot(
    kind="GET order:*",
    *,
    direction=Direction.DOWN,
    ordinal=0,
    field="value",
    bit=1,
    test="test_shop.py::test_invoice",
    value="price",
):
    """A flip in one of those messages."""
    return PlannedFlip(
        test=test,
        link=LINK,
        direction=direction,
        wire="resp",
        message="command" if direction is Direction.UP else "reply",
        kind=kind,
        ordinal=ordinal,
        field=field,
        bit=bit,
        value=value,
    )


def repetition(ending=FlipResult.PASSED, *, of=None, change=None, **evidence):
    """A flip and its end."""
    return Repetition(
        planned=of or shot(),
        ending=ending,
        evidence=FlipEvidence(delivered=ending is not FlipResult.INVALID, **evidence),
        change=change or ChangedValue(about="GET order:7", before="19.99", after="39.99"),
    )
