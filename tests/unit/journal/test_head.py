"""The first record of a journal."""

import os
import platform
import re
import sys
from datetime import UTC, datetime, timedelta

from straybit.journal.head import command_line, describe_run, run_id


def test_runs_of_the_same_second_have_different_ids():
    """A short run that is repeated at once gets a new folder."""
    assert len({run_id("july-2008", 0) for _ in range(10_000)}) > 2
    assert re.fullmatch(
        r"july-2008-gossip-crc\+x-7-\d{8}T\d{9}", run_id("july-2008", 7, "gossip-crc,x")
    )


def test_a_run_says_where_and_when_it_was_played(monkeypatch):
    """The record has this machine, this command and the current time.

    A simulated run has its own date.
    """
    monkeypatch.setattr(sys, "argv", ["/usr/bin/straybit", "run", "my scenario.py"])
    now = describe_run("s", command=command_line(), id="r", backend="process", seed=0)
    assert now.command == "straybit run 'my scenario.py'"
    assert (now.machine["cpus"], now.machine["python"]) == (
        str(os.cpu_count()),
        platform.python_version(),
    )
    assert (
        timedelta(0) <= datetime.now(UTC) - datetime.fromisoformat(now.date) < timedelta(minutes=1)
    )
    then = describe_run(
        "s", command="", id="r", backend="sim", seed=0, date=datetime(2008, 7, 20, tzinfo=UTC)
    )
    assert then.date == "2008-07-20T00:00:00+00:00"
