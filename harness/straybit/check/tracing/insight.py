"""What a test did with a damaged value, seen from inside its process:
exceptions, checksums, and what reached the test.

pytest only tells whether a test passed.
That is not enough: a framework may have caught the exception of a check,
and a test may fail because it knows the right value, which production code does not.
So this module records every exception that pytest reports,
and follows function calls while a flip is repeated.
"""

from __future__ import annotations

import asyncio
import doctest
import re
import sys
import threading
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from decimal import Decimal
from traceback import walk_tb
from types import CodeType, FrameType, TracebackType
from typing import Any

import msgspec
import pytest

from straybit.check.observation import CallTrace
from straybit.check.tracing.digests import WATCH, FlippedBytes, word_around

LONGEST = 20_000
"""Number of characters of a text that are compared or searched."""

MAX_ERRORS = 1_000
"""Maximum number of exceptions that are recorded for one call."""

_PLAIN = (str, bytes, int, float, Decimal, dict, list, tuple, set)
"""Types of data. Other objects, such as exceptions, may quote a value that was refused."""

_FLOW = (
    StopIteration,
    StopAsyncIteration,
    GeneratorExit,
    BlockingIOError,
    InterruptedError,
    asyncio.CancelledError,
)
"""Exceptions that are used for control flow, and whose number depends on timing."""

_ADDRESS = re.compile(r"0x[0-9a-f]{6,}")


class TestCode(msgspec.Struct, frozen=True):
    """How to recognise the frames of a test: by its file and the name of its function."""

    __test__ = False  # the name only looks like a class of tests

    file: str
    function: str

    @classmethod
    def of(cls, item: Any) -> TestCode:  # noqa: ANN401 - a pytest.Item of any kind
        """Return the code of a collected test. Each line of a doctest is a module of its own."""
        if hasattr(item, "dtest"):
            return cls("<doctest ", "<module>")
        return cls(
            str(item.path), getattr(item, "originalname", None) or item.name.partition("[")[0]
        )

    def has(self, code: CodeType) -> bool:
        """Return whether that code is in the test's file."""
        return code.co_filename.startswith(self.file)

    def is_function(self, code: CodeType) -> bool:
        """Return whether that is the test function, or a comprehension in it."""
        return (
            self.has(code)
            and re.sub(r"\.<locals>\.<.*", "", code.co_qualname).split(".")[-1] == self.function
        )


class Insight:
    """Records what happens while a test runs.

    It is a pytest plugin of the process that repeats tests.
    """

    def __init__(self) -> None:
        self.reported: list[BaseException] = []
        """The exceptions that pytest reported in this step,
        also those of subtests and soft assertions.
        """
        self._code = TestCode("", "")
        self._damaged: re.Pattern[str] | None = None
        self._follows = False
        self._listed = 0
        self._classes: set[type] = set()
        self._raised: dict[str, None] = {}
        self._reached = False
        self._is_held = False  # whether the test function itself has received the damaged value

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, Any, Any]:
        """Record every failure that pytest reports."""
        report = yield
        if report.failed:
            self.reported.append(
                AssertionError(report.longreprtext) if call.excinfo is None else call.excinfo.value
            )
        return report

    def begin(
        self,
        code: TestCode,
        listed: tuple[type[BaseException], ...],
        damage: FlippedBytes | None,
        *,
        believes: bool,
        follows: bool,
    ) -> None:
        """Prepare for the next call.

        With `believes`, checksum functions compute as if there were no damage.
        """
        self.reported, self._listed, self._raised, self._reached = [], 0, {}, False
        self._code, self._follows, self._is_held = code, follows, False
        self._damaged = None if damage is None else _pattern(damage)
        for one in set(listed) - self._classes:
            self._classes.add(one)
            self._count(one)
        WATCH.begin(damage, believes=believes, is_test=self._is_test)

    def _is_test(self, frame: FrameType) -> bool:
        """Return whether that is the test function,
        or one of its helpers after it has received the damaged value.
        """
        is_helper = self._code.has(frame.f_code) or "@pytest_ar" in frame.f_globals
        return self._code.is_function(frame.f_code) or (is_helper and self._is_held)

    def _count(self, one: type[BaseException]) -> None:
        """Count the instances of an exception from now on."""
        begin = one.__init__

        def __init__(error: BaseException, *args: Any, **kwargs: Any) -> None:  # noqa: N807, ANN401 - as it has it
            self._listed += 1
            begin(error, *args, **kwargs)

        with suppress(TypeError):  # an exception written in C counts only if pytest reports it
            one.__init__ = __init__  # type: ignore[method-assign,assignment]

    @contextmanager
    def following(self) -> Iterator[None]:
        """Follow all function calls of the block, if that was asked for."""
        if not self._follows:
            yield
            return
        before = sys.gettrace()
        threading.settrace(self._trace)
        sys.settrace(self._trace)
        try:
            yield
        finally:
            sys.settrace(before)
            threading.settrace(before)

    def _trace(self, frame: FrameType, event: str, value: Any) -> Any:  # noqa: ANN401 - as sys.settrace has it
        if event == "call":
            frame.f_trace_lines = False
        elif event == "exception":
            self._note(frame, *value)
        elif event == "return" and value is not None and self._damaged is not None:
            back = frame.f_back
            if (
                back
                and self._code.has(back.f_code)
                and _shows(value, self._damaged)
                and not _is_tool(frame)
            ):
                self._reached |= not self._code.has(frame.f_code)
                self._is_held |= self._code.is_function(back.f_code)
        return self._trace

    def _note(
        self,
        frame: FrameType,
        kind: type[BaseException],
        error: object,
        trace: TracebackType | None,
    ) -> None:
        """Record an exception where it is raised, if a function that the test called raises it."""
        if trace is not None and trace.tb_next is not None:
            return  # it only passes through this frame
        if issubclass(kind, _FLOW) or len(self._raised) >= MAX_ERRORS:
            return
        if self._code.has(frame.f_code) or _is_tool(frame) or _is_rewritten(frame, kind):
            return  # the test raised it, or a tool that asserts for it
        caller = frame.f_back
        while caller is not None and not self._code.has(caller.f_code) and not _is_tool(caller):
            caller = caller.f_back
        if caller is not None and not _is_tool(caller):
            self._raised[f"{kind.__name__} {frame.f_code.co_filename}:{frame.f_lineno}"] = None

    def seen(self) -> CallTrace:
        """Return what happened since `begin`."""
        leaves = [leaf for error in self.reported for leaf in _leaves(error)]
        every = [one for error in self.reported for one in _tree(error, set())]
        return CallTrace(
            noted=WATCH.noted(),
            listed=self._listed or sum(isinstance(one, tuple(self._classes)) for one in every),
            errors=tuple(map(_place, every)),
            texts=tuple(_ADDRESS.sub("0x", _text(one)) for one in every),
            is_own=all(_is_own(leaf, self._code) for leaf in leaves),
            raised=tuple(self._raised),
            reached=self._reached,
        )


def _pattern(damage: FlippedBytes) -> re.Pattern[str]:
    """Return what the damaged word looks like in the representation of any data."""
    word = word_around(damage.after, damage.at)
    text = (damage.after[damage.at : damage.at + 1] if word is None else word[0]).decode(
        errors="backslashreplace"
    )
    forms = {text}
    with suppress(ValueError):
        forms.add(str(float(text)))
    return re.compile("|".join(rf"(?<![\w.]){re.escape(form)}(?!\w)" for form in forms))


def _shows(value: object, damaged: re.Pattern[str]) -> bool:
    """Return whether that is data, or an object with data, and holds the damaged word."""
    parts = [value] if isinstance(value, _PLAIN) else list(getattr(value, "__dict__", {}).values())
    return any(
        isinstance(part, _PLAIN) and damaged.search(_text(part, repr)) is not None for part in parts
    )


def _text(value: object, write: Any = str) -> str:  # noqa: ANN401 - str or repr
    try:
        return str(write(value))[:LONGEST]
    except Exception:  # the project's own method
        return ""


# -- exceptions ------------------------------------------------------------------------------------


def _leaves(error: BaseException) -> Iterator[BaseException]:
    """Yield the exceptions of a group, as asyncio, Hypothesis and doctests raise it.

    Otherwise the error itself.
    """
    members = getattr(error, "exceptions", None) or getattr(error, "failures", None)
    if isinstance(members, list | tuple) and all(isinstance(one, BaseException) for one in members):
        for one in members:
            yield from _leaves(one)
    elif isinstance(error, doctest.UnexpectedException):
        yield error.exc_info[1]
    else:
        yield error


def _tree(error: BaseException, known: set[int]) -> Iterator[BaseException]:
    """Yield an exception with its causes, contexts and members."""
    if id(error) in known or len(known) >= MAX_ERRORS:
        return
    known.add(id(error))
    yield error
    for other in (error.__cause__, error.__context__, *_leaves(error)):
        if other is not None:
            yield from _tree(other, known)


def _place(error: BaseException) -> str:
    """Return the exception's type, and where it was raised."""
    places = [f" {frame.f_code.co_filename}:{line}" for frame, line in walk_tb(error.__traceback__)]
    return type(error).__name__ + (places[-1] if places else "")


def _is_own(error: BaseException, code: TestCode) -> bool:
    """Return whether the test itself failed:
    by an assertion in its file or a helper, or anything in its function.
    """
    if isinstance(error, doctest.DocTestFailure):
        return True
    frames = [frame for frame, _ in walk_tb(error.__traceback__) if not _is_tool(frame)]
    if not frames:  # pytest itself complains, for example about a test that should have failed
        return True
    if not code.has(frames[-1].f_code):
        return _is_rewritten(frames[-1], type(error))
    is_assertion = isinstance(error, AssertionError) or not isinstance(error, Exception)
    return is_assertion or frames[-1].f_code.co_name == code.function


def _is_rewritten(frame: FrameType, kind: type[BaseException]) -> bool:
    """Return whether that is an assertion that pytest rewrote,
    as it does in conftest.py and registered helpers.
    """
    return issubclass(kind, AssertionError) and "@pytest_ar" in frame.f_globals


def _is_tool(frame: FrameType) -> bool:
    """Return whether the frame belongs to a tool that asserts for the test,
    by the marks that hide it in tracebacks.
    """
    is_pytest = str(frame.f_globals.get("__name__", "")).startswith("_pytest.")
    return (
        is_pytest
        or "__unittest" in frame.f_globals
        or "__tracebackhide__" in frame.f_code.co_varnames
    )
