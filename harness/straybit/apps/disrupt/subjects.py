"""Open a session with the application, and record its test without a fault."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager

from straybit.apps.application.session import open_session
from straybit.apps.disrupt.baseline import QUIET_S, BaselineRuns, DisruptBaseline
from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.network import DisruptNetwork
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.runs import ApplicationRuns, new_order_environment

Say = Callable[[str], None]
_WARNING = "Faults may lose or double the data of"


@contextmanager
def open_subject(
    options: DisruptOptions, say: Say
) -> Iterator[tuple[ApplicationRuns, DisruptBaseline]]:
    """Put proxies on all links, and record the test. The application is restored afterwards."""
    refusal = None
    with (
        open_session(options, say, test_environment=new_order_environment) as session,
        ExitStack() as stores,
    ):
        network = DisruptNetwork(session.traffic, session.services, control=options.control)

        def record() -> tuple[ApplicationRuns, DisruptBaseline]:
            runs = stores.enter_context(closing(ApplicationRuns(session, network)))
            return runs, BaselineRuns(runs, say, options.wait_s or QUIET_S).record(options.budget_s)

        try:
            subject = session.record(record)
            kills = "" if session.services is None else " Services may be killed."
            say(f"{_WARNING} {session.name_data()}.{kills}")
            if options.resends:
                say("A step that fails and leaves work is sent again; --no-resend turns that off.")
            yield subject
        except DisruptError as error:
            refusal = error  # detach as usual, which checks that the application still works
    if refusal is not None:
        raise refusal
