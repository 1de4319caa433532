"""The pytest plugin: its hooks for the start of a run, and a header line when in use.

`options`, `fixtures` and `cluster_fixture` have what users type.
`reports` explains failures, and `summary` keeps the journal and writes the report.
Every pytest run in the environment imports this package,
so it imports only pytest and the standard library until a fixture is used.
"""

from __future__ import annotations

import time
from collections.abc import Generator
from typing import Any

import pytest

from straybit.apps.scan.pytest.options import SEED, is_on, setting
from straybit.pytest_plugin import (
    attempts,
    guarding,
    masking,
    other_suites,
    reports,
    summary,
    update_from,
    with_writes,
    workers,
)
from straybit.pytest_plugin.cluster_fixture import cluster, straybit_systems
from straybit.pytest_plugin.fix.failures import Failures
from straybit.pytest_plugin.fixtures import (
    straybit_backend,
    straybit_budgets,
    straybit_clients,
    straybit_defences,
    straybit_integrity_errors,
    straybit_link,
    straybit_links,
    straybit_seed,
    straybit_slow_motion,
    straybit_state,
    straybit_steady,
    straybit_target,
    straybit_workload,
)
from straybit.pytest_plugin.options import (
    choose_seed,
    min_storm_s,
    pytest_addoption,
    refuse_check_options,
)
from straybit.pytest_plugin.plain_imports import import_plainly
from straybit.pytest_plugin.progress import Progress
from straybit.pytest_plugin.reports import CLUSTER_FIXTURE, RUN_ID
from straybit.pytest_plugin.selection import SELECTION, Selection
from straybit.pytest_plugin.side_by_side.startup import choose_workers, register_worker

__all__ = [
    "cluster",
    "pytest_addoption",
    "straybit_backend",
    "straybit_budgets",
    "straybit_clients",
    "straybit_defences",
    "straybit_integrity_errors",
    "straybit_link",
    "straybit_links",
    "straybit_seed",
    "straybit_slow_motion",
    "straybit_state",
    "straybit_steady",
    "straybit_systems",
    "straybit_target",
    "straybit_workload",
]

_RUNS_NO_TESTS = (
    "collectonly",
    "help",
    "version",
    "markers",
    "showfixtures",
    "show_fixtures_per_test",
    "setuponly",
    "setupplan",
    "cacheshow",
)
"""Options that make pytest run no tests, so that there is nothing to check or report."""


def _runs_tests(config: pytest.Config) -> bool:
    return not any(getattr(config.known_args_namespace, name, None) for name in _RUNS_NO_TESTS)


def _is_checked(config: pytest.Config) -> bool:
    """Return whether `--straybit-check` is on, which repeats tests with flipped bits."""
    return _runs_tests(config) and is_on(config, "check")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Start the proxy of `--straybit-check` before a conftest.py can connect to any server."""
    import_plainly(early_config)
    if _is_checked(early_config):
        from straybit.apps.scan.pytest.startup import start_check  # noqa: PLC0415 - only for a check

        start_check(early_config)


@pytest.hookimpl(wrapper=True)  # before xdist reads its options
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, object, object]:
    """Turn pytest-xdist's workers on if the tests run on copies, so that they run in parallel."""
    if _runs_tests(config):
        choose_workers(config)
    return (yield)


@pytest.hookimpl(tryfirst=True, specname="pytest_configure")
def pytest_configure_selection(config: pytest.Config) -> None:
    """Register the plugin that records the selected tests, before pytest-split adds its hooks."""
    config.pluginmanager.register(Selection(config), SELECTION)


def pytest_configure(config: pytest.Config) -> None:
    """Register straybit's pytest plugins, and choose the random seed of the run.

    pytest-xdist's workers get that seed from the main process.
    """
    config.pluginmanager.register(reports, "straybit-reports")
    config.pluginmanager.register(attempts, "straybit-attempts")
    config.pluginmanager.register(workers, "straybit-workers")
    config.pluginmanager.register(with_writes, "straybit-with-writes")
    config.pluginmanager.register(update_from, "straybit-update-from")
    config.pluginmanager.register(other_suites, "straybit-other-suites")
    config.pluginmanager.register(guarding, "straybit-guarding")
    config.pluginmanager.register(masking, "straybit-masking")
    config.pluginmanager.register(Failures(config), "straybit-fix")
    config.pluginmanager.register(Progress(config), "straybit-progress")
    register_worker(config)
    from_controller = getattr(config, "workerinput", {})
    seed = from_controller.get("straybit_seed", setting(config, "seed"))
    config.stash[SEED] = choose_seed(str(seed))
    min_storm_s(config)  # refuses a mistake before any test
    config.stash[RUN_ID] = from_controller.get("straybit_run") or f"{time.time_ns():x}"
    if _runs_tests(config):
        config.pluginmanager.register(summary.plugin_for(config), "straybit-summary")
    if not is_on(config, "check"):
        refuse_check_options(config)
    if _is_checked(config):
        from straybit.apps.scan.pytest.startup import plugin_for  # noqa: PLC0415 - only for a check

        config.pluginmanager.register(plugin_for(config), "straybit-check")


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:  # noqa: ANN401 - xdist ships no type for it
    """Pass the random seed and the id of this pytest run to a pytest-xdist worker."""
    node.workerinput["straybit_seed"] = node.config.stash[SEED]
    node.workerinput["straybit_run"] = node.config.stash[RUN_ID]


def pytest_report_collectionfinish(config: pytest.Config, items: list[pytest.Item]) -> str | None:
    """Return straybit's line for pytest's header, if a collected test uses a cluster."""
    count = sum(CLUSTER_FIXTURE in getattr(item, "fixturenames", ()) for item in items)
    if not count:
        return None
    is_reference = setting(config, "target") in ("", "reference")
    names = ("defences", "backend") if is_reference else ("target",)
    settings = [f"{name} {setting(config, name)}" for name in names]
    settings.append(f"seed {config.stash[SEED]}")
    if not is_reference:
        return f"straybit: {', '.join(settings)}"
    tests = "1 test uses" if count == 1 else f"{count} tests use"
    return f"straybit: {', '.join(settings)}; {tests} a cluster"
