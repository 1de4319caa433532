"""Keep the fixtures of a test on a copy from the original, also before `cluster` and after it.

A fixture is guarded if the test's target is known to be a copy when the fixture is set up.
Then it is also guarded when it is torn down, even if that happens after another test.
In between, a test that does not use `cluster` is left alone.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from straybit.apps.scan.pytest.options import setting
from straybit.pytest_plugin.reports import CLUSTER_FIXTURE
from straybit.pytest_plugin.suite_target import locate_target
from straybit.pytest_plugin.workers import PROJECT_VARIABLES

if TYPE_CHECKING:
    from straybit.targets.compose.containers.original_access import AccessGuard

_TARGET_FIXTURE = "straybit_target"
_OWN_PACKAGES = ("straybit.", "_pytest.")
_FILE: pytest.StashKey[Path | None] = pytest.StashKey()
"""The compose file or the description of the running test, once that is known."""
_GUARDS: pytest.StashKey[dict[object, AccessGuard | None]] = pytest.StashKey()
_GUARD_OF_TEST: pytest.StashKey[AccessGuard] = pytest.StashKey()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Remember which compose file a test uses, to keep its fixtures from the original containers.

    That is the file in pytest's settings, unless a fixture overrides it.
    """
    stash = item.config.stash
    if CLUSTER_FIXTURE in getattr(item, "fixturenames", ()):
        fixtures = getattr(item, "_fixtureinfo", None)  # pytest has no public way to ask
        definitions = fixtures.name2fixturedefs.get(_TARGET_FIXTURE, ()) if fixtures else ()
        name = locate_target(item.config, setting(item.config, "target"))
        is_named = all(map(_is_own, definitions)) and name.lower().endswith((".yaml", ".yml"))
        stash[_FILE] = Path(name).absolute() if is_named else None
    try:
        return (yield)
    finally:
        if _FILE in stash:
            del stash[_FILE]


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(
    fixturedef: pytest.FixtureDef[Any], request: pytest.FixtureRequest
) -> Generator[None, object, object]:
    """Keep a user's fixture from reaching the original application, in setup and teardown."""
    config = request.config
    file = None if _is_own(fixturedef) else config.stash.get(_FILE, None)
    if guard := file and _find_guard(config, file):
        value = yield from _guarding(fixturedef, guard)
    else:
        value = yield
    if fixturedef.argname == _TARGET_FIXTURE and _FILE in config.stash:
        named = getattr(value, "file", value)
        config.stash[_FILE] = Path(named).absolute() if isinstance(named, str | Path) else None
    return value


def _is_own(fixturedef: pytest.FixtureDef[Any]) -> bool:
    return getattr(fixturedef.func, "__module__", "").startswith(_OWN_PACKAGES)


def _guarding(
    fixturedef: pytest.FixtureDef[Any], guard: AccessGuard
) -> Generator[None, object, object]:
    """Block access to the original application during a fixture's setup and its teardown.

    Finalizers run from last to first, so the two that this adds enclose those of the fixture.
    """
    teardown = ExitStack()
    fixturedef.addfinalizer(teardown.close)
    try:
        with guard.active():
            return (yield)
    finally:
        fixturedef.addfinalizer(lambda: teardown.enter_context(guard.active()))


def _find_guard(config: pytest.Config, file: Path) -> AccessGuard | None:
    """Return the guard that blocks a test's access to the original application's containers.

    Return None unless the given compose file is tested on a copy. Guards are cached by file,
    compose project and Docker engine, since a fixture may change the last two.
    """
    from straybit.backends.containers.variables import users_environment  # noqa: PLC0415 - only for a compose file

    key = file, *map(users_environment().get, PROJECT_VARIABLES)
    guards = config.stash.setdefault(_GUARDS, {})
    if key not in guards:
        guards[key] = _make_guard(config, file)
    return guards[key]


def _make_guard(config: pytest.Config, file: Path) -> AccessGuard | None:
    from straybit.backends import BackendError  # noqa: PLC0415 - only for a compose file
    from straybit.backends.containers.engine import find_engine  # noqa: PLC0415 - as above
    from straybit.backends.containers.variables import overriding, users_values  # noqa: PLC0415 - as above
    from straybit.chaos.errors import TargetError  # noqa: PLC0415 - as above
    from straybit.targets.compose.containers.application import Application  # noqa: PLC0415 - as above
    from straybit.targets.compose.copying.guard.guard import OriginalGuard  # noqa: PLC0415 - as above
    from straybit.targets.compose.description.description import Description, description_in  # noqa: PLC0415 - as above

    cleanup = ExitStack()
    config.add_cleanup(cleanup.close)
    # `cluster` reports these errors. The variables may lead to the copy of an earlier test.
    with suppress(BackendError, TargetError), overriding(users_values()):
        application = Application(cleanup.enter_context(closing(find_engine())), [str(file)])
        if description_in(application.model, Description()).copy:
            return cleanup.enter_context(closing(OriginalGuard(application)))
    return None


def guard_test(item: pytest.Item, guard: AccessGuard) -> None:
    """Keep a test's code from reaching the original application, from now on.

    This lasts until the fixture that is being set up has been torn down.
    """
    block = ExitStack()
    item.addfinalizer(block.close)
    block.enter_context(guard.active())
    item.stash[_GUARD_OF_TEST] = guard


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add advice to a failed test's report on how a program can reach the copy's ports.

    The kernel gives no reason when it refuses a connection to the original.
    """
    report = yield
    guard = item.stash.get(_GUARD_OF_TEST, None)
    if report.failed and guard and (advice := guard.describe_ways()):
        report.sections.append(("straybit: the ports of the copy", advice))
    return report
