"""Collect the timeline and the log lines of a test while its cluster is still running.

Only tests with a cluster import this module.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from weakref import WeakKeyDictionary

import pytest

from straybit.apps.scan.pytest.options import report_folder
from straybit.chaos.checkers.data.catalog import check_data, record_data
from straybit.chaos.cluster import Cluster, faults_of
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.trials import Trials
from straybit.outcome import Outcome
from straybit.pytest_plugin.cluster_logs import LogReader
from straybit.pytest_plugin.progress import PROGRESS
from straybit.pytest_plugin.reports import RUN_ID, SPOOL_NAME, ClusterTest, describe_item
from straybit.pytest_plugin.storm_recorder import StormRecorder
from straybit.report.storm.spool import StormSpool
from straybit.report.suite.logs import MAX_LINES_IF_FAILED, MAX_LINES_IF_PASSED, choose_lines
from straybit.report.suite.story import list_spans, services_in, shift_to_zero
from straybit.target import Backend

_COUNTED: WeakKeyDictionary[Backend, set[int]] = WeakKeyDictionary()
"""The workload's writes that a report has already counted as intact, for each running system."""


@contextmanager
def watch_test(item: pytest.Item, test: ClusterTest, cluster: Cluster) -> Iterator[StormRecorder]:
    """Collect a test's evidence for the report: its storms, timeline, lost writes and logs.

    The `spans`, `data` and `log` of the test are set after the `with` block.
    """
    assert test.trials is not None, "the cluster has started"
    backend = test.trials.system.backend
    began = backend.clock.now()
    logs = LogReader(backend, test.folder)
    counted = _COUNTED.setdefault(backend, set())
    test.storm_recorder = test.trials.storm_watcher = StormRecorder(
        trials=test.trials,
        home=test.folder,
        spool=_spool_of(item),
        report_step=partial(item.config.stash[PROGRESS].report_step, item.name),
        describe_test=partial(describe_item, item),
        counted=counted,
    )
    yield test.storm_recorder
    trials = test.storm_recorder.other_trials()
    spans = list_spans(trials, test.storm_recorder.other_faults(faults_of(cluster)))
    has_workload = any(map(check_data, trials.histories))
    needs_lines = test.has_failed and not trials.storms  # rounds have their own
    if not (spans or needs_lines or has_workload):
        return
    limit = MAX_LINES_IF_FAILED if test.has_failed else MAX_LINES_IF_PASSED
    lines = choose_lines(logs.read(), spans, involved=services_in(trials.made), limit=limit)
    test.spans, test.log = shift_to_zero(spans, lines, default=began)
    zero = min((span.at_s for span in spans), default=began)
    histories = [history for history in trials.histories if history.ended or check_data(history)]
    test.data = tuple(
        record_data(history, zero=zero, counted=counted, outcome=_outcome_of(history, trials))
        for history in histories
    )


def _spool_of(item: pytest.Item) -> StormSpool:
    name = item.stash.setdefault(SPOOL_NAME, uuid.uuid4().hex)
    return StormSpool(report_folder(item.config), run=item.config.stash[RUN_ID], name=name)


def _outcome_of(history: TrialHistory, trials: Trials) -> Outcome | None:
    if history.ended is None:  # any record is from before a `trial.watch` that raised
        return None
    for trial in trials.made:
        if trial.record is not None and trial.history is history:
            return trial.record.outcome
    return None
