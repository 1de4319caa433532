"""The reads of a visit do not starve each other."""

import threading
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import MagicMock, Mock

from straybit.targets.compose.writes import overtaking
from straybit.targets.compose.writes.clients import VisitClient


def test_no_read_overtakes_one_that_is_overdue(monkeypatch):
    """Until then, they overlap."""
    clock = Mock(**{"now.return_value": 0})
    monkeypatch.setattr(overtaking, "LIVE", clock)
    is_sent, has_asked, may_answer = (threading.Event() for _ in range(3))
    answered = []

    def read(id, _):
        if id == "starved":
            is_sent.set()
            may_answer.wait(10)
        answered.append(id)

    def late_time():
        has_asked.set()
        return overtaking.MAX_QUEUE_S + 1

    client = VisitClient(MagicMock(), Mock(read=read))
    with ThreadPoolExecutor() as pool:
        pool.submit(client.read, "starved", {})
        assert is_sent.wait(10)
        client.read("early", {})
        clock.now = late_time
        pool.submit(client.read, "late", {})
        assert has_asked.wait(10)
        may_answer.set()
    assert answered == ["early", "starved", "late"]
