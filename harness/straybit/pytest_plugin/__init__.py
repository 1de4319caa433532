"""The pytest plugin: options, fixtures, and a header line when in use.

`reports` reports what tests did.
It is imported in every pytest run of its environment,
so it imports nothing but pytest and the standard library
until a fixture is used.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from straybit.check.pytest.options import CHECK_OPTIONS, SEED, dest, setting
from straybit.pytest_plugin import reports
from straybit.pytest_plugin.reports import FIXTURE, FLIPPED, PLAYED, RUN, UNREAD, Played

if TYPE_CHECKING:
    from straybit.capture.proxy_links import ProxyLinks
    from straybit.check.pytest.fixture import OwnLink
    from straybit.target import System, Target
    from straybit.targets.compose.target import Compose
    from straybit.targets.reference import Topology
    from straybit.targets.reference.cluster import Cluster
    from straybit.targets.reference.clusters import Clusters

FLAGS = (
    ("check", "Repeat passing tests, flipping one bit of their network traffic each time."),
    (
        "forbid-skip",
        (
            "Fail if a test that uses straybit is skipped, "
            "for example because there is no container engine."
        ),
    ),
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
    ("replay-file", "straybit-out/replay.txt", "File for the commands that repeat failed trials."),
    (
        "report",
        "",
        "Folder for the report. Default: straybit-out/pytest, or straybit-out/check for a check.",
    ),
)
"""Name, default and help of each option. The ini option has underscores in its name."""

FOUND: pytest.StashKey[Target | Compose] = pytest.StashKey()
"""The target that `--straybit-target` names; all tests share it."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add a group of options, each of which can also be set in the ini file."""
    group = parser.getgroup("straybit", "straybit: flip one bit of one message")
    for name, text in FLAGS:
        group.addoption(f"--straybit-{name}", dest=dest(name), action="store_true", help=text)
    parser.addini("straybit_forbid_skip", dict(FLAGS)["forbid-skip"], type="bool", default=False)
    for when, options in (("", OPTIONS), ("With --straybit-check: ", CHECK_OPTIONS)):
        for name, default, text in options:
            help_ = f"{when}{text} [{default or '-'}]".replace("%", "%%")  # argparse formats it
            group.addoption(
                f"--straybit-{name}", dest=dest(name), default=None, metavar="VALUE", help=help_
            )
            parser.addini(dest(name), text, default=default)


def _is_checked(config: pytest.Config) -> bool:
    """Return whether tests will be repeated with flipped bits.

    With --collect-only, no test runs.
    """
    given = config.known_args_namespace
    return bool(given.straybit_check and not given.collectonly)


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Start the proxy of `--straybit-check` before a conftest.py can connect or read an address."""
    if _is_checked(early_config):
        from straybit.check.pytest.plugin import start_check  # noqa: PLC0415 - nothing of it unless the option is given

        start_check(early_config)


def pytest_configure(config: pytest.Config) -> None:
    """Choose the seed once; xdist's workers get it from the controller."""
    config.pluginmanager.register(reports, "straybit-reports")
    worker = getattr(config, "workerinput", {})
    text = str(worker.get("straybit_seed", setting(config, "seed")))
    if text != "random" and not (text.isascii() and text.isdigit()):
        raise pytest.UsageError(f"--straybit-seed {text!r} is neither a number nor random")
    given = {str(argument).partition("=")[0] for argument in config.invocation_params.args}
    for option in (f"--straybit-{name}" for name, *_ in CHECK_OPTIONS):
        if option in given and not config.known_args_namespace.straybit_check:
            raise pytest.UsageError(f"{option} needs --straybit-check")
    config.stash[RUN] = worker.get("straybit_run") or f"{time.time_ns():x}"
    config.stash[SEED] = random.SystemRandom().randrange(2**32) if text == "random" else int(text)
    if _is_checked(config):
        from straybit.check.pytest.plugin import plugin_for  # noqa: PLC0415 - nothing of it unless the option is given

        config.pluginmanager.register(plugin_for(config), "straybit-check")


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:  # noqa: ANN401 - xdist ships no type for it
    """Pass the seed and the run's name to an xdist worker."""
    node.workerinput["straybit_seed"] = node.config.stash[SEED]
    node.workerinput["straybit_run"] = node.config.stash[RUN]


def pytest_report_collectionfinish(config: pytest.Config, items: list[pytest.Item]) -> str | None:
    """Return the header line if a collected test uses a cluster."""
    users = sum(FIXTURE in getattr(item, "fixturenames", ()) for item in items)
    if not users:
        return None
    names = (
        ("target",)
        if setting(config, "target") not in ("", "reference")
        else ("defences", "backend")
    )
    how = ", ".join(
        [*(f"{name} {setting(config, name)}" for name in names), f"seed {config.stash[SEED]}"]
    )
    return f"straybit: {how}; {users} {'test uses' if users == 1 else 'tests use'} a cluster"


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
    """Time limits for the phases of a trial, in seconds, by name:
    `detected`, `recovered`, `staged`.
    """
    from straybit.trial.budgets import budgets_with  # noqa: PLC0415 - nothing of ours until a fixture is used

    try:
        return budgets_with(text for text in setting(pytestconfig, "budgets").split(",") if text)
    except ValueError as error:
        pytest.fail(f"straybit_budgets: {error}", pytrace=False)


@pytest.fixture
def straybit_target(pytestconfig: pytest.Config) -> Topology | Target | Compose:
    """System under test: a compose file, your own target,
    or the size of the reference cluster as a `Topology`.
    """
    if name := setting(pytestconfig, "target"):
        from straybit.targets.start import find_target  # noqa: PLC0415 - as above
        from straybit.trial.errors import TargetError  # noqa: PLC0415 - as above

        try:
            if FOUND not in pytestconfig.stash:
                pytestconfig.stash[FOUND] = find_target(name)
        except TargetError as error:
            pytest.fail(f"--straybit-target: {error}", pytrace=False)
        return pytestconfig.stash[FOUND]
    from straybit.targets.reference import Topology  # noqa: PLC0415 - as above

    return Topology()


@pytest.fixture
def straybit_workload() -> None:
    """Traffic during a trial: None for the default,
    or a `straybit.targets.reference.traffic.Traffic`.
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

    There is another one after a test has added a wire.
    """
    from straybit.capture.proxy_links import ProxyLinks, ProxyProcess  # noqa: PLC0415 - nothing of ours until a fixture is used
    from straybit_faults.wires.registry import added_wires  # noqa: PLC0415 - as above

    with ExitStack() as stack:

        @cache
        def start(_: tuple[str, ...]) -> ProxyLinks:
            return ProxyLinks(stack.enter_context(closing(ProxyProcess())).address)

        yield lambda: start(added_wires())


@pytest.fixture
def straybit_link(
    request: pytest.FixtureRequest, straybit_links: Callable[[], ProxyLinks], straybit_seed: int
) -> Callable[..., OwnLink]:
    """Put a proxy in front of your own server, to flip bits between it and a test.

    After `link = straybit_link("127.0.0.1:6379")`, pass `link.url`,
    or `link.host` and `link.port`, to the code
    under test. `with link.flip("SET order:*", field="arg2"):` flips one bit of a message
    that is sent inside the block.
    """
    from straybit.check.pytest.fixture import OwnLink  # noqa: PLC0415 - as above

    flipped = request.node.stash.setdefault(FLIPPED, [])

    def link(server: str, *, wire: str | None = None) -> OwnLink:
        __tracebackhide__ = True
        return OwnLink(straybit_links(), server, flipped, wire=wire, seed=straybit_seed)

    return link


@pytest.fixture
def straybit_integrity_errors() -> tuple[type[BaseException], ...]:
    """Exceptions that your own code raises when it notices corruption:
    override it to return them as a tuple.
    """
    return ()


@pytest.fixture
def straybit_state(pytestconfig: pytest.Config) -> Callable[[], Mapping[str, str | bytes]] | None:
    """The data that a test leaves behind:
    override it to return a function that returns a dictionary.

    The function is called after each repetition of a test, before fixtures are torn down.
    Values that differ between runs without a flip are ignored.

    The fixture can also return a folder, or text as for --straybit-state.
    """
    where = setting(pytestconfig, "state")
    worker = getattr(pytestconfig, "workerinput", {}).get("workerid", "")
    if not where or (worker and "{worker}" not in where):
        return None  # other workers change the same state
    from straybit.state.sources import source_of  # noqa: PLC0415 - as above

    return source_of(where.replace("{worker}", worker))


# -- the cluster -----------------------------------------------------------------------------------


@pytest.fixture(scope="session")
def straybit_systems() -> Iterator[Clusters]:
    """The running system of this session. It is kept while tests ask for the same one."""
    from straybit.targets.reference.clusters import Clusters  # noqa: PLC0415 - as above

    with closing(Clusters()) as systems:
        yield systems


@pytest.fixture
def cluster(
    request: pytest.FixtureRequest,
    straybit_systems: Clusters,
    straybit_target: Topology | Target | Compose,
    straybit_backend: str,
    straybit_defences: str,
    straybit_seed: int,
    straybit_budgets: dict[str, float],
    straybit_workload: Any,  # noqa: ANN401 - None or a user's own traffic
    straybit_steady: Any,  # noqa: ANN401 - None or a user's own probe
) -> Iterator[Cluster | System]:
    """The running system, in a clean state: the reference cluster, or your own `straybit_target`.

    `with cluster.trial(flip) as trial:` flips a bit in it.
    """
    from straybit.targets.reference import Topology  # noqa: PLC0415 - imported only if the fixture is used
    from straybit.targets.reference.settings import describe_cluster  # noqa: PLC0415 - as above
    from straybit.targets.reference.system import ClusterSystem  # noqa: PLC0415 - as above
    from straybit.trial.budgets import format_budgets  # noqa: PLC0415 - as above
    from straybit.trial.trials import Trials  # noqa: PLC0415 - as above

    played = request.node.stash[PLAYED] = Played(
        {
            "defences": straybit_defences,
            "backend": straybit_backend,
            "seed": str(straybit_seed),
            "budgets": ",".join(format_budgets(straybit_budgets)),
        }
    )
    found: Cluster | System
    system: System
    if isinstance(straybit_target, Topology):
        found = _get_cluster(
            straybit_systems, straybit_target, straybit_backend, straybit_defences, straybit_seed
        )
        system = found.system = ClusterSystem(
            found, traffic=straybit_workload, steady=straybit_steady
        )
        played.folder = found.folder
        played.about = {
            **describe_cluster(found.topology, found.defences),
            "backend": found.backend,
        }
    else:
        name = (
            setting(request.config, "target")
            if straybit_target is request.config.stash.get(FOUND, None)
            else ""
        )
        found = system = _get_system(straybit_systems, straybit_target, name, straybit_seed)
        played.folder = getattr(system.backend, "home", None)
        played.about = {"backend": getattr(system.backend, "name", "")}

    def seen(replay: str) -> None:
        played.replay = replay

    trials = Trials(system, id=request.node.nodeid, budgets=straybit_budgets, on_trial=seen)
    system.trials = played.trials = trials
    trials.unnamed = {}
    yield found
    for trial in trials.made:
        outcome = trial.record.outcome if trial.record is not None else "not judged"
        request.node.user_properties.append(
            ("straybit", f"{outcome} {' '.join(map(str, trial.flips))}")
        )
        if trial.record is not None and trial.record.unread:
            request.node.user_properties.append((UNREAD, ", ".join(trial.record.unread)))


def _get_system(
    systems: Clusters, target: Target | Compose | str | Path, name: str, seed: int
) -> System:
    """Return the running system of a target.

    If it cannot start, fail the test with a one-line message.
    """
    from straybit.backends import BackendError  # noqa: PLC0415 - as above
    from straybit.targets.compose.target import Compose  # noqa: PLC0415 - as above
    from straybit.targets.start import start_reusable  # noqa: PLC0415 - as above
    from straybit.trial.errors import TargetError  # noqa: PLC0415 - as above

    found = Compose(target) if isinstance(target, str | Path) else target
    # a target exists for as long as its system runs, so no other one can have its id
    key = found if isinstance(found, Compose) else id(found)
    try:
        return systems.get((key, seed), lambda: start_reusable(found, name=name, seed=seed)).system
    except (BackendError, TargetError) as error:
        why = f"straybit_target: {error}"
    pytest.fail(why, pytrace=False)


def _get_cluster(
    clusters: Clusters, target: Topology, backend: str, defences: str, seed: int
) -> Cluster:
    """Return a cluster.

    If it cannot start, fail the test with a plain message and without an internal traceback.
    """
    from straybit.backends import BackendError  # noqa: PLC0415 - as above
    from straybit.targets.reference.clusters import wanted_cluster  # noqa: PLC0415 - as above

    if not isinstance(seed, int) or seed < 0:
        pytest.fail(f"straybit_seed is {seed!r}; it must be 0 or a positive integer", pytrace=False)
    try:
        return clusters.cluster(wanted_cluster(backend, target, defences, seed))
    except ValueError as error:
        why = f"straybit_defences: {error}"
    except BackendError as error:
        why = f"straybit: {error}"
    pytest.fail(why, pytrace=False)
