"""A trial that kills the worker that plays it, in a module that workers can import."""

import os
import signal

from straybit.targets.reference.campaigns import Player


class Deadly(Player):
    """Dies at one trial."""

    def attempts(self, backend, spec):
        if spec.id.endswith("-5"):
            os.kill(os.getpid(), signal.SIGKILL)
        return super().attempts(backend, spec)
