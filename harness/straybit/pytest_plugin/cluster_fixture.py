"""The fixture `cluster`, and the systems that it takes from a pool.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from typing import TYPE_CHECKING, Any, cast

import pytest

from straybit.apps.scan.pytest.options import is_on, setting
from straybit.pytest_plugin import attempts, workers
from straybit.pytest_plugin.fixtures import NAMED_TARGET
from straybit.pytest_plugin.options import changed_settings, min_storm_s
from straybit.pytest_plugin.reports import CLUSTER_TEST, UNREAD, ClusterTest
from straybit.pytest_plugin.suite_target import locate_target

if TYPE_CHECKING:
    from straybit.chaos.cluster import Cluster
    from straybit.chaos.trial.trials import Trials
    from straybit.target import System, Target
    from straybit.targets.compose.target import Compose
    from straybit.targets.pool import Pool
    from straybit.targets.reference import Topology


@pytest.fixture(scope="session")
def straybit_systems() -> Iterator[Pool]:
    """The pool of running systems under test, which lets successive tests reuse the same one."""
    from straybit.pytest_plugin import starting  # noqa: PLC0415 - only if the fixture is used
    from straybit.targets.pool import Pool  # noqa: PLC0415 - as above

    with closing(Pool()) as systems:
        yield systems
        starting.late_harm_of(systems).check(unless_recent=True)


@pytest.fixture
def cluster(
    request: pytest.FixtureRequest,
    straybit_systems: Pool,
    straybit_target: Topology | Target | Compose,
    straybit_backend: str,
    straybit_defences: str,
    straybit_seed: int,
    straybit_budgets: dict[str, float],
    straybit_slow_motion: str | int,
    straybit_workload: Any,  # noqa: ANN401 - None or a user's own traffic
    straybit_steady: Any,  # noqa: ANN401 - None or a user's own probe
    straybit_clients: Any,  # noqa: ANN401 - None or a user's own clients
) -> Iterator[Cluster]:
    """The running system, in a clean state: the reference cluster, or your own `straybit_target`.

    `with cluster.trial(flip) as trial:` flips a bit in it.
    """
    from straybit.chaos.trial.budgets import format_budgets  # noqa: PLC0415 - as above
    from straybit.pytest_plugin import starting  # noqa: PLC0415 - imported only if the fixture is used
    from straybit.pytest_plugin.evidence import watch_test  # noqa: PLC0415 - as above
    from straybit.report.facts import OWN_DEFENCES  # noqa: PLC0415 - as above
    from straybit.targets.kinds import is_model  # noqa: PLC0415 - as above

    workers.refuse_shared_application(request.node, straybit_target)
    starting.advise_pytest_options(request)
    max_writes = starting.parse_max_writes(setting(request.config, "max-writes"))
    options = {
        "defences": straybit_defences,
        "backend": straybit_backend,
        "seed": str(straybit_seed),
        "budgets": ",".join(format_budgets(straybit_budgets)),
    }
    others = {name: setting(request.config, name) for name in ("storm", "update-to", "update-from")}
    options |= changed_settings(**others, **{"max-writes": str(max_writes)})
    test = _begin_attempt(request.node, options)
    tries = attempts.attempts_of(request.node)
    starting.late_harm_of(straybit_systems).check(
        unless_recent=True
    )  # before the system is renewed

    running: Cluster
    system: System
    if is_model(straybit_target):
        from straybit.pytest_plugin.model import start_model  # noqa: PLC0415 - only for the model

        running, system = start_model(request, test, straybit_systems, straybit_target)
    else:
        from straybit.targets.cluster import Overrides, cluster_of  # noqa: PLC0415 - slow, and only for other targets

        target = cast("Target | Compose", straybit_target)
        is_named = target is request.config.stash.get(NAMED_TARGET, None)
        name = locate_target(request.config, setting(request.config, "target")) if is_named else ""
        changed = changed_settings(defences=straybit_defences, backend=straybit_backend)
        if str(straybit_slow_motion) not in ("auto", "1"):
            changed["slow-motion"] = str(straybit_slow_motion)
        starting.check_model_settings(request.config, changed, is_named=is_named)
        system = starting.get_system(
            straybit_systems,
            target,
            name,
            straybit_seed,
            item=request.node,
        )
        overrides = Overrides(
            workload=straybit_workload,
            steady=straybit_steady,
            has_clients=straybit_clients is not None and max_writes > 0,
            has_company=tries.has_company,
        )
        running = cluster_of(system, overrides)
        if not is_named:
            starting.forget_faults_with_test(request, target, straybit_systems)
        has_overrides = straybit_workload is not None or straybit_steady is not None
        test.needs_pytest = has_overrides or starting.needs_pytest_path(request.config, name)
        test.about = {"backend": "", "defended": OWN_DEFENCES}
        starting.describe_host(test, system.backend)
        tries.watch = starting.watch_for_starvation(system, running)

    tries.trials = _begin_trials(test, system, request, straybit_budgets, pool=straybit_systems)
    with (
        starting.keeping_copy(system, test, is_wanted=is_on(request.config, "keep-copy")),
        starting.releasing_disks(running, test),
        watch_test(request.node, test, running) as storms,
        starting.workload(running, straybit_clients, max_writes),
    ):
        starting.skip_without_writes(request.node, running)
        yield running
    request.node.user_properties += _junit_properties(storms.other_trials())


def _begin_attempt(item: pytest.Item, options: dict[str, str]) -> ClusterTest:
    """Create the record of a test's next attempt, with the failures of its earlier attempts.

    A test is attempted again if it got no verdict, for example.
    """
    test = ClusterTest(options, earlier_attempts=list(attempts.attempts_of(item).earlier))
    if previous := item.stash.get(CLUSTER_TEST, None):
        test.earlier_summaries = previous.list_bad_attempts()
    item.stash[CLUSTER_TEST] = test
    return test


def _begin_trials(
    test: ClusterTest,
    system: System,
    request: pytest.FixtureRequest,
    budgets: dict[str, float],
    *,
    pool: Pool,
) -> Trials:
    """Create the object that runs a test's trials, and attach it to the test and to the cluster.

    A trial that finds harm does not fail at once, since the test may still accept that harm by
    calling `expect_outcome`.
    """
    from straybit.chaos.trial.trials import Trials  # noqa: PLC0415 - only for tests with a cluster
    from straybit.pytest_plugin.starting import late_harm_of  # noqa: PLC0415 - as above

    def remember_replay(replay: str) -> None:
        test.replay = replay

    late_harm = late_harm_of(pool)
    late_harm.forget(unless_on=system.backend)
    trials = Trials(
        system,
        id=request.node.nodeid,
        budgets=budgets,
        on_trial=remember_replay,
        unnamed={},
        late_harm=late_harm,
        min_storm_s=min_storm_s(request.config),
    )
    system.trials = trials
    test.trials = trials
    return trials


def _junit_properties(trials: Trials) -> Iterator[tuple[str, str]]:
    """Yield JUnit properties with the result of each of a test's storms and trials.

    Another property names the nodes that were sent a corrupted message, but may not have read it.
    """
    from straybit.report.storm.summary import headline_of  # noqa: PLC0415 - as above

    for storm in trials.storms:
        yield "straybit", headline_of(storm)
    for trial in trials.made:
        outcome = "not judged" if trial.record is None else trial.record.outcome
        yield "straybit", " ".join((outcome, *trial.faults))
        if trial.record is not None and trial.record.unread:
            yield UNREAD, ", ".join(trial.record.unread)
