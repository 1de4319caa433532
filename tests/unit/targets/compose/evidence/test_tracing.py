"""When a later message proves that a wrong value was sent on."""

import pytest

from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.evidence.tracing import trace
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction, Field

TO_B = {"link": "a:b", "proxy": "a:b", "direction": Direction.UP, "sent": 5.0}
PRICE = Receipt(**TO_B, was="19.99", became="99.99")
ORDER = Receipt(**TO_B, was="order-12", became="order-13")
EPOCH = Receipt(
    **TO_B,
    field="epoch",
    field_bit=9,
    field_bits=(9,),
    number_size=2,
    context=(518).to_bytes(2).hex(),
)


def message(at, link, value):
    is_number = isinstance(value, int)
    data = value.to_bytes(2) if is_number else value.encode()
    return CapturedMessage(
        link=link,
        wire="valkey-bus",
        connection=0,
        direction=Direction.UP,
        kind="ping",
        identity="ping",
        data=data,
        fields=(Field("epoch", 0, len(data), number=is_number),),
        at=at,
    )


@pytest.mark.parametrize(
    ("receipt", "sent", "value"),
    [
        (PRICE, [(6, "b:a", "99.99"), (7, "b:c", "99.99")], '"99.99" instead of "19.99"'),
        (EPOCH, [(4, "a:b", 6), (6, "b:c", 518)], "epoch 518 instead of 6"),
    ],
)
def test_a_wrong_value_that_goes_to_a_third_node_is_found(receipt, sent, value):
    """That holds for text and for a binary counter."""
    assert str(trace(receipt, [message(*one) for one in sent])) == f"b sent {value} on to c"


@pytest.mark.parametrize(
    ("receipt", "sent"),
    [
        (PRICE, [(6, "b:a", "refused 99.99")]),
        (PRICE, [(4, "c:b", "99.99"), (6, "b:c", "99.99")]),
        (PRICE, [(6, "b:c", "199.99")]),
        (ORDER, [(6, "b:c", "order-13")]),
        (EPOCH, [(6, "b:c", 400), (7, "b:c", 518)]),
    ],
    ids=["quoted", "known", "longer", "next-id", "counted"],
)
def test_a_value_with_another_explanation_proves_nothing(receipt, sent):
    """A checksum must not be denied by coincidence."""
    assert trace(receipt, [message(*one) for one in sent]) is None
