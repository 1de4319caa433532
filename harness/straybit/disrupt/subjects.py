"""Set up a driver for a compose application, or for servers on this machine."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager

from straybit.backends.containers.engine import find_engine
from straybit.capture.allowlist import HostAllowlist
from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.driver import DisruptDriver, new_order_environment
from straybit.disrupt.errors import DisruptError
from straybit.disrupt.explorer import record_order
from straybit.disrupt.network import DisruptNetwork
from straybit.disrupt.options import DisruptOptions
from straybit.disrupt.stores import LocalStores
from straybit.experiment.command import CommandRunner
from straybit.targets.compose.session import behind_proxies, command_as_test, read_hints
from straybit.targets.compose.subject import name_data, servers_behind_proxy
from straybit.targets.compose.traffic import ComposeTraffic

Say = Callable[[str], None]
_WARNING = "Faults may lose or double the data of"


@contextmanager
def open_subject(options: DisruptOptions, say: Say) -> Iterator[tuple[DisruptDriver, UsualOrder]]:
    """Put proxies on all links, and record the test. The application is restored afterwards."""
    if options.through:
        allowlist = HostAllowlist(options.hints.may_damage)
        with servers_behind_proxy(options.through, allowlist) as servers:
            say(f"{_WARNING} {', '.join(servers.addresses)}.")
            network = DisruptNetwork(servers.traffic, None, control=options.control)
            runner = _runner(options, servers.environment)
            driver = DisruptDriver(runner, network, LocalStores(options.hints), None)
            yield driver, record_order(driver, options, say)
    else:
        with _in_containers(options, say) as subject:
            yield subject


@contextmanager
def _in_containers(options: DisruptOptions, say: Say) -> Iterator[tuple[DisruptDriver, UsualOrder]]:
    refusal = None
    with closing(find_engine()) as engine:
        application = options.application.find(engine)
        hints = read_hints(application, options.hints, say)
        run_test = command_as_test(options.test, environment=new_order_environment)
        with behind_proxies(application, hints, run_test, say=say, show_progress=say) as session:
            services = session.services
            traffic = ComposeTraffic(session.proxies.server)
            network = DisruptNetwork(traffic, services, control=options.control)

            def record() -> tuple[DisruptDriver, UsualOrder]:
                driver = DisruptDriver(_runner(options, {}), network, services, services)
                return driver, record_order(driver, options, say)

            try:
                subject = session.repeat_if_excused(record)
                session.proxies.check_outside()
                say(f"{_WARNING} {name_data(application.volumes())}. Services are killed, too.")
                yield subject
            except DisruptError as error:
                refusal = error  # detach as usual, which checks that the application still works
    if refusal is not None:
        raise refusal


def _runner(options: DisruptOptions, environment: Mapping[str, str]) -> CommandRunner:
    return CommandRunner(options.test, environment=environment, is_test=True)
