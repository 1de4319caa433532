"""The exceptions of a trial.

A trial *fails* if an expectation was not met. It ends with an *error* if it proves nothing.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from types import FrameType, TracebackType

from straybit.causes.records import Advice, Defect
from straybit.causes.wording import describe_advice
from straybit_faults.flip import FlipIdError

_LABEL = "INVALID: "


class Retry(Enum):
    """Whether a test without a verdict may be tried again."""

    NEVER = auto()
    """The machine is not to blame, so the test is not repeated."""
    SLOWER = auto()
    """The system did badly on a busy machine.

    Another attempt at the same speed could pass by luck, so it must run in slower motion.
    """
    AGAIN = auto()
    """The machine spoiled the trial, so the test is repeated as it is."""
    SEALED = auto()
    """The fault needs a sealed copy of the application, which the test does not have."""


class _TrialError(Exception):
    """The base class of a trial's failures and errors.

    `replay` is the command that replays the trial, or empty if there is none.
    """

    def __init__(self, message: str, replay: str = "") -> None:
        super().__init__(message)
        self.replay = replay
        self.reason = message.partition("\n")[0]
        """The first line of the message, without any advice."""


class TrialFailed(_TrialError, AssertionError):
    """An expectation was not met. The message says what happened instead."""

    appendix = ""
    """The last part of the message, such as a test to copy, which advice must precede."""
    advice = ""
    """The paragraph that `add_advice` has added."""
    advice_parts: Sequence[Advice | Defect] = ()
    """The records from which the paragraph of advice was made."""
    outcome_line: str | None = None
    """The line of the message that only names the outcome. A plainer one may replace it."""

    def add_advice(self, *advice: Advice | Defect) -> None:
        """Add a paragraph of advice to the message of a test failure."""
        self.advice_parts = advice
        self.advice = "\n".join(describe_advice(advice))
        paragraphs = [str(self).removesuffix(self.appendix).rstrip(), self.advice, self.appendix]
        self.args = ("\n\n".join(filter(None, paragraphs)),)

    def reword_advice(self, *advice: Advice | Defect) -> None:
        """Replace the advice, such as likely causes and remedies, in a test failure's message.

        The original advice stays available in `advice_parts`.
        """
        old, self.advice = self.advice, "\n".join(describe_advice(advice))
        self.args = (str(self).replace(old, self.advice),)


class LateHarmError(TrialFailed):
    """An error for a system that recovered from its last fault, and later broke again."""


class EarlyLossError(LateHarmError):
    """An error for a store that lost acknowledged writes before a trial's faults began."""


class LaggingReplicaError(EarlyLossError):
    """An error for a replica that lacked writes before any fault, although its peers had them.

    It fails the test, unless load on the test machine explains the lag.
    """


class CommandError(TrialFailed):
    """A command of `cluster.exec` has failed or timed out. The message quotes its output."""


class InvalidTrial(_TrialError):
    """The trial proves nothing: the flip was not delivered, or the system was not steady before it.

    This is an error and not a failure, so `pytest.raises(TrialFailed)` does not accept it.
    `message` gives the reason in its first line, and any advice below it.
    The exception puts `INVALID: ` before that, unless it is already there.
    `reason` is the first line without that word, and `explanation` is the whole text without it.
    """

    _label = _LABEL

    def __init__(self, message: str, replay: str = "", *, retry: Retry = Retry.NEVER) -> None:
        self.explanation = message.removeprefix(_LABEL)
        super().__init__(self.explanation, replay)
        self.args = (message if message.startswith(_LABEL) else self._label + message,)
        self.retry = retry


class TargetError(InvalidTrial):
    """An error for a system under test that does not behave as straybit's interface requires.

    The message names the target and the method, and says what to do.
    """

    _label = ""  # the message is about a mistake to correct, often outside any trial


class UnknownCheckError(ValueError):
    """An error for a test that expects a check or an outcome whose name does not exist."""


class UnsupportedError(FlipIdError):
    """An error for a test that asks for something that its target cannot do.

    The message says what to do instead.
    """


class UndescribedError(UnsupportedError):
    """An error for a fault on a service whose description still has a placeholder.

    pytest skips such a test.
    """


def traceback_from(frame: FrameType | None) -> TracebackType | None:
    """Build a traceback that makes an exception look as if it was raised in a given frame."""
    trace: TracebackType | None = None
    while frame is not None:
        trace = TracebackType(trace, frame, frame.f_lasti, frame.f_lineno)
        frame = frame.f_back
    return trace
