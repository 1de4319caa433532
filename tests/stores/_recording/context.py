"""What judging a test takes beside its histories: its expectations, and the software that ran."""

from __future__ import annotations

from typing import Any

import msgspec

FOLDER = "recorded"
"""Where the plugin puts a `LiveTest` for each test, inside the report's folder."""


class Expectation(msgspec.Struct, frozen=True, omit_defaults=True):
    """A call of one of a trial's methods `expect_*`."""

    method: str
    args: tuple[Any, ...] = ()
    kwargs: dict[str, Any] = {}


class TrialContext(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a test has asked of a trial. `suspects` are earlier flips that nobody noticed."""

    expectations: tuple[Expectation, ...] = ()
    suspects: tuple[str, ...] = ()


class Context(msgspec.Struct, frozen=True, kw_only=True):
    """The circumstances of one test. None of them is a result.

    `trials` are by their ids. The last three are the arguments of `explain_history`.
    """

    test: str
    verbosity: int
    trials: dict[str, TrialContext]
    processes: dict[str, list[str]]
    groups: dict[str, list[str]]
    upstreams: dict[str, list[str]] = {}

    @property
    def name(self) -> str:
        """The name of the test's files. pytest would collect a text file named `test*`."""
        return self.test.partition("::")[2].removeprefix("test_")


class LiveTest(msgspec.Struct, frozen=True, kw_only=True):
    """A test of a live run. `project` is the folder in which pytest was started."""

    context: Context
    printout: str
    project: str
