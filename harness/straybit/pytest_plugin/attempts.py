"""Run a test with a cluster again if the machine left it without a verdict.

Only the last attempt is reported to pytest. `Retry` says which attempts may have another one.
Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import pytest
from _pytest import runner  # pytest has no public way to run one phase of a test

from straybit.pytest_plugin.reports import CLUSTER_FIXTURE

if TYPE_CHECKING:
    from straybit.chaos.errors import InvalidTrial
    from straybit.chaos.trial.starvation import StarvationWatch
    from straybit.chaos.trial.trials import Trials
    from straybit.pytest_plugin.speed import ModelSpeed

MAX_ATTEMPTS = 4
"""The most attempts that a test gets: enough to go from full speed to the slowest motion."""

_ATTEMPTS: pytest.StashKey[Attempts] = pytest.StashKey()


@dataclass
class Attempts:
    """Tracks the attempts of one test, which is repeated if a busy machine spoils its verdict.

    The fixture `cluster` sets `speed`, `watch` and `trials`.
    """

    earlier: list[str] = field(default_factory=list)
    """Why each earlier attempt had no verdict."""
    why_again: str = ""
    """Why the current attempt has no verdict, if another one may follow."""
    needs_seal: bool = False
    """Whether an earlier attempt has shown that the test needs a sealed copy."""
    has_company: bool = False
    """Whether other tests may run beside the current attempt."""
    runs_alone: bool = False
    """Whether the test must run alone, since other tests may have spoiled an earlier attempt."""
    speed: ModelSpeed | None = None
    watch: StarvationWatch | None = None
    trials: Trials | None = None

    def consider(self, invalid: InvalidTrial) -> None:
        """Decide whether a test that ended without a verdict gets another attempt.

        If a busy machine is to blame, also slow down straybit's built-in model of an S3 service.
        """
        from straybit.chaos.errors import Retry  # noqa: PLC0415 - only for tests with a cluster

        if invalid.retry is Retry.NEVER:
            return
        self.needs_seal |= invalid.retry is Retry.SEALED
        is_slower = self.speed is not None and self.speed.slow_down()
        is_crowded = self.has_company and invalid.retry is not Retry.SEALED
        self.runs_alone |= is_crowded
        if is_slower or is_crowded or invalid.retry in (Retry.AGAIN, Retry.SEALED):
            self.why_again = invalid.reason


def attempts_of(item: pytest.Item) -> Attempts:
    """Return the record of how often a test has been attempted, and why each retry was needed."""
    return item.stash.setdefault(_ATTEMPTS, Attempts())


@pytest.hookimpl(wrapper=True, trylast=True)  # before the deferred failures are forgotten
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Raise InvalidTrial (no verdict) if straybit's own proxy or clients caused a test's error."""
    attempts = item.stash.get(_ATTEMPTS, None)
    if attempts is None or attempts.watch is None or attempts.trials is None:
        return (yield)
    from straybit.chaos.trial.starvation import hides_failure  # noqa: PLC0415 - as above

    with attempts.watch:
        try:
            return (yield)
        except Exception as error:
            invalid = attempts.watch.explain(error)
            if invalid is None:
                raise
            if not (attempts.trials.unnamed or hides_failure(error)):
                attempts.consider(invalid)
            if invalid is error:
                raise
            raise invalid.with_traceback(error.__traceback__) from None


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Run a test that uses a cluster, and repeat it if the machine left it without a verdict."""
    if not isinstance(item, pytest.Function) or CLUSTER_FIXTURE not in item.fixturenames:
        return None
    if item.config.getoption("setupshow", False):
        return None
    item.stash[_ATTEMPTS] = Attempts()
    if _run_by_other_plugin(item, nextitem):
        return True
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    _run_attempts(item, nextitem)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def _run_by_other_plugin(item: pytest.Item, nextitem: pytest.Item | None) -> bool:
    """Let a plugin such as pytest-rerunfailures run a test; return whether one has done so.

    pytest lets only one plugin run each test, and offers no way to order straybit's hook after
    those of all other plugins. So this calls their hooks itself.
    """
    arguments = {"item": item, "nextitem": nextitem}
    hooks = item.config.hook.pytest_runtest_protocol.get_hookimpls()  # the last is called first
    functions = [hook.function for hook in hooks]
    builtin = functions.index(runner.pytest_runtest_protocol)
    for hook in reversed(hooks[builtin + 1 : functions.index(pytest_runtest_protocol)]):
        if hook.function(*(arguments[name] for name in hook.argnames)) is not None:
            return True
    return False


def _run_attempts(item: pytest.Function, nextitem: pytest.Item | None) -> None:
    attempts = attempts_of(item)
    properties = list(item.user_properties)
    is_setup_logged = False
    while True:
        attempts.why_again = ""
        item._initrequest()
        report = runner.call_and_report(item, "setup", log=False)
        if report.passed:
            if not is_setup_logged:
                item.ihook.pytest_runtest_logreport(report=report)
                is_setup_logged = True
            report = runner.call_and_report(item, "call", log=False)
        if not attempts.why_again or len(attempts.earlier) + 1 == MAX_ATTEMPTS:
            break

        # Keep the fixtures that tests share, and with them the running system.
        teardown = runner.call_and_report(item, "teardown", log=False, nextitem=item.parent)
        if teardown.failed:
            item.ihook.pytest_runtest_logreport(report=report)
            item.ihook.pytest_runtest_logreport(report=teardown)
            with suppress(Exception):  # a test has only one report of its teardown
                item.session._setupstate.teardown_exact(nextitem)
            return
        attempts.earlier.append(attempts.why_again)
        item.user_properties[:] = properties
        _announce_attempt(item, attempts)

    item.ihook.pytest_runtest_logreport(report=report)
    if item.session.shouldfail or item.session.shouldstop:
        nextitem = None
    runner.call_and_report(item, "teardown", nextitem=nextitem)
    item._initrequest()  # releases the values of its fixtures


def _announce_attempt(item: pytest.Item, attempts: Attempts) -> None:
    from straybit.targets.announce import announce  # noqa: PLC0415 - as above

    what_follows = f"Attempt {len(attempts.earlier) + 1} of {MAX_ATTEMPTS}"
    if attempts.speed is not None and attempts.speed.factor > 1:
        what_follows += f", in slow motion by {attempts.speed.factor}"
    if attempts.runs_alone:
        what_follows = "It runs once more, alone"
    reason = attempts.why_again.removesuffix(".")
    announce(f"{item.name} has no verdict: {reason}. {what_follows}.")
