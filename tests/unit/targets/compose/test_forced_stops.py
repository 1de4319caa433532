"""Why a clean stop has ended in a kill."""

import pytest

from straybit.targets.compose.containers.first_process import parse_processes
from straybit.targets.compose.maintenance.forced_stops import Stop

NOTHING, TERM = "0000000000000000", "0000000000004000"
SERVER = ["9", "8", TERM, "/usr/bin/redis-server --requirepass tulip"]
INIT = ["7", "1", NOTHING, "/sbin/docker-init -- sh"]


def stop(*rows, status=-9):
    first = parse_processes(rows, rows[0][0])
    return Stop(node="db", sent="SIGTERM", grace_s=10, status=status, first=first)


@pytest.mark.parametrize(
    ("ended", "words"),
    [
        (stop(["8", "1", NOTHING, "/bin/sh /start.sh"], SERVER), "the shell `sh` is PID 1"),
        (stop(INIT, ["8", "7", NOTHING, "bash a"], SERVER, status=-15), "is the main process"),
        (stop(["8", "1", NOTHING, "node server.js"]), "give db `init: true`"),
    ],
)
def test_a_signal_that_never_reaches_the_server_is_the_cause(ended, words):
    """No argument of a process is quoted."""
    assert ended.diagnose()
    assert words in ended.describe()
    assert "tulip" not in ended.describe()


def test_a_server_that_is_only_slow_has_no_diagnosis():
    """A shell that passes the signal on, and exits in time, is no defect either."""
    slow = stop(SERVER)
    assert (slow.diagnose(), "`stop_grace_period`" in slow.describe()) == (None, True)
    assert stop(["8", "1", TERM, "bash /start.sh"], SERVER, status=0).describe() == ""
    assert stop(["8", "1", TERM, "bash /start.sh"], SERVER, status=-15).describe() == ""


def test_a_loop_that_sleeps_has_no_server_to_exec():
    """It needs a handler."""
    loop = stop(["8", "1", NOTHING, "sh /cron.sh"], ["9", "8", NOTHING, "sleep 60"])
    assert "let it handle SIGTERM" in loop.describe()
