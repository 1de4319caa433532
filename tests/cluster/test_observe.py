"""What observers see of a live cluster, on the clock that the test itself reads."""

import time


def test_log_lines_come_with_the_time_they_were_written(gossip):
    """A node's own line arrives with a time between the command and its arrival."""
    mark = gossip.observers.mark()
    before = time.monotonic()
    gossip.control("gossip-1").stop()
    seen = gossip.observers.wait_for(
        lambda o: (o.source, o.kind) == ("gossip-1", "state"), 5, since=mark
    )
    gossip.control("gossip-1").resume()
    assert before <= seen.t <= time.monotonic()
    assert seen.fields["state"] == "stopped"
