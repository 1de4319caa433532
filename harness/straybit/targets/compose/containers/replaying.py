"""Replay a recorded visit from one long-lived process in the visitor, called from any thread."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from contextlib import suppress

import msgspec

from straybit.backends.containers.engine import EngineError, last_error_line
from straybit.backends.containers.exec_stream import ExecStream
from straybit.quoting import gate
from straybit_faults.visit.protocol import Action, Call, Result, Setup, VisitError

PROGRAM = ("python3", "-P", "-m", "straybit_faults.visit.agent")
CALL_TIMEOUT_S = 120.0
"""The time limit for one call to the replayer's process.

Each request has a much shorter limit, so only a process that hangs reaches this one.
"""

_RESULT = msgspec.json.Decoder(Result)


class VisitorReplayer:
    """Replays the HTTP requests of a recorded visit from a process in the visitor's container.

    It has the methods of `Replayer`, which may also raise EngineError. It is thread-safe. The
    function `start` launches that process at the first call, and again if it has exited.
    """

    def __init__(self, start: Callable[[], ExecStream], setup: Setup) -> None:
        self._start = start
        self._setup = setup
        self._numbers = itertools.count()
        self._lock = threading.Lock()
        self._stream: ExecStream | None = None
        self._waiting: dict[int, Future[Result]] = {}
        self._is_closed = False

    def log_in(self) -> None:
        """Log in to the application again, by replaying the recorded `login` requests."""
        self._call("log_in")

    def write(self, id: str) -> dict[str, str]:
        """Write a unique id to the application, by replaying a recorded visit's `write` requests.

        Return the values that are needed to read it back.
        """
        return self._call("write", id).written

    def write_logged_out(self, id: str) -> dict[str, str]:
        """Try to write an id without a login, by replaying a recorded visit's `write` requests."""
        return self._call("write_logged_out", id).written

    def read(self, id: str, written: Mapping[str, str]) -> str:
        """Look up a written id by replaying a visit's `read` requests; return the last reply."""
        return self._call("read", id, written).text

    def open_pages(self) -> list[int]:
        """Request the web pages of a recorded visit, and check that they show the expected text.

        Return the indexes of the pages on which that text is missing only because straybit's own
        writes have pushed it off a list.
        """
        return self._call("open_pages").displaced

    def close(self) -> None:
        """End the process that replays recorded requests. Calls that still wait for it fail."""
        with self._lock:
            self._is_closed = True
            if self._stream is not None:
                self._stream.close()

    def _call(self, action: Action, id: str = "", written: Mapping[str, str] = {}) -> Result:
        call = Call(next(self._numbers), action, id, dict(written))
        future: Future[Result] = Future()
        with self._lock:
            stream = self._stream or self._open()
            self._waiting[call.number] = future
            stream.write(msgspec.json.encode(call) + b"\n")
        try:
            result = future.result(CALL_TIMEOUT_S)
        except TimeoutError:
            raise EngineError(f"the visitor did not answer within {CALL_TIMEOUT_S:g} s") from None
        if result.stop is not None:
            raise VisitError(result.stop)
        if result.failure:
            raise EngineError(f"the visitor has failed: {gate.mask(result.failure)}")
        return result

    def _open(self) -> ExecStream:
        if self._is_closed:
            raise EngineError("straybit has detached")
        stream = self._stream = self._start()
        stream.write(msgspec.json.encode(self._setup) + b"\n")
        name = "straybit-visit"
        threading.Thread(target=self._receive, args=(stream,), name=name, daemon=True).start()
        return stream

    def _receive(self, stream: ExecStream) -> None:
        unfinished = bytearray()
        with suppress(msgspec.DecodeError):
            while not stream.has_ended:
                lines, newline, rest = stream.read().rpartition(b"\n")
                if newline:
                    for result in _RESULT.decode_lines(unfinished + lines):
                        self._waiting.pop(result.number).set_result(result)
                    unfinished.clear()
                unfinished += rest
        reason = last_error_line(stream.errors.decode(errors="replace")) or "no reason given"
        with self._lock:
            stream.close()
            self._stream = None
            while self._waiting:
                number, future = self._waiting.popitem()
                future.set_result(Result(number, failure=f"its program has exited: {reason}"))
