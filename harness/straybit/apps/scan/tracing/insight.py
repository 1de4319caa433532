"""Trace what a test does with a damaged value: exceptions, checksums and returned values.

pytest only reports whether a test passed, which is not enough. A framework may have caught the
exception that an integrity check raised. A test may also fail only because it knows the expected
value, which production code does not. This module therefore records every exception that pytest
reports, and traces function calls while a flip is repeated.
"""

from __future__ import annotations

import asyncio
import doctest
import queue
import re
import sys
import threading
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from decimal import Decimal
from traceback import walk_tb
from types import CodeType, FrameType, TracebackType
from typing import Any

import msgspec
import pytest

from straybit.apps.scan.observation import CallTrace
from straybit.apps.scan.tracing.digests import WATCH, FlippedBytes, word_around

MAX_TEXT_CHARS = 20_000
"""Maximum number of characters to compare or search in a string."""

MAX_ERRORS = 1_000
"""Maximum number of exceptions that are recorded for one call."""

_DATA_TYPES = (str, bytes, int, float, Decimal, dict, list, tuple, set)
"""Types that count as data. Other objects, such as exceptions, may just quote a rejected value."""

_CONTROL_FLOW = (
    StopIteration,
    StopAsyncIteration,
    GeneratorExit,
    BlockingIOError,
    InterruptedError,
    asyncio.CancelledError,
)
"""Exceptions used for control flow. How often they are raised depends on timing."""

_IDLE_WAITS = (queue.Empty, TimeoutError)
"""Exceptions that a background thread raises whenever it has waited for work in vain."""

_MEMORY_ADDRESS = re.compile(r"0x[0-9a-f]{6,}")


class TestCode(msgspec.Struct, frozen=True):
    """The file and function name that identify the frames of a test."""

    __test__ = False  # stop pytest from collecting this class

    file: str
    function: str

    @classmethod
    def of(cls, item: Any) -> TestCode:  # noqa: ANN401 - a pytest.Item of any kind
        """Identify a collected test. Each doctest example is compiled as a separate module."""
        if hasattr(item, "dtest"):
            return cls("<doctest ", "<module>")
        function = getattr(item, "originalname", None) or item.name.partition("[")[0]
        return cls(str(item.path), function)

    def has(self, code: CodeType) -> bool:
        """Return whether `code` is in the test's file."""
        return code.co_filename.startswith(self.file)

    def is_function(self, code: CodeType) -> bool:
        """Return whether `code` is the test function, or a comprehension in it."""
        if not self.has(code):
            return False
        enclosing_function = code.co_qualname.partition(".<locals>.<")[0]
        return enclosing_function.rpartition(".")[2] == self.function


class _FrameTracer:
    """Records the exceptions and return values of the functions that one test calls.

    `raised` has the type and location of each exception in a function that the test called,
    or in another thread, where a test client may run the application.
    `reached` says whether the code under test returned the damaged value to the test's file.
    `test_has_value` says whether the test function itself has received it.
    """

    def __init__(self, code: TestCode, damage: FlippedBytes | None) -> None:
        self.raised: dict[str, None] = {}  # an ordered set
        self.reached = False
        self.test_has_value = False
        self._code = code
        self._pattern = None if damage is None else _damage_pattern(damage)
        self._test_thread = threading.get_ident()

    def handle(self, frame: FrameType, event: str, value: Any) -> None:  # noqa: ANN401 - as in sys.settrace
        """Handle an event of `sys.settrace`."""
        if event == "call":
            frame.f_trace_lines = False
        elif event == "exception":
            error_type, _, traceback = value
            self._on_exception(frame, error_type, traceback)
        elif event == "return" and value is not None:
            self._on_return(frame, value)

    def _on_return(self, frame: FrameType, value: object) -> None:
        caller = frame.f_back
        if self._pattern is None or caller is None or not self._code.has(caller.f_code):
            return
        if _contains_damage(value, self._pattern) and not _is_test_framework(frame):
            self.reached |= not self._code.has(frame.f_code)
            self.test_has_value |= self._code.is_function(caller.f_code)

    def _on_exception(
        self, frame: FrameType, error_type: type[BaseException], traceback: TracebackType | None
    ) -> None:
        if traceback is not None and traceback.tb_next is not None:
            return  # the exception was raised in a deeper frame
        if issubclass(error_type, _CONTROL_FLOW) or len(self.raised) >= MAX_ERRORS:
            return
        if self._code.has(frame.f_code):
            return  # the test raised it
        if frame.f_globals.get("__name__") == "threading":
            return  # it probes the attributes of locks
        if _is_test_framework(frame) or _is_rewritten_assertion(frame, error_type):
            return  # an assertion helper raised it
        if self._is_caused_by_test(frame, error_type):
            location = f"{frame.f_code.co_filename}:{frame.f_lineno}"
            self.raised[f"{error_type.__name__} {location}"] = None

    def _is_caused_by_test(self, frame: FrameType, error_type: type[BaseException]) -> bool:
        """Return whether the test's file is among the callers, with no framework in between.

        The stack of another thread does not show for whom it works, so assume that it is the test.
        Hidden frames don't matter there: anyio hides its own, like a test framework.
        """
        is_behind_framework = False
        caller = frame.f_back
        while caller is not None:
            if _is_test_framework(caller):
                is_behind_framework = True
            elif self._code.has(caller.f_code):
                return not is_behind_framework
            caller = caller.f_back
        is_other_thread = threading.get_ident() != self._test_thread
        return is_other_thread and not issubclass(error_type, _IDLE_WAITS)


class _TraceHook:
    """The trace function of all threads. It passes events on to `tracer`, while there is one.

    Before Python 3.12, a running thread cannot be given a trace function. So each thread gets this
    one when it starts, even if that is long before a test is traced.
    """

    def __init__(self) -> None:
        self.tracer: _FrameTracer | None = None

    def trace(self, frame: FrameType, event: str, value: Any) -> Any:  # noqa: ANN401 - as in sys.settrace
        tracer = self.tracer
        if tracer is None:
            return None
        tracer.handle(frame, event, value)
        return self.trace


_HOOK = _TraceHook()


def trace_new_threads() -> None:
    """Make threads that start from now on traceable, such as those of fixtures and modules."""
    threading.settrace(_HOOK.trace)


class CallTracer:
    """A pytest plugin that traces each test in the process that repeats tests."""

    def __init__(self) -> None:
        self.reported: list[BaseException] = []
        """The exceptions that pytest reported, including those of subtests and soft assertions."""
        self._code = TestCode("", "")
        self._tracer = _FrameTracer(self._code, None)
        self._traces_calls = False
        self._listed_classes: set[type] = set()
        self._listed_count = 0

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, Any, Any]:
        """Record every failure that pytest reports."""
        report = yield
        if report.failed and call.excinfo is not None:
            self.reported.append(call.excinfo.value)
        elif report.failed:
            self.reported.append(AssertionError(report.longreprtext))
        return report

    def begin(
        self,
        code: TestCode,
        listed: tuple[type[BaseException], ...],
        damage: FlippedBytes | None,
        *,
        ignores_flip: bool,
        traces_calls: bool,
    ) -> None:
        """Prepare for the next call of a test, and count the `listed` exceptions in it.

        See `ProcessTracer.watch` for the other arguments.
        """
        self.reported = []
        self._code = code
        self._tracer = _FrameTracer(code, damage)
        self._traces_calls = traces_calls
        self._listed_count = 0
        for error_class in set(listed) - self._listed_classes:
            self._listed_classes.add(error_class)
            self._count_instances(error_class)
        WATCH.begin(damage, ignores_flip=ignores_flip, is_test=self._is_test)

    def _is_test(self, frame: FrameType) -> bool:
        """Return whether a frame counts as the test.

        A helper counts only once the test function has received the damaged value.
        """
        if self._code.is_function(frame.f_code):
            return True
        is_helper = self._code.has(frame.f_code) or _is_rewritten_module(frame)
        return is_helper and self._tracer.test_has_value

    def _count_instances(self, error_class: type[BaseException]) -> None:
        original_init = error_class.__init__

        def counting_init(error: BaseException, *args: Any, **kwargs: Any) -> None:  # noqa: ANN401 - any signature
            self._listed_count += 1
            original_init(error, *args, **kwargs)

        with suppress(TypeError):  # an exception written in C counts only if pytest reports it
            error_class.__init__ = counting_init  # type: ignore[method-assign,assignment]

    @contextmanager
    def following(self) -> Iterator[None]:
        """Trace all function calls in the block, if `begin` was called with `traces_calls`."""
        if not self._traces_calls:
            yield
            return
        previous = sys.gettrace()
        trace_new_threads()  # a plugin may have replaced the hook
        _HOOK.tracer = self._tracer
        sys.settrace(_HOOK.trace)
        try:
            yield
        finally:
            sys.settrace(previous)
            _HOOK.tracer = None

    def seen(self) -> CallTrace:
        """Return the call trace since `begin`."""
        leaves: list[BaseException] = []
        errors: list[BaseException] = []
        for reported in self.reported:
            leaves += _leaves(reported)
            errors += _with_causes(reported, set())
        listed_classes = tuple(self._listed_classes)
        listed = self._listed_count or sum(isinstance(error, listed_classes) for error in errors)
        return CallTrace(
            digests=WATCH.digests(),
            listed=listed,
            errors=tuple(map(_type_and_location, errors)),
            texts=tuple(_MEMORY_ADDRESS.sub("0x", _safe_text(error)) for error in errors),
            is_own=all(_is_raised_by_test(leaf, self._code) for leaf in leaves),
            raised=tuple(self._tracer.raised),
            reached=self._tracer.reached,
        )


def _damage_pattern(damage: FlippedBytes) -> re.Pattern[str]:
    """Return a pattern that finds the damaged word in the `repr` of any data."""
    match = word_around(damage.after, damage.at)
    word = damage.after[damage.at : damage.at + 1] if match is None else match[0]
    text = word.decode(errors="backslashreplace")
    variants = {text}
    with suppress(ValueError):
        variants.add(str(float(text)))  # 19.90 may have been parsed as 19.9
    alternatives = "|".join(map(re.escape, variants))
    return re.compile(rf"(?<![\w.])(?:{alternatives})(?!\w)")


def _contains_damage(value: object, damaged: re.Pattern[str]) -> bool:
    """Return whether a value or one of its attributes contains the damaged word."""
    if isinstance(value, _DATA_TYPES):
        return damaged.search(_safe_text(value, repr)) is not None
    attributes = list(getattr(value, "__dict__", {}).values())
    return any(
        isinstance(attribute, _DATA_TYPES) and _contains_damage(attribute, damaged)
        for attribute in attributes
    )


def _safe_text(value: object, convert: Callable[[object], str] = str) -> str:
    try:
        return convert(value)[:MAX_TEXT_CHARS]
    except Exception:  # the project's own `__str__` or `__repr__` may raise anything
        return ""


# -- exceptions ------------------------------------------------------------------------------------


def _leaves(error: BaseException) -> Iterator[BaseException]:
    """Yield the exceptions in a group, or the error itself if it is not a group.

    asyncio, Hypothesis and doctests raise groups.
    """
    members = getattr(error, "exceptions", None) or getattr(error, "failures", None)
    if isinstance(members, list | tuple) and all(
        isinstance(member, BaseException) for member in members
    ):
        for member in members:
            yield from _leaves(member)
    elif isinstance(error, doctest.UnexpectedException):
        yield error.exc_info[1]
    else:
        yield error


def _with_causes(error: BaseException, visited: set[int]) -> Iterator[BaseException]:
    """Yield an exception, then its causes, contexts and group members, recursively."""
    if id(error) in visited or len(visited) >= MAX_ERRORS:
        return
    visited.add(id(error))
    yield error
    for related in (error.__cause__, error.__context__, *_leaves(error)):
        if related is not None:
            yield from _with_causes(related, visited)


def _type_and_location(error: BaseException) -> str:
    """Return the exception's type, and where it was raised."""
    name = type(error).__name__
    stack = list(walk_tb(error.__traceback__))
    if not stack:
        return name
    frame, line = stack[-1]
    return f"{name} {frame.f_code.co_filename}:{line}"


def _is_raised_by_test(error: BaseException, code: TestCode) -> bool:
    """Return whether `error` was raised by the test rather than by the code under test.

    A failed assertion counts anywhere in the test's file or its helpers.
    Any other error counts only if it was raised in the test function.
    """
    if isinstance(error, doctest.DocTestFailure):
        return True
    frames = [frame for frame, _ in walk_tb(error.__traceback__) if not _is_test_framework(frame)]
    if not frames:  # pytest itself raised it, for example for a test that should have failed
        return True
    if not code.has(frames[-1].f_code):
        return _is_rewritten_assertion(frames[-1], type(error))
    # `pytest.fail` raises an exception that does not derive from Exception.
    is_assertion = isinstance(error, AssertionError) or not isinstance(error, Exception)
    return is_assertion or frames[-1].f_code.co_name == code.function


def _is_rewritten_assertion(frame: FrameType, error_type: type[BaseException]) -> bool:
    return issubclass(error_type, AssertionError) and _is_rewritten_module(frame)


def _is_rewritten_module(frame: FrameType) -> bool:
    """Return whether pytest rewrote the assertions in the frame's module, such as conftest.py."""
    return "@pytest_ar" in frame.f_globals


def _is_test_framework(frame: FrameType) -> bool:
    """Return whether the frame belongs to an assertion helper, such as pytest or unittest.

    These helpers are recognised by the markers that hide their frames from tracebacks.
    """
    is_pytest = str(frame.f_globals.get("__name__", "")).startswith("_pytest.")
    return (
        is_pytest
        or "__unittest" in frame.f_globals
        or "__tracebackhide__" in frame.f_code.co_varnames
    )
