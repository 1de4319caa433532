"""The fixtures that configure a test, and those of `--straybit-check`. Users can override each.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing
from functools import cache
from typing import TYPE_CHECKING

import pytest

from straybit.apps.scan.pytest.options import SEED, setting
from straybit.pytest_plugin.reports import FLIPPED
from straybit.pytest_plugin.suite_target import locate_target, require_suite_target

if TYPE_CHECKING:
    from straybit.apps.scan.pytest.fixture import OwnLink
    from straybit.engine.capture.proxy_links import ProxyLinks
    from straybit.target import Target
    from straybit.targets.compose.target import Compose
    from straybit.targets.reference import Topology

NAMED_TARGET: pytest.StashKey[Target | Compose] = pytest.StashKey()
"""The target that `--straybit-target` names; all tests share it."""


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
    """The proxy process that all uses of the fixture `straybit_link` share.

    A new one is started after a test has added a protocol parser (a wire).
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
