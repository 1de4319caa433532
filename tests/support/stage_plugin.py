"""The option `--stage`, which selects the tests that tests/stages.toml gives to a stage of CI."""

import os

import pytest
from stages import ROOT, Stages, kinds_of

STAGES = Stages.load()
NO_SKIPS = "STRAYBIT_NO_SKIPS"
"""Set by .ci/run: a test of a stage fails instead of being skipped."""


def kinds_of_item(item):
    return kinds_of({marker.name for marker in item.iter_markers()})


def pytest_addoption(parser):
    purpose = "Run only the tests of this stage of CI, or of this measurement."
    parser.addoption("--stage", choices=list(STAGES.with_tests), help=purpose)


def pytest_ignore_collect(collection_path, config):
    """Importing all tests would take longer than running many a stage."""
    name = config.getoption("stage")
    if name is None or not collection_path.is_relative_to(ROOT):
        return None
    path = collection_path.relative_to(ROOT).as_posix()
    return None if STAGES.with_tests[name].may_have_tests_in(path) else True


def pytest_collection_modifyitems(config, items):
    name = config.getoption("stage")
    if name is None:
        return
    selected, deselected = [], []
    for item in items:
        claim = STAGES.claim(item.nodeid, kinds_of_item(item))
        is_selected = claim is not None and claim[0] == name
        (selected if is_selected else deselected).append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


def _fail_if_skipped(report, config):
    is_skipped = report.skipped and not hasattr(report, "wasxfail")
    if is_skipped and config.getoption("stage") and os.environ.get(NO_SKIPS):
        _, _, reason = report.longrepr
        report.outcome = "failed"
        report.longrepr = f"CI skips no test. {reason}"
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)  # after xfail has marked its reports
def pytest_runtest_makereport(item):
    return _fail_if_skipped((yield), item.config)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    return _fail_if_skipped((yield), collector.config)
