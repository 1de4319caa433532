"""The pytest plugin: options, fixtures, and a header line when in use.

`reports` explains failures, and `summary` keeps the journal and writes the report.
Every pytest run in the environment imports this package,
so it imports only pytest and the standard library until a fixture is used.
"""

from __future__ import annotations

import random
import re
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import ExitStack, closing
from functools import cache
from typing import TYPE_CHECKING, Any, cast

import pytest

from straybit.apps.scan.pytest.options import CHECK_OPTIONS, SEED, dest, is_on, setting
from straybit.pytest_plugin import (
    attempts,
    guarding,
    masking,
    reports,
    summary,
    update_from,
    with_writes,
    workers,
)
from straybit.pytest_plugin.progress import Progress
from straybit.pytest_plugin.reports import (
    CLUSTER_FIXTURE,
    CLUSTER_TEST,
    FLIPPED,
    RUN_ID,
    UNREAD,
    ClusterTest,
)
from straybit.pytest_plugin.selection import SELECTION, Selection
from straybit.pytest_plugin.side_by_side.startup import choose_workers, register_worker
from straybit.pytest_plugin.suite_target import locate_target, require_suite_target

if TYPE_CHECKING:
    from straybit.apps.scan.pytest.fixture import OwnLink
    from straybit.chaos.cluster import Cluster
    from straybit.chaos.trial.trials import Trials
    from straybit.engine.capture.proxy_links import ProxyLinks
    from straybit.target import System, Target
    from straybit.targets.compose.target import Compose
    from straybit.targets.pool import Pool
    from straybit.targets.reference import Topology

FLAGS = (
    ("check", "Repeat passing tests, flipping one bit of their network traffic each time."),
    (
        "forbid-skip",
        (
            "Fail if a test that uses straybit is skipped, "
            "for example because it needs a copy, "
            "or if a blank in the description leaves a service untested."
        ),
    ),
    ("keep-copy", "Keep the copy of the application on which a test has failed, for a look."),
)
"""Name and help of each option without a value."""

OPTIONS = (
    (
        "defences",
        "all",
        "Defences of the reference cluster: none, 2008, all, or names separated by commas.",
    ),
    ("backend", "process", "Where the reference cluster runs: process, docker or sim."),
    (
        "target",
        "",
        (
            "System under test instead of the reference cluster: "
            "a compose file, MODULE:ATTR, or a name."
        ),
    ),
    ("seed", "0", "Seed for all random choices; `random` picks one and prints it."),
    (
        "budgets",
        "",
        "Time limits for the phases of a trial, such as detected=2s,recovered=5s; 10ms sets all.",
    ),
    (
        "slow-motion",
        "auto",
        "Factor by which the reference cluster and its budgets slow down; auto follows the load.",
    ),
    (
        "max-writes",
        "100000",
        "Number of writes after which the workload of a trial stops; 0 turns it off.",
    ),
    ("storm", "", "Minimum length of every storm that draws its plans, such as 10m."),
    (
        "update-to",
        "",
        "Images for the next update, such as web=shop:2,db=postgres:18. Missing ones are pulled.",
    ),
    (
        "update-from",
        "",
        "Git revision to update from, such as the base of a pull request. No other tests run.",
    ),
    ("replay-file", "straybit-out/replay.txt", "File for the commands that repeat failed trials."),
    (
        "report",
        "",
        "Folder for the report. Default: straybit-out/pytest, or straybit-out/check for a scan.",
    ),
)
"""Name, default and help of each option. The ini option has underscores in its name."""

NAMED_TARGET: pytest.StashKey[Target | Compose] = pytest.StashKey()
"""The target that `--straybit-target` names; all tests share it."""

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


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add a group of options, each of which can also be set in the configuration file."""
    group = parser.getgroup("straybit", "straybit: flip one bit of one message")
    for name, text in FLAGS:
        group.addoption(f"--straybit-{name}", dest=dest(name), action="store_true", help=text)
        parser.addini(dest(name), text, type="bool", default=False)
    for condition, options in (("", OPTIONS), ("With --straybit-check: ", CHECK_OPTIONS)):
        for name, default, text in options:
            help_text = f"{condition}{text} [{default or '-'}]"
            group.addoption(
                f"--straybit-{name}",
                dest=dest(name),
                default=None,
                metavar="VALUE",
                help=help_text.replace("%", "%%"),  # argparse formats it
            )
            parser.addini(dest(name), text, default=default)


def _runs_tests(config: pytest.Config) -> bool:
    return not any(getattr(config.known_args_namespace, name, None) for name in _RUNS_NO_TESTS)


def _is_checked(config: pytest.Config) -> bool:
    """Return whether tests will be repeated with flipped bits."""
    return _runs_tests(config) and is_on(config, "check")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Start the proxy of `--straybit-check` before a conftest.py can connect or read an address."""
    if _is_checked(early_config):
        from straybit.apps.scan.pytest.startup import start_check  # noqa: PLC0415 - only for a check

        start_check(early_config)


@pytest.hookimpl(wrapper=True)  # before xdist reads its options
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, object, object]:
    """Let tests on copies run side by side."""
    if _runs_tests(config):
        choose_workers(config)
    return (yield)


@pytest.hookimpl(tryfirst=True, specname="pytest_configure")
def pytest_configure_selection(config: pytest.Config) -> None:
    """Register `Selection` before pytest-split registers its hooks."""
    config.pluginmanager.register(Selection(config), SELECTION)


def pytest_configure(config: pytest.Config) -> None:
    """Choose the seed once; xdist's workers get it from the controller."""
    config.pluginmanager.register(reports, "straybit-reports")
    config.pluginmanager.register(attempts, "straybit-attempts")
    config.pluginmanager.register(workers, "straybit-workers")
    config.pluginmanager.register(with_writes, "straybit-with-writes")
    config.pluginmanager.register(update_from, "straybit-update-from")
    config.pluginmanager.register(guarding, "straybit-guarding")
    config.pluginmanager.register(masking, "straybit-masking")
    config.pluginmanager.register(Progress(config), "straybit-progress")
    register_worker(config)
    from_controller = getattr(config, "workerinput", {})
    seed = from_controller.get("straybit_seed", setting(config, "seed"))
    config.stash[SEED] = _choose_seed(str(seed))
    _min_storm_s(config)  # refuses a mistake before any test
    config.stash[RUN_ID] = from_controller.get("straybit_run") or f"{time.time_ns():x}"
    if _runs_tests(config):
        config.pluginmanager.register(summary.plugin_for(config), "straybit-summary")
    if not is_on(config, "check"):
        _refuse_check_options(config)
    if _is_checked(config):
        from straybit.apps.scan.pytest.startup import plugin_for  # noqa: PLC0415 - only for a check

        config.pluginmanager.register(plugin_for(config), "straybit-check")


def _choose_seed(text: str) -> int:
    if text == "random":
        return random.SystemRandom().randrange(2**32)
    if not (text.isascii() and text.isdigit()):
        raise pytest.UsageError(f"--straybit-seed {text!r} is neither a number nor random")
    return int(text)


def _min_storm_s(config: pytest.Config) -> float:
    if not (text := setting(config, "storm")):
        return 0.0
    from straybit.inputs.units import parse_duration  # noqa: PLC0415 - only with this option

    try:
        return parse_duration(text)
    except ValueError as error:
        raise pytest.UsageError(f"--straybit-storm: {error}") from None


def _refuse_check_options(config: pytest.Config) -> None:
    """Raise UsageError if a check option is on the command line. `addopts` may contain them."""
    typed = {str(argument).partition("=")[0] for argument in config.invocation_params.args}
    for name, _, _ in CHECK_OPTIONS:
        if f"--straybit-{name}" in typed:
            raise pytest.UsageError(f"--straybit-{name} needs --straybit-check")


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:  # noqa: ANN401 - xdist ships no type for it
    """Pass the seed and the run's name to an xdist worker."""
    node.workerinput["straybit_seed"] = node.config.stash[SEED]
    node.workerinput["straybit_run"] = node.config.stash[RUN_ID]


def pytest_report_collectionfinish(config: pytest.Config, items: list[pytest.Item]) -> str | None:
    """Return the header line if a collected test uses a cluster."""
    count = sum(CLUSTER_FIXTURE in getattr(item, "fixturenames", ()) for item in items)
    if not count:
        return None
    is_reference = setting(config, "target") in ("", "reference")
    names = ("defences", "backend") if is_reference else ("target",)
    settings = [f"{name} {setting(config, name)}" for name in names]
    settings.append(f"seed {config.stash[SEED]}")
    tests = "1 test uses" if count == 1 else f"{count} tests use"
    return f"straybit: {', '.join(settings)}; {tests} a cluster"


# -- configuration, each value a fixture that can be overridden ------------------------------------


@pytest.fixture
def straybit_seed(pytestconfig: pytest.Config) -> int:
    """Seed for all random choices, as for `--straybit-seed`."""
    return pytestconfig.stash[SEED]


@pytest.fixture
def straybit_defences(pytestconfig: pytest.Config) -> str:
    """Which defences of the reference cluster are on, as for `--straybit-defences`."""
    return setting(pytestconfig, "defences")


@pytest.fixture
def straybit_backend(pytestconfig: pytest.Config) -> str:
    """Where the reference cluster runs, as for `--straybit-backend`."""
    return setting(pytestconfig, "backend")


@pytest.fixture
def straybit_budgets(pytestconfig: pytest.Config) -> dict[str, float]:
    """Time limits for the phases of a trial, in seconds: `detected`, `recovered`, `staged`."""
    from straybit.chaos.trial.budgets import budgets_with  # noqa: PLC0415 - only if the fixture is used

    items = map(str.strip, re.split("[,\n]", setting(pytestconfig, "budgets")))
    try:
        return budgets_with(item for item in items if item)
    except ValueError as error:
        pytest.fail(f"straybit_budgets: {error}", pytrace=False)


@pytest.fixture
def straybit_slow_motion(pytestconfig: pytest.Config) -> str | int:
    """Factor by which the reference cluster slows down, as for `--straybit-slow-motion`."""
    return setting(pytestconfig, "slow-motion")


@pytest.fixture
def straybit_target(
    request: pytest.FixtureRequest, pytestconfig: pytest.Config
) -> Topology | Target | Compose:
    """System under test: a compose file, your own target, or the reference cluster's `Topology`."""
    require_suite_target(pytestconfig, request.path)
    if name := setting(pytestconfig, "target"):
        from straybit.chaos.errors import TargetError  # noqa: PLC0415 - as above
        from straybit.targets.start import find_target  # noqa: PLC0415 - as above

        try:
            if NAMED_TARGET not in pytestconfig.stash:
                pytestconfig.stash[NAMED_TARGET] = find_target(locate_target(pytestconfig, name))
        except TargetError as error:
            pytest.fail(f"--straybit-target: {error}", pytrace=False)
        return pytestconfig.stash[NAMED_TARGET]
    from straybit.targets.reference import Topology  # noqa: PLC0415 - as above

    return Topology()


@pytest.fixture
def straybit_workload() -> None:
    """The traffic that carries a flip: None for the default, or an object that sends your own.

    That object has `step()` and `reread()`, which return `Answer`s.
    Despite its name, this does not configure the workload.
    """


@pytest.fixture
def straybit_clients() -> None:
    """More clients for the workload: None, or a `straybit.Client` for each node, by its name.

    It can also be a function that takes the cluster and returns that dictionary.
    """


@pytest.fixture
def straybit_steady() -> None:
    """Check that the cluster works: None for the default, or a function that takes the cluster.

    It returns one line for each thing that is wrong.
    """


# -- `--straybit-check` ----------------------------------------------------------------------------


@pytest.fixture(scope="session")
def straybit_links() -> Iterator[Callable[[], ProxyLinks]]:
    """The proxy that all links of `straybit_link` share.

    A new one is started after a test has added a wire.
    """
    from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess  # noqa: PLC0415 - only if the fixture is used
    from straybit_faults.wires.registry import added_wires  # noqa: PLC0415 - as above

    with ExitStack() as stack:

        @cache
        def start(_: tuple[str, ...]) -> ProxyLinks:
            proxy = stack.enter_context(closing(ProxyProcess()))
            return ProxyLinks(proxy.address)

        yield lambda: start(added_wires())


@pytest.fixture
def straybit_link(
    request: pytest.FixtureRequest, straybit_links: Callable[[], ProxyLinks], straybit_seed: int
) -> Callable[..., OwnLink]:
    """Put a proxy in front of your own server, to flip bits between it and a test.

    After `link = straybit_link("127.0.0.1:6379")`, pass `link.url`,
    or `link.host` and `link.port`, to the code under test.
    `with link.flip("SET order:*", field="arg2"):` flips one bit of a message
    that is sent inside the block.
    """
    from straybit.apps.scan.pytest.fixture import OwnLink  # noqa: PLC0415 - as above

    flipped = request.node.stash.setdefault(FLIPPED, [])

    def link(server: str, *, wire: str | None = None) -> OwnLink:
        __tracebackhide__ = True
        return OwnLink(straybit_links(), server, flipped, wire=wire, seed=straybit_seed)

    return link


@pytest.fixture
def straybit_integrity_errors() -> tuple[type[BaseException], ...]:
    """Exceptions that your own code raises when it notices corruption, as a tuple."""
    return ()


@pytest.fixture
def straybit_state(pytestconfig: pytest.Config) -> Callable[[], Mapping[str, str | bytes]] | None:
    """The data that a test leaves behind, as a function that returns a dictionary.

    The function is called after each repetition of a test, before fixtures are torn down.
    Values that differ between runs without a flip are ignored.

    The fixture can also return a folder, or text as for --straybit-state.
    """
    where = setting(pytestconfig, "state")
    worker = getattr(pytestconfig, "workerinput", {}).get("workerid", "")
    if not where or (worker and "{worker}" not in where):
        return None  # other workers change the same state
    from straybit.engine.state.sources import source_of  # noqa: PLC0415 - as above

    return source_of(where.replace("{worker}", worker))


# -- the cluster -----------------------------------------------------------------------------------


@pytest.fixture(scope="session")
def straybit_systems() -> Iterator[Pool]:
    """The running system of this session. It is kept while tests ask for the same one."""
    from straybit.pytest_plugin import starting  # noqa: PLC0415 - as above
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
    options |= _changed_settings(**others, **{"max-writes": str(max_writes)})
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
        changed = _changed_settings(defences=straybit_defences, backend=straybit_backend)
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
    """Start the record of a test, with what its earlier attempts have found."""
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
    """Give a system the trials of a new test, whose failures wait for `expect_outcome`."""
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
        min_storm_s=_min_storm_s(request.config),
    )
    system.trials = trials
    test.trials = trials
    return trials


def _changed_settings(**values: str) -> dict[str, str]:
    defaults = {name: default for name, default, _ in OPTIONS}
    return {name: value for name, value in values.items() if value != defaults[name]}


def _junit_properties(trials: Trials) -> Iterator[tuple[str, str]]:
    """Yield the result of each storm and trial, and the receivers that may not have read."""
    from straybit.report.storm.summary import headline_of  # noqa: PLC0415 - as above

    for storm in trials.storms:
        yield "straybit", headline_of(storm)
    for trial in trials.made:
        outcome = "not judged" if trial.record is None else trial.record.outcome
        yield "straybit", " ".join((outcome, *trial.faults))
        if trial.record is not None and trial.record.unread:
            yield UNREAD, ", ".join(trial.record.unread)
