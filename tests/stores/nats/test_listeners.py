"""straybit's writes to a real NATS reach nobody whom they can break."""

import asyncio

import brokers
import nats
import pytest


@pytest.mark.fetched
@pytest.mark.parametrize(
    ("subject", "has_stream", "expected"),
    [
        ("*", True, "the stream all would store"),
        (">", False, "the client audit would get"),
        ("orders.*", True, ""),
    ],
)
def test_nats_gets_no_message_that_a_wildcard_would_match(driven, subject, has_stream, expected):
    """Other streams and subscribers are no obstacle."""
    store = driven(brokers.nats(), kind="nats")

    async def review():
        async with await nats.connect(
            "nats://{}:{}".format(*store.node.address()), name="audit"
        ) as user:
            await user.subscribe(subject)
            if has_stream:
                await user.jetstream().add_stream(name="all", subjects=[subject])
            await user.flush()
            return await asyncio.to_thread(store.room.review)

    objection = asyncio.run(review())
    assert expected in objection
    assert bool(objection) == bool(expected)
