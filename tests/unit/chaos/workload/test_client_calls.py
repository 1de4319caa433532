"""The time limit on the methods of a user's client."""

import threading
from contextlib import closing

import pytest

from straybit.chaos.workload.connections.calls import ClientCalls


def test_a_consumer_keeps_what_a_late_receive_returns():
    """Its next acknowledgement would cover those messages, and they would look lost."""
    has_arrived = threading.Event()
    with closing(ClientCalls(object(), 0.5, is_patient=True)) as calls:
        with pytest.raises(TimeoutError):
            calls.run("receive", lambda: has_arrived.wait() and ["first"])
        has_arrived.set()

        assert calls.run("receive", lambda: ["second"]) == ["first"]
