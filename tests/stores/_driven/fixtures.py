"""A driver on one server without a container, with the room that a run would give it."""

from contextlib import ExitStack, closing, nullcontext

import pytest

from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.chaos.workload.connections.room import Room
from straybit.stores.catalog import driver_for
from straybit.stores.node import StoreNode
from straybit.stores.own_data.watch import OwnDataWatch
from straybit.stores.survey import survey_store
from straybit.targets.compose.store_drivers.driven_room import StoreInspector


class Driven:
    """`said` has the announcements, and `refusals` what would leave a trial without a verdict."""

    def __init__(self, cleanup, address, **settings):
        self._cleanup = cleanup
        self._driver_type = driver_for(settings["kind"])
        self.node = StoreNode("a", self._driver_type.settings_type(**settings), lambda: address)
        self.node.run.nodes.append(self.node)
        self.probe = self._new_driver()
        self.said, self.refusals = [], []
        self.inspector = StoreInspector(
            "db", self._ask, memory_limits=lambda _: [], say=self.said.append
        )
        self.room = Room(self.inspector.inspect, self.refusals.append)

    def _new_driver(self):
        return self._cleanup.enter_context(closing(self._driver_type(self.node, 10)))

    def _ask(self, ask):
        try:
            ask(self.probe)
        except OSError as error:
            return {"a": error}
        return {}

    def survey(self):
        """Return what the server says about itself."""
        return survey_store("db", [self.node], lambda _: nullcontext(self.probe))

    def watch(self):
        """Read the user's data. Return a function that tells the change of each dataset by name."""
        watch = self._new_watch()
        return lambda: {one.dataset.name: one for one in watch.compare(away=(), only=None).changes}

    def begin_trial(self, *, has_restarted=True):
        """Read the user's data beside an application whose requests cannot be read.

        Return a function that tells the harm by dataset, as after a power failure.
        """

        watch = self._new_watch(find_started=lambda: ("web",))
        if has_restarted:
            earlier = self.node.incarnation()
            self.node.incarnation = lambda: earlier + 1
        crash = FaultPeriod(name="Reboot()", description="a reboot", kind="Reboot", began=0.0)

        def judge():
            check = watch.compare(away=(), only=None)
            assert not check.omissions, check.omissions
            assert {one.why_unread for one in check.changes} == {""}, check.changes
            harms = judge_own_data(check, TrialHistory(budgets={}, faults=[crash]))
            return {harm.dataset.name: harm.excuse or harm.predicate for harm in harms}

        return judge

    def _new_watch(self, **options):
        return OwnDataWatch(
            self.survey(),
            self.node.run,
            connect=lambda *_: self._new_driver(),
            item_noun=self._driver_type.item_noun,
            find_writer=lambda: "a test",
            **options,
        )

    def connect(self):
        """Return a driver as the workloads get it."""
        driver = self._new_driver()
        driver.room = self.room
        return driver


@pytest.fixture
def cleanup():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def driven(cleanup):
    """Start a server, given as a context manager that yields its address."""

    def start(server, **settings):
        address = server if isinstance(server, tuple) else cleanup.enter_context(server)
        return Driven(cleanup, address, **settings)

    return start
