"""The writes and reads of the workload, through a visit or the visitor's commands."""

from __future__ import annotations

import math
import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.keys import BatchReader, CountedValues, KeyConnection
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S
from straybit.chaos.workload.values import count_values, find_changed_values, value_of
from straybit.targets.compose.writes.clients import (
    ApplicationClient,
    RequestError,
    VisitClient,
    Written,
)
from straybit.targets.compose.writes.edits import EditHistory
from straybit.targets.compose.writes.proof import count_readers, prove, require_no_echo

NEW_SESSION_S = 1.0
"""The age up to which a session is as good as a new one."""
TRUSTED_SESSION_S = 10.0
"""The age up to which a session that still shows other ids is as good as a new one."""
EDIT_PATIENCE_S = 2.0
"""How long a page may lack the last edit, before the next one replaces the evidence."""
POLL_INTERVAL_S = 0.1


def values_in(output: str, keys: Collection[str]) -> CountedValues:
    """Return the workload's values that appear in the output of a `read` command, by key.

    If both a corrupted and an intact form of a value appear, the corrupted one is returned.
    """
    counts = count_values(output)
    values = {key: value_of(key) for key in counts}
    return CountedValues(values | find_changed_values(output, keys), counts)


class VisitorPair(KeyConnection, BatchReader):
    """Lets the workload use an application like a store, where each write adds a unique id.

    All threads share it, since a read needs the values that its write has returned.
    """

    def __init__(self, client: ApplicationClient) -> None:
        self.client = client
        self.starts_processes = client.starts_processes
        self._written: dict[str, Written] = {}
        self._latest = self._last_shown = ""
        self._logged_in_at = -math.inf
        self._quickest_s = math.inf

    @property
    def reads_singly(self) -> bool:
        """Whether each id written to the application needs its own read, as none lists all."""
        return self.client.asks_for_one

    @override
    def add(self, key: str, value: bytes) -> None:
        self._written[key] = self.client.write(value.decode())
        self._latest = key

    @override
    def put(self, key: str, value: bytes) -> None:
        self.add(key, value)

    @override
    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        try:
            values = values_in(self._ask(self._latest), keys)
        except RequestError as error:
            if error.stop.is_unreached or not self._log_in_again(shows_others=False):
                raise
        else:
            if values.keys() >= set(keys) or not self._log_in_again(shows_others=bool(values)):
                return values
        return values_in(self._ask(self._latest), keys)

    @override
    def get(self, key: str) -> bytes | None:
        """Return the value that the workload wrote under a key, if the application still shows it.

        Otherwise return None. If the read fails, the value counts as missing only if other writes
        can be read.
        """
        answer = self._look_for(key)
        if answer is not True and self.client.has_login:
            self._log_in_again(shows_others=self._shows_other_than(key))
            answer = self._look_for(key)
        if isinstance(answer, BackendError):
            if not self._shows_other_than(key):
                raise answer
            answer = self._look_for(key)
        return value_of(key) if answer is True else None

    def require_true_reads(self) -> None:
        """Raise TargetError if the application's read could show an id that is not really stored.

        A read may echo its own query, or show data that only the writer's login session has. Call
        this after some writes have been read back.
        """
        if self.client.asks_for_one:
            id = value_of(self._latest).decode()
            require_no_echo(self.client, id, self._written[self._latest])
        if isinstance(self.client, VisitClient):
            self.client.log_in()
            if self._look_for(self._latest) is not True:
                prove(self.client)

    def _ask(self, key: str) -> str:
        return self.client.read(value_of(key).decode(), self._written.get(key, {}))

    def _look_for(self, key: str) -> bool | BackendError:
        """Read a write back from the application; return whether its id shows, or the error reply.

        Raise the error instead if the application has not answered.
        """
        began = LIVE.now()
        try:
            is_shown = value_of(key).decode() in self._ask(key)
        except BackendError as error:
            if not self.client.is_answer(error):
                raise
            return error
        if is_shown:
            self._last_shown = key
            self._quickest_s = min(self._quickest_s, LIVE.now() - began)
            self.reads_at_once = count_readers(self._quickest_s)
        return is_shown

    def _shows_other_than(self, key: str) -> bool:
        others = dict.fromkeys([self._last_shown, self._latest])
        return any(self._look_for(other) is True for other in others if other not in ("", key))

    def _log_in_again(self, *, shows_others: bool) -> bool:
        """Log in to the application again unless the session is recent; return whether it did.

        An application may limit how often one can log in.
        """
        max_age_s = TRUSTED_SESSION_S if shows_others else NEW_SESSION_S
        if not self.client.has_login or LIVE.now() - self._logged_in_at < max_age_s:
            return False
        self.client.log_in()
        self._logged_in_at = LIVE.now()
        return True


class EditingPair(VisitorPair):
    """Lets the workload write through an application that keeps only the latest value written.

    An example is a page that each write edits. `edits.py` explains when such a write counts as
    lost.
    """

    def __init__(self, client: ApplicationClient) -> None:
        super().__init__(client)
        self._history = EditHistory()
        self._turn = threading.Lock()
        self._is_behind = False
        self._has_lagged = False
        """Whether an edit has ever shown late. Then no time is long enough to call one lost."""

    @property
    @override
    def reads_singly(self) -> bool:
        return False

    @override
    def add(self, key: str, value: bytes) -> None:
        with self._taking_turns():
            shown = self._read_page()
            deadline = LIVE.now() + (OPERATION_TIMEOUT_S if self._has_lagged else EDIT_PATIENCE_S)
            while self._is_behind and LIVE.now() < deadline:
                LIVE.pause(POLL_INTERVAL_S)
                shown = self._read_page()
            if self._is_behind and self._has_lagged:
                raise RefusedError(f"{self.client.read_name} does not show the last edit")
            self._history.send(key, shown=shown)
            self._is_behind = False
            super().add(key, value)
            self._history.acknowledge(key)

    @override
    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        with self._taking_turns():
            return {key: value_of(key) for key in self._history.find_kept(self._read_page())}

    @contextmanager
    def _taking_turns(self) -> Iterator[None]:
        if not self._turn.acquire(timeout=OPERATION_TIMEOUT_S):
            raise TimeoutError("an earlier request has not ended")
        try:
            yield
        finally:
            self._turn.release()

    def _read_page(self) -> Collection[str]:
        if not self._latest:
            return ()
        shown: Collection[str] = ()
        with suppress(RequestError):  # the second attempt raises it
            shown = count_values(self._ask(self._latest))
        if self._history.is_behind(shown) or not shown:
            self._log_in_again(shows_others=bool(shown))
            shown = count_values(self._ask(self._latest))
        was_behind, self._is_behind = self._is_behind, self._history.is_behind(shown)
        self._has_lagged |= was_behind and not self._is_behind
        return shown
