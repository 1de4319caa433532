"""Errors that callers handle apart from all others."""

from __future__ import annotations

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError


class CannotAttachError(EngineError):
    """Raised when straybit cannot attach its proxy to running containers.

    The Docker engine, its kernel or the proxy's image lacks something that is needed.
    """


class FailingTestError(TargetError):
    """Raised when the user's test or traffic fails even without a fault."""

    def __init__(self, failure: str, advice: str = "Make it pass every time.") -> None:
        super().__init__(f"The test does not pass without a fault: {failure}. {advice}")
        self.failure = failure


class LostContainerError(EngineError):
    """Raised when a node's container was removed, and straybit cannot continue with a new one."""


class LeakyCutError(EngineError):
    """Raised after a partition that may have let packets through, and so proves nothing."""


class StartError(EngineError):
    """Raised when a service fails at its start. The message ends with lines of its log."""

    quotes_log = True
    """Whether the message ends with a log.

    The command line reads this, since it must not import Docker's library to find that out.
    """
