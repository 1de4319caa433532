"""Players for tests in which workers die, in a module that each new worker imports quickly."""

import os
import signal

from straybit.journal.records import Trial
from straybit.outcome import Outcome


class Idle:
    """Returns a record for each trial without playing it."""

    def attempts(self, backend, spec):
        return (Trial(id=spec.id, outcome=Outcome.MASKED, flips=spec.flips),)

    def close(self):
        pass


class Deadly(Idle):
    """Dies at one trial."""

    def attempts(self, backend, spec):
        if spec.id.endswith("-5"):
            os.kill(os.getpid(), signal.SIGKILL)
        return super().attempts(backend, spec)
