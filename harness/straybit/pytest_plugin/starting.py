"""Get the system for the fixture `cluster`, or fail the test with one plain sentence.

Only tests with a cluster import this module.
"""

from __future__ import annotations

import os
import site
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from importlib.machinery import PathFinder
from pathlib import Path
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

import pytest
from msgspec.structs import asdict, replace

from straybit.apps.scan.pytest.options import setting
from straybit.backends import BackendError
from straybit.chaos.cluster import (
    Clients,
    Cluster,
    keep_data,
    release_disks,
    with_workload,
    writes_through_application,
)
from straybit.chaos.errors import InvalidTrial, Retry, TargetError
from straybit.chaos.faults.disaster import Disaster
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.trial.starvation import StarvationWatch
from straybit.inputs.advice import for_pytest
from straybit.pytest_plugin.attempts import attempts_of
from straybit.pytest_plugin.fault_names import uses_fault
from straybit.pytest_plugin.fix import failures
from straybit.pytest_plugin.guarding import guard_test
from straybit.pytest_plugin.reports import ClusterTest
from straybit.pytest_plugin.with_writes import MARKER
from straybit.target import Backend, System, Target
from straybit.targets.announce import announce
from straybit.targets.pool import Pool

if TYPE_CHECKING:
    from straybit.targets.compose.containers.next_up import PatchedFiles
    from straybit.targets.compose.system.system import ComposeSystem
    from straybit.targets.compose.target import Compose

PATCH: pytest.StashKey[PatchedFiles] = pytest.StashKey()
"""The fix that a second run tries."""
_ANNOUNCED: pytest.StashKey[set[str]] = pytest.StashKey()
_MISTAKES: WeakKeyDictionary[Pool, dict[str, str]] = WeakKeyDictionary()
"""The error message for each named target whose description has made its start fail."""


def advise_pytest_options(request: pytest.FixtureRequest) -> None:
    """Make straybit's error messages name pytest options, and not options of its own command line.

    This lasts until the end of the current test.
    """
    scope = ExitStack()
    scope.enter_context(for_pytest())
    request.addfinalizer(scope.close)


def check_model_settings(
    config: pytest.Config, changed: Mapping[str, str], *, is_named: bool
) -> None:
    """Tell the user about options that only affect the built-in model of S3, not their system.

    That is no error: a fixture may build the user's system from the `changed` options, or other
    tests may use the model. Only `--straybit-defences` fails the test, if the system `is_named` in
    pytest's settings.
    """
    announced = config.stash.setdefault(_ANNOUNCED, set())
    for name, value in changed.items():
        sentence = f"--straybit-{name}={value} changes only the model of S3, not your own target."
        if sentence in announced:
            continue
        if is_named and name == "defences":  # a pass would claim that they are not needed
            pytest.fail(f"{sentence} Turn its checks off in its own settings.", pytrace=False)
        announced.add(sentence)
        announce(sentence)


def needs_pytest_path(config: pytest.Config, name: str) -> bool:
    """Return whether a target `MODULE:ATTR` may be importable only through pytest's `sys.path`."""
    package = name.partition(":")[0].partition(".")[0]
    if ":" not in name or package not in sys.modules:
        return False
    usual_path = [
        str(config.invocation_params.dir),
        *os.environ.get("PYTHONPATH", "").split(os.pathsep),
        *site.getsitepackages(),
    ]
    return package != "straybit" and PathFinder.find_spec(package, usual_path) is None


def get_system(
    systems: Pool,
    target: Target | Compose | str | Path,
    name: str,
    seed: int,
    *,
    item: pytest.Item,
) -> System:
    """Start or reuse the running system of a target, and return it for a test.

    On a copy, also keep the test from reaching the original.
    If the system cannot start, fail the test with a one-line message.
    If its description is to blame, later tests fail in the same way without another attempt.
    """
    from straybit.pytest_plugin.side_by_side.worker import WORKER  # noqa: PLC0415 - as below
    from straybit.targets.compose.copying.starters import CopyStarters  # noqa: PLC0415 - as below
    from straybit.targets.compose.system.system import ComposeSystem  # noqa: PLC0415 - as below
    from straybit.targets.compose.target import Compose, PatchedCompose  # noqa: PLC0415 - slow, and the reference cluster does not need it
    from straybit.targets.start import ReusableSystem, start_reusable  # noqa: PLC0415 - as above

    resolved = Compose(target) if isinstance(target, str | Path) else target
    if isinstance(resolved, Compose):
        resolved = replace(
            resolved,
            update_to=setting(item.config, "update-to") or resolved.update_to,
            update_from=setting(item.config, "update-from") or resolved.update_from,
        )
        if patch := item.config.stash.get(PATCH, None):
            resolved = PatchedCompose(**asdict(resolved), patch=patch)
    # A target exists for as long as its system runs, so its id cannot be reused in the meantime.
    key = resolved if isinstance(resolved, Compose) else id(resolved)
    mistakes = _MISTAKES.setdefault(systems, {})
    if name in mistakes:
        pytest.fail(mistakes[name], pytrace=False)
    attempts = attempts_of(item)
    needs_seal = attempts.needs_seal or uses_fault(item, Disaster)
    worker = item.config.stash.get(WORKER, None)
    copies = systems.shared(CopyStarters, worker)
    if worker and attempts.runs_alone:
        systems.stop_systems()  # an idle copy would still be a load for the others that wait
        worker.await_others()
    attempts.has_company = bool(worker and worker.has_company and not attempts.runs_alone)
    start = partial(
        start_reusable,
        resolved,
        name=name,
        seed=seed,
        skips_blanks=True,
        copies=copies,
        needs_seal=needs_seal,
    )
    fits = partial(ReusableSystem.fits, needs_seal=needs_seal)
    try:
        reusable: ReusableSystem = systems.get((key, seed), start, fits=fits)
    except (BackendError, TargetError) as error:
        reason = f"straybit_target: {error}"
        if worker and attempts.has_company and worker.find_seed():  # another copy has started
            attempts.consider(InvalidTrial(f"its copy did not start: {error}", retry=Retry.SLOWER))
        # A fixture's target may differ in each test, and other tests need no seal.
        elif name and isinstance(error, TargetError) and not needs_seal:
            mistakes[name] = reason
    else:
        if isinstance(reusable.system, ComposeSystem) and reusable.system.guard:
            guard_test(item, reusable.system.guard)
            _note_fixable(item, reusable.system)
        return reusable.system
    pytest.fail(reason, pytrace=False)


def _note_fixable(item: pytest.Item, system: ComposeSystem) -> None:
    """Remember a test's running copy, so that a compose fix can be suggested if the test fails.

    A fix changes the user's current compose files. So nothing is remembered if the run tests other
    images or another revision.
    """
    copy = system.backend.services.copy
    is_as_written = copy and not (copy.update.images or copy.update.revision)
    if is_as_written and not system.is_only_for_disaster and failures.may_try_fix(item.config):
        item.stash[failures.SYSTEM] = system


_LATE_HARM: WeakKeyDictionary[Pool, LateHarmWatch] = WeakKeyDictionary()


def late_harm_of(systems: Pool) -> LateHarmWatch:
    """Return the shared watcher that notices if a system breaks again after it recovered.

    All tests that use this pool of running systems share it.
    It ends with the pool, as those systems do.
    """
    return _LATE_HARM.setdefault(systems, LateHarmWatch())


def forget_faults_with_test(
    request: pytest.FixtureRequest, target: Target | Compose, systems: Pool
) -> None:
    """Arrange that straybit stops probing a custom system for delayed harm when its test ends.

    Such a system may come from a fixture, and must not be probed once the test's other fixtures are
    torn down. A compose application is still probed.
    """
    from straybit.targets.compose.target import Compose  # noqa: PLC0415 - as in `get_system`

    if not isinstance(target, Compose):
        request.addfinalizer(late_harm_of(systems).forget)


def describe_host(test: ClusterTest, host: Backend) -> None:
    """Record for a test's report where its system runs, and which services are not tested."""
    from straybit.backends.processes.host import ProcessHost  # noqa: PLC0415 - as in `get_system`
    from straybit.backends.target_host import TargetHost  # noqa: PLC0415 - as above

    if isinstance(host, TargetHost):
        test.about["backend"] = host.name
        test.about["application"] = host.application_name
        test.untested = host.untested
        test.find_gaps = host.describe_gaps
        test.host = host
    if isinstance(host, ProcessHost):
        test.folder = host.home


@contextmanager
def keeping_copy(system: System, test: ClusterTest, *, is_wanted: bool) -> Iterator[None]:
    """Keep a test's copy after the run if the test fails, as `--straybit-keep-copy` asks.

    Also tell the user how to look at that copy.
    """
    yield
    if not (is_wanted and test.has_failed):
        return
    from straybit.targets.compose.system.system import ComposeSystem  # noqa: PLC0415 - as in `get_system`

    if isinstance(system, ComposeSystem) and (copy := system.backend.services.copy):
        copy.is_kept = True
        announce(
            f"Keeping the copy. Look at it with `docker compose -p {copy.project} ps`, "
            "and remove it with `straybit sweep`."
        )


def watch_for_starvation(system: System, cluster: Cluster) -> StarvationWatch:
    """Return an object that tells whether a busy machine is to blame for a test's error."""
    return StarvationWatch(system.backend, lambda: cluster.last_reply)


def parse_max_writes(text: str) -> int:
    """Parse the value of `--straybit-max-writes`, and fail the test if it is invalid."""
    if not text.strip().isdecimal():
        pytest.fail(
            f"--straybit-max-writes {text!r} must be 0 or a positive integer", pytrace=False
        )
    return int(text)


@contextmanager
def workload(cluster: Cluster, clients: Clients | None, max_writes: int) -> Iterator[None]:
    """Run the workload around each fault of a test. Fail the test if its clients do not work."""
    with ExitStack() as stack:
        try:
            stack.enter_context(with_workload(cluster, clients, max_writes=max_writes))
        except TargetError as error:
            raise pytest.fail.Exception(str(error), pytrace=False) from None
        yield


def skip_without_writes(item: pytest.Item, cluster: Cluster) -> None:
    """Skip a test marked `with_writes` if no write goes through the application."""
    if item.get_closest_marker(MARKER) and not writes_through_application(cluster):
        pytest.skip("no write goes through the application; give the visitor `write` and `read`")


@contextmanager
def releasing_disks(cluster: Cluster, test: ClusterTest) -> Iterator[None]:
    """Clean up a test's disk faults at the end of a `with` block.

    If the test has failed, straybit's test data is left in the stores instead of being deleted.
    """
    try:
        yield
    finally:
        if test.has_failed:
            keep_data(cluster)
        release_disks(cluster)
