"""Refuse `pytest -n` where several workers would need the same compose application.

Only one run can work in place at a time. The fixture `cluster` checks this before it starts
anything, since only then are the target and the environment known. xdist's controller turns
the first refusal into a usage error.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import os
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from straybit.pytest_plugin.reports import CLUSTER_FIXTURE

PROJECT_VARIABLES = ("COMPOSE_PROJECT_NAME", "DOCKER_HOST", "DOCKER_CONTEXT")
"""The variables whose values select an application. With its own, a worker shares none."""
_TARGET_FIXTURE = "straybit_target"
_REFUSAL: pytest.StashKey[str] = pytest.StashKey()
_REFUSED = "straybit_refused"
"""The attribute that carries the message from a worker's report to the controller."""


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:  # noqa: ANN401 - xdist ships no type for it
    """Tell an xdist worker how tests are distributed, and the main process's compose project."""
    node.workerinput["straybit_dist"] = node.config.getoption("dist")
    node.workerinput["straybit_project"] = _read_project()


def _read_project() -> list[str]:
    return [os.environ.get(name, "") for name in PROJECT_VARIABLES]


def refuse_shared_application(item: pytest.Item, target: object) -> None:
    """Stop a parallel pytest run if its workers would all test the user's own containers."""
    worker = getattr(item.config, "workerinput", {})
    if worker.get("workercount", 1) < 2:
        return
    from straybit.quoting import gate  # noqa: PLC0415 - only for tests with a cluster
    from straybit.targets.kinds import is_model  # noqa: PLC0415 - as above

    if is_model(target):
        return
    from straybit.targets.compose.description.copy_key import asks_for_copy  # noqa: PLC0415 - slow
    from straybit.targets.compose.target import Compose  # noqa: PLC0415 - slow

    file = target.file if isinstance(target, Compose) else target
    if not isinstance(file, str | Path) or _has_own_application(Path(file), worker):
        return
    if asks_for_copy(Path(file)) or not _may_run_elsewhere(item, worker["straybit_dist"]):
        return
    message = gate.quote(
        f"straybit: `pytest -n` cannot run tests on {file}: its workers would share one "
        "application, and break each other's trials. To test copies of it, remove `copy: false` "
        "from x-straybit. Or run with -n 0, or split the suite over CI jobs with "
        "pytest-split (--splits 3 --group 1), and merge their folders with "
        "`straybit report`. See docs/reference/copy.md."
    )
    item.stash[_REFUSAL] = item.session.shouldstop = message
    pytest.fail(message, pytrace=False)


def _has_own_application(file: Path, worker: dict[str, Any]) -> bool:
    if _read_project() != worker["straybit_project"] or worker["workerid"] in str(file):
        return True
    with suppress(OSError):  # the start of the target reports it
        return b"PYTEST_XDIST_WORKER" in file.read_bytes()
    return False


def _may_run_elsewhere(item: pytest.Item, dist: str) -> bool:
    """Return whether another xdist worker may get a test that uses the same system as this test."""
    if dist == "each":
        return True
    target, batch = _identify_target(item), _batch_of(item, dist)
    for other in item.session.items:
        uses_cluster = CLUSTER_FIXTURE in getattr(other, "fixturenames", ())
        if uses_cluster and _batch_of(other, dist) != batch and _identify_target(other) == target:
            return True
    return False


def _identify_target(item: pytest.Item) -> object:
    """Return a key that is equal for two tests if their fixtures choose the same system to test."""
    fixtures = getattr(item, "_fixtureinfo", None)  # pytest has no public way to ask
    definitions = fixtures.name2fixturedefs.get(_TARGET_FIXTURE) if fixtures else None
    if not definitions:
        return None
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    names = (_TARGET_FIXTURE, *definitions[-1].argnames)
    return definitions[-1], [repr(parameters.get(name)) for name in names]


def _batch_of(item: pytest.Item, dist: str) -> str:
    """Return the key by which xdist keeps tests on one worker, such as their file or group."""
    id_ = item.nodeid
    if dist == "loadfile":
        return id_.partition("::")[0]
    if dist == "loadscope":
        return id_.rpartition("::")[0]
    if dist == "loadgroup" and id_.rfind("@") > id_.rfind("]"):
        return id_.rpartition("@")[2]
    return id_


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Mark a test's report if straybit refused to run the test in a pytest-xdist worker.

    It refuses if several workers would use the same containers. The mark is for xdist's main
    process.
    """
    report = yield
    if _REFUSAL in item.stash:
        vars(report)[_REFUSED] = item.stash[_REFUSAL]
    return report


@pytest.hookimpl(tryfirst=True)  # before it counts as an error of the test
def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """End the run with a usage error if several xdist workers would use the same containers."""
    is_from_worker = hasattr(report, "node")
    if is_from_worker and hasattr(report, _REFUSED):
        raise pytest.UsageError(getattr(report, _REFUSED))
