"""Try each kind of operation by itself, before any fault.

If a store silently ignored one kind, the resulting errors would hide all other findings.
"""

from __future__ import annotations

import statistics
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass

from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import Get, StoreLayout, TrialStage
from straybit.chaos.workload.connections.connection import Kind, UnmetError
from straybit.chaos.workload.kind_probe import Duty, KindProbe
from straybit.chaos.workload.mixed.duties import EFFECT_TIMEOUT_S, POLL_INTERVAL_S, KindSender
from straybit.chaos.workload.mixed.keys import HotKey
from straybit.chaos.workload.mixed.requests import KeyRequests, LoggedKeys
from straybit.chaos.workload.recorder import describe_error

KINDS = (
    *(Kind.GET, Kind.PUT, Kind.DELETE, Kind.LIST),
    *(Kind.COPY, Kind.MULTIPART, Kind.IF_MATCH, Kind.IF_NONE_MATCH),
)
"""All kinds of operation that the mixed workload can send."""
ATTEMPTS = 3
"""How often each kind is tried. One success is enough to keep it in the workload."""
RETRY_INTERVAL_S = 1.0


class _IgnoredError(OSError):
    """Raised if a store reports success for a request, such as a delete, that had no effect."""


@dataclass(frozen=True)
class TryoutResult:
    """Which kinds of request a store supports, as found by trying each without a fault.

    `kinds` work through the node `writer`. `left_out` has the reason for each of the others.
    """

    writer: str
    kinds: tuple[Kind, ...]
    left_out: dict[str, str]
    usual_read_s: float
    has_followers: bool
    """Whether some node has not taken a plain write."""


def try_each_kind(keys: LoggedKeys, layout: StoreLayout, cut_off: Collection[str]) -> TryoutResult:
    """Try each kind of request on a store without a fault, and return which ones work.

    Raises TargetError if keys cannot be read and overwritten, or if a kind has stopped working:
    leaving that out would hide the harm of an earlier fault.
    """
    store = keys.store
    writers = _find_writers(keys, [node for node in layout.writers if node not in cut_off])
    writer = writers[0]
    reader = min(layout.readers, key=lambda node: (node in cut_off, node != writer))
    kinds = [kind for kind in KINDS if kind is Kind.GET or kind in store.nodes[writer]]
    have_worked = store.working_kinds.setdefault(layout.name, set())
    problems = {}
    with (
        keys.requests(writer, TrialStage.BASELINE) as writing,
        keys.requests(reader, TrialStage.BASELINE) as reading,
    ):
        tryout = _Tryout(keys, layout.name, writing, reading)
        for kind in kinds:
            error = tryout.error_of(kind)
            if error is not None and kind in have_worked and kind not in _ESSENTIAL:
                error = tryout.require_excuse(kind, error, cut_off=cut_off)
            problems[kind] = describe_error(error) if error else ""
            if error is None:
                have_worked.add(kind)
            elif kind in _ESSENTIAL:
                problem = f"{_ESSENTIAL[kind]} does not work: {problems[kind]}"
                raise TargetError(store.explain(store.application_path, problem))

    gets = [one for one in keys.log.operations() if isinstance(one.request, Get) and one.is_ok]
    return TryoutResult(
        writer=writer,
        kinds=tuple(kind for kind, problem in problems.items() if not problem),
        left_out={str(kind): problem for kind, problem in problems.items() if problem},
        usual_read_s=statistics.median(get.ended - get.began for get in gets),
        has_followers=len(writers) < len(layout.writers),
    )


_ESSENTIAL = {Kind.GET: "reading an absent key", Kind.PUT: "overwriting a key"}
_MAY_LAG = {Kind.LIST}
"""The kinds whose effect may lag: a stale listing breaks a promise, but is not harm."""


def _find_writers(keys: LoggedKeys, nodes: Sequence[str]) -> list[str]:
    duty = Duty(Kind.PUT, nodes, KindSender(keys, Kind.PUT, is_fresh=True), max_failures=ATTEMPTS)
    probe = KindProbe(duty, keys.clock)
    if probe.problems:
        raise TargetError(keys.store.explain(keys.store.application_path, str(probe.problems[0])))
    return probe.accepting


class _Tryout:
    def __init__(
        self, keys: LoggedKeys, name: str, writing: KeyRequests, reading: KeyRequests
    ) -> None:
        self._keys = keys
        self._name = name
        self._writing = writing
        self._reading = reading

    def error_of(self, kind: Kind) -> Exception | None:
        """Try one kind of request a few times; return None if it works, or else the last error."""
        last_error = None
        for _ in range(ATTEMPTS):
            try:
                self._try(kind, self._keys.pool.new_key())
            except Exception as error:
                last_error = error
            else:
                return None
        return last_error

    def require_excuse(
        self, kind: Kind, error: Exception, *, cut_off: Collection[str]
    ) -> Exception | None:
        """Decide whether a store may fail a kind of request, such as a delete, that once worked.

        Return None if the request works again, and the error if the failure is excusable.
        Otherwise, raise TargetError.
        A store may refuse the request while a node is down.
        At its quota, it refuses plain puts, too.
        """
        if isinstance(error, _IgnoredError):
            is_excused = kind in _MAY_LAG
        elif self._works_soon(kind):
            return None
        else:
            is_excused = bool(cut_off) or not self._works_soon(Kind.PUT)
        if is_excused:
            return error
        problem = f"{kind} no longer works: {describe_error(error)}"
        raise TargetError(f"{self._name}: {problem}")

    def _works_soon(self, kind: Kind) -> bool:
        return self._keys.clock.wait_until(
            lambda: self.error_of(kind) is None, EFFECT_TIMEOUT_S, every_s=RETRY_INTERVAL_S
        )

    def _try(self, kind: Kind, key: HotKey) -> None:
        if kind is Kind.GET:
            if value := self._reading.get(key):
                raise OSError(f"it found {value}")
            return
        first = self._write(Kind.IF_NONE_MATCH if kind is Kind.IF_NONE_MATCH else Kind.PUT, key)
        if kind is Kind.LIST:
            self._await(first, lambda: self._reading.list([key]).get(key.name))
        elif kind is Kind.IF_NONE_MATCH:
            self._require_unmet(kind, key, None)
        elif kind is Kind.IF_MATCH:
            self._write(kind, key, first)
            self._require_unmet(kind, key, first)
        else:
            self._write(kind, key)

    def _write(self, kind: Kind, key: HotKey, expected: str | None = None) -> str | None:
        value = self._writing.write(kind, key, expected=expected)
        self._await(value, lambda: self._reading.get(key))
        return value

    def _require_unmet(self, kind: Kind, key: HotKey, expected: str | None) -> None:
        with suppress(UnmetError):
            self._writing.write(kind, key, expected=expected)
            raise _IgnoredError("the store ignores it")

    def _await(self, value: str | None, read: Callable[[], str | None]) -> None:
        clock = self._keys.clock
        if not clock.wait_until(lambda: read() == value, EFFECT_TIMEOUT_S, every_s=POLL_INTERVAL_S):
            raise _IgnoredError(
                f"a read found {read() or 'nothing'} instead of {value or 'nothing'}"
            )
