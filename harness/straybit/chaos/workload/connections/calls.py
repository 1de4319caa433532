"""Call the methods of a user's client with a time limit."""

from __future__ import annotations

import threading
from collections.abc import Callable
from queue import Empty, SimpleQueue
from typing import Any, TypeVar

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.tap import not_the_tests_own

T = TypeVar("T")
_Result = tuple[Any, BaseException | None]


class ClientCalls:
    """Calls the methods of a client that the user wrote, with an optional time limit.

    With a `timeout_s`, all calls run on one separate thread, which is replaced if a call hangs. If
    `is_patient` is true, that thread is kept instead. The next call of the same method then goes on
    waiting for the hanging one, so that no result is ever dropped.
    """

    def __init__(
        self, client: object, timeout_s: float | None, *, is_patient: bool = False
    ) -> None:
        self._client_name = type(client).__name__
        self._timeout_s = timeout_s
        self._is_patient = is_patient
        self._thread: _CallThread | None = None
        self._hanging: tuple[str, SimpleQueue[_Result]] | None = None

    def run(self, method: str, call: Callable[[], T]) -> T:
        """Call a method of the user's client, and return its result. Errors name the `method`."""
        call = not_the_tests_own()(call)
        if self._timeout_s is None:
            return call()
        name = f"{self._client_name}.{method}"
        self._thread = self._thread or _CallThread()
        hanging, self._hanging = self._hanging, None
        results = hanging[1] if hanging and hanging[0] == method else self._thread.submit(call)
        try:
            value, error = results.get(timeout=self._timeout_s)
        except Empty:
            if self._is_patient:
                self._hanging = method, results
            else:
                self.close()
            raise TimeoutError(
                f"{name} did not return within {self._timeout_s:g} s; "
                "put a timeout on what it waits for"
            ) from None
        if error is not None:
            raise _with_origin(name, error) from error
        result: T = value
        return result

    def close(self) -> None:
        """Stop the thread that calls the user's client, once its current call has returned."""
        if self._thread is not None:
            self._thread.end()
            self._thread = None


class _CallThread:
    """A daemon thread that runs calls one after the other, so that a hang cannot block exit."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        threading.Thread(target=self._serve, name="straybit-own-client", daemon=True).start()

    def submit(self, call: Callable[[], object]) -> SimpleQueue[_Result]:
        """Schedule a call on this thread, and return a queue that will get its result or error."""
        result: SimpleQueue[_Result] = SimpleQueue()

        def run() -> None:
            try:
                result.put((call(), None))
            except BaseException as error:
                result.put((None, error))

        self._calls.put(run)
        return result

    def end(self) -> None:
        """Make this worker thread exit once its pending calls have returned."""
        self._calls.put(None)

    def _serve(self) -> None:
        for run in iter(self._calls.get, None):
            run()


def _with_origin(method: str, error: BaseException) -> OSError:
    """Return an exception whose message names the method of a user's client that has failed.

    A refusal stays a RefusedError and a timeout a TimeoutError. All others become an OSError.
    """
    message = f"{method} raised {type(error).__name__}: {error}"
    if isinstance(error, RefusedError):
        return RefusedError(message)
    return TimeoutError(message) if isinstance(error, TimeoutError) else OSError(message)
