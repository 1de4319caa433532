"""The steps of one run of a test: set up, call, read the state, and tear down."""

from __future__ import annotations

import signal
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from typing import Any, Literal

import pytest

from straybit.apps.scan.observation import CallTrace
from straybit.apps.scan.pytest.chosen_flip import ChosenFlip
from straybit.apps.scan.pytest.network import NETWORK
from straybit.apps.scan.tracing.digests import WATCH, NextFlip, WatchedDamage
from straybit.apps.scan.tracing.insight import CallTracer, TestCode
from straybit.engine.capture.redirect import acknowledge, direct
from straybit.engine.experiment.runner import Failure
from straybit.engine.state.facts import StoredFacts
from straybit.engine.state.sources import Source, source_of

INTERRUPT = signal.SIGURG
"""The signal that stops a test function that hangs. At any other time, it is ignored."""

MAX_MESSAGE_CHARS = 160
"""Maximum length of an exception's message in reports."""


class TestSteps:
    """Runs the tests of a session in this process, one step at a time."""

    __test__ = False  # stop pytest from collecting this class

    def __init__(self, session: pytest.Session) -> None:
        self.session = session
        self.items = {item.nodeid: item for item in session.items}
        self.item: Any = None  # a pytest.Item, of which private attributes are used as well
        self.source: Source | None = None
        self.insight = CallTracer()
        session.config.pluginmanager.register(self.insight, "straybit-insight")

    @cached_property
    def _chosen_flip(self) -> ChosenFlip:
        return ChosenFlip(self.session.config.stash[NETWORK].links.server)

    def watch(self, damage: WatchedDamage, ignores_flip: bool, traces_calls: bool) -> None:
        """Watch a damaged value until the next `watch`; see `CallTracer.begin`."""
        configured: Any = ()
        with suppress(Exception):  # a test may fail in any way, also while its fixtures are set up
            configured = self._fixture("straybit_integrity_errors") or ()
        listed = (configured,) if isinstance(configured, type) else tuple(configured)
        self.insight.begin(
            TestCode.of(self.item),
            listed,
            None if isinstance(damage, NextFlip) else damage,
            ignores_flip=ignores_flip,
            traces_calls=traces_calls,
        )
        if isinstance(damage, NextFlip):
            self._chosen_flip.begin()
            WATCH.await_damage(self._chosen_flip.damage)

    def seen(self) -> CallTrace:
        """Return the call trace since `watch`."""
        return self.insight.seen()

    def prepare(self, nodeid: str) -> Failure | bool:
        """Set up the test. Return a Failure, or on success whether its state can be read."""
        self.item = self.items[nodeid]
        if not getattr(self.item, "_request", True):
            self.item._initrequest()  # as pytest does for an item that runs again
        # Tear down what other tests had set up for their modules.
        self.session._setupstate.teardown_exact(self.item)
        self.source = None
        return self._run("setup", self.item.ihook.pytest_runtest_setup) or self._find_state()

    def _find_state(self) -> Failure | bool:
        """Set up the fixture `straybit_state`, and return whether it names a source.

        Do this before the test runs, because the fixture's dependencies may empty a database.
        """
        try:
            location = self._fixture("straybit_state")
        except Exception as error:  # anything that a fixture raises
            return Failure(
                what=f"the fixture straybit_state failed: {type(error).__name__}: {error}"
            )
        self.source = source_of(location) if location else None
        return self.source is not None

    def call(self) -> Failure | None:
        """Run the test function. Return None if it passed."""
        with self.insight.following():
            failure = self._run("call", self._interruptible)
        acknowledge()
        return failure

    def _interruptible(self, item: pytest.Item) -> None:
        previous_handler = signal.signal(
            INTERRUPT, lambda *_: pytest.fail("it hangs", pytrace=False)
        )
        try:
            item.ihook.pytest_runtest_call(item=item)
        finally:
            signal.signal(INTERRUPT, previous_handler or signal.SIG_DFL)

    def state(self) -> StoredFacts | Failure | None:
        """Return the data that the test stored, or None if it has no source of state."""
        try:
            with direct():
                return None if self.source is None else dict(self.source())
        except Exception as error:  # the user's own function, or a server's client
            return Failure(what=str(error) or type(error).__name__)

    def finish(self) -> Failure | None:
        """Tear down the test's own fixtures, so that it can be set up again."""
        failure = self._run(
            "teardown", self.item.ihook.pytest_runtest_teardown, nextitem=self.item.parent
        )
        if hasattr(self.item, "_request"):
            self.item._request = False
            self.item.funcargs = None
        self.item._report_sections.clear()
        return failure

    def close(self) -> None:
        """Tear down all other fixtures."""
        with suppress(Exception):
            self.session._setupstate.teardown_exact(None)

    def _run(
        self,
        when: Literal["setup", "call", "teardown"],
        hook: Callable[..., object],
        **arguments: object,
    ) -> Failure | None:
        """Run a step. pytest and its plugins decide whether it has passed."""
        reported_before = len(self.insight.reported)
        call = pytest.CallInfo.from_call(lambda: hook(item=self.item, **arguments), when=when)
        report = self.item.ihook.pytest_runtest_makereport(item=self.item, call=call)
        errors = self.insight.reported[reported_before:]
        if errors:
            return Failure(what=_describe(errors[0]))
        if report.skipped and not hasattr(report, "wasxfail"):
            reason = "skipped" if call.excinfo is None else _describe(call.excinfo.value)
            return Failure(what=reason)
        return None

    def _fixture(self, name: str) -> Any:  # noqa: ANN401 - any fixture
        """Return the value of one of straybit's fixtures; None if the item has no fixtures."""
        request = getattr(self.item, "_request", None)
        return request.getfixturevalue(name) if request else None


def _describe(error: BaseException) -> str:
    """Return the name of an exception, and the first line of its message."""
    first_line = str(error).partition("\n")[0]
    text = " ".join(first_line.split())
    if len(text) > MAX_MESSAGE_CHARS:
        text = text[: MAX_MESSAGE_CHARS - 3] + "..."
    return f"{type(error).__name__}: {text}" if text else type(error).__name__
