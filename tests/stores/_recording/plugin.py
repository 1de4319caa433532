"""A pytest plugin that adds to a report what `recordings.record` needs. It changes no verdict."""

from __future__ import annotations

import functools
import shutil
from collections.abc import Callable
from weakref import WeakKeyDictionary

import msgspec
import pytest

from straybit.apps.scan.pytest.options import report_folder
from straybit.chaos.trial.trial import Trial
from straybit.journal.suite import ERROR
from straybit.pytest_plugin.reports import CLUSTER_TEST, SUMMARY, UNPROVEN
from straybit.quoting import gate
from straybit.report.suite.story import ReportedTest

from .context import FOLDER, Context, Expectation, LiveTest, TrialContext
from .printout import print_test

_EXPECTATIONS: WeakKeyDictionary[Trial, list[Expectation]] = WeakKeyDictionary()


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(_Recorder(config))
    patch = pytest.MonkeyPatch()
    config.add_cleanup(patch.undo)
    for name in dir(Trial):
        if name.startswith("expect_"):
            patch.setattr(Trial, name, _logging_calls(getattr(Trial, name)))


def _logging_calls(method: Callable[..., object]) -> Callable[..., object]:
    @functools.wraps(method)
    def expect(trial: Trial, *args: object, **kwargs: object) -> object:
        __tracebackhide__ = True
        _EXPECTATIONS.setdefault(trial, []).append(Expectation(method.__name__, args, kwargs))
        return method(trial, *args, **kwargs)

    return expect


class _Recorder:
    """Writes a `LiveTest` for each test that has run with a cluster. Tests run one at a time."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._context: Context | None = None
        self._error: BaseException | None = None
        self._status = ""

    def pytest_sessionstart(self) -> None:
        shutil.rmtree(report_folder(self._config) / FOLDER, ignore_errors=True)

    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> None:
        if call.when == "call" and CLUSTER_TEST in item.stash:
            self._context = _context_of(item)
            self._error = call.excinfo.value if call.excinfo else None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call":
            self._status = ERROR if hasattr(report, UNPROVEN) else report.outcome
        elif report.when == "teardown" and self._context is not None:
            self._write(self._context, msgspec.convert(getattr(report, SUMMARY), ReportedTest))
            self._context = None

    def _write(self, context: Context, test: ReportedTest) -> None:
        live = LiveTest(
            context=context,
            printout=print_test(test, self._status, self._error, verbosity=context.verbosity),
            project=str(self._config.invocation_params.dir),
        )
        path = report_folder(self._config) / FOLDER / f"{context.name}.json"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(msgspec.json.encode(live))


def _context_of(item: pytest.Item) -> Context:
    trials = item.stash[CLUSTER_TEST].trials
    host = trials.system.backend
    context = Context(
        test=item.nodeid,
        verbosity=item.config.getoption("verbose"),
        trials={trial.id: _context_of_trial(trial) for trial in trials.made},
        processes=host.services.processes,
        groups={name: list(nodes) for name, nodes in host.services.description.groups.items()},
        upstreams=host.s3_endpoints.upstreams,
    )
    return gate.mask_data(context)


def _context_of_trial(trial: Trial) -> TrialContext:
    expectations = tuple(_EXPECTATIONS.get(trial, ()))
    return TrialContext(expectations=expectations, suspects=tuple(trial._suspects))
