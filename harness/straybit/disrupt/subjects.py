"""Set up a driver for a compose application, or for servers on this machine."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from straybit.application.session import open_session
from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.driver import DisruptDriver, new_order_environment
from straybit.disrupt.errors import DisruptError
from straybit.disrupt.explorer import record_order
from straybit.disrupt.network import DisruptNetwork
from straybit.disrupt.options import DisruptOptions

Say = Callable[[str], None]
_WARNING = "Faults may lose or double the data of"


@contextmanager
def open_subject(options: DisruptOptions, say: Say) -> Iterator[tuple[DisruptDriver, UsualOrder]]:
    """Put proxies on all links, and record the test. The application is restored afterwards."""
    refusal = None
    with open_session(options, say, test_environment=new_order_environment) as session:
        network = DisruptNetwork(session.traffic, session.services, control=options.control)

        def record() -> tuple[DisruptDriver, UsualOrder]:
            driver = DisruptDriver(session.new_runner(), network, session, session.services)
            return driver, record_order(driver, options, say)

        try:
            subject = session.record(record)
            kills = "" if session.services is None else " Services are killed, too."
            say(f"{_WARNING} {session.name_data()}.{kills}")
            yield subject
        except DisruptError as error:
            refusal = error  # detach as usual, which checks that the application still works
    if refusal is not None:
        raise refusal
