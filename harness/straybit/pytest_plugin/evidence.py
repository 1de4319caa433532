"""Collect the timeline and the log lines of a test while its cluster is still running.

Only tests with a cluster import this module.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from weakref import WeakKeyDictionary

from straybit.chaos.cluster import Cluster, faults_of
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.trials import Trials
from straybit.journal.records import ServiceLine
from straybit.outcome import Outcome
from straybit.pytest_plugin.reports import ClusterTest
from straybit.report.suite.lanes import check_data
from straybit.report.suite.logs import LogFiles, choose_lines
from straybit.report.suite.story import list_spans, services_in, shift_to_zero
from straybit.target import Backend
from straybit.targets.compose.host import ComposeHost

MAX_LINES_IF_FAILED = 30
MAX_LINES_IF_PASSED = 10

_COUNTED: WeakKeyDictionary[Backend, set[int]] = WeakKeyDictionary()
"""The writes to each running system that a test has counted as intact."""


@contextmanager
def watch_test(test: ClusterTest, cluster: Cluster) -> Iterator[None]:
    """Set the `spans`, the `data` and the `log` of a test at the end of the block."""
    assert test.trials is not None, "the cluster has started"
    backend = test.trials.system.backend
    began = backend.clock.now()
    files = None if test.folder is None else LogFiles(test.folder / "logs")
    yield
    spans = list_spans(test.trials, faults_of(cluster))
    is_mixed = any(history.hot_keys for history in test.trials.histories)
    if not (spans or test.has_failed or is_mixed):
        return
    lines: list[ServiceLine] = []
    try:
        if isinstance(backend, ComposeHost):
            lines += _container_lines(backend, began)
        elif files is not None:
            lines += files.new_lines()
    except Exception as error:  # a report must not change the result of its test
        lines.append(ServiceLine(at_s=None, service="straybit", text=f"no more logs: {error}"))
    limit = MAX_LINES_IF_FAILED if test.has_failed else MAX_LINES_IF_PASSED
    lines = choose_lines(lines, spans, involved=services_in(test.trials.made), limit=limit)
    test.spans, test.log = shift_to_zero(spans, lines, default=began)
    zero = min((span.at_s for span in spans), default=began)
    histories = [history for history in test.trials.histories if history.ended or history.stores]
    counted = _COUNTED.setdefault(backend, set())
    test.data = tuple(
        check_data(history, zero=zero, counted=counted, outcome=_outcome_of(history, test.trials))
        for history in histories
    )


def _outcome_of(history: TrialHistory, trials: Trials) -> Outcome | None:
    if history.ended is None:  # any record is from before a `trial.watch` that raised
        return None
    for trial in trials.made:
        if trial.record is not None and trial.history is history:
            return trial.record.outcome
    return None


def _container_lines(host: ComposeHost, since: float) -> Iterator[ServiceLine]:
    services = host.services
    since_unix = services.clock.unix_now() - (host.clock.now() - since)
    for name in services.names:
        for logged_at, text in services.log(name, after=since_unix):
            yield ServiceLine(at_s=services.clock.from_unix(logged_at), service=name, text=text)
