"""Ten trials beside an application that never rests. No service of the compose file reveals it."""

import itertools
import threading
from contextlib import contextmanager, suppress

from drafted_suite import expect_verdicts

TRIALS = 10
_TEST = """
from straybit import Kill, Restart


def test_busy(cluster):
    for fault in [{faults}]:
        with cluster.trial(fault) as trial:
            trial.watch(1)
        trial.expect_recovered()
"""
PAUSE_S = 0.01


def expect_no_alarm(project, step, faults):
    """Call `step` with a new number all the time. Return the output of the trials."""
    chosen = itertools.islice(itertools.cycle(faults), TRIALS)
    project.tests.write_text(_TEST.format(faults=", ".join(chosen)))
    with _repeating(step) as successes:
        output = expect_verdicts(project, {"test_busy": "passed"})
    assert len(successes) > 10 * TRIALS
    assert "could not check" not in output
    return output


@contextmanager
def _repeating(step):
    successes = []
    is_done = threading.Event()

    def work():
        for number in itertools.count():
            if is_done.wait(PAUSE_S):
                return
            with suppress(Exception):  # each library has its own errors for a server that is down
                successes.append(step(number))

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield successes
    finally:
        is_done.set()
        thread.join()
