"""Set up a tracer for a compose application, or for servers on this machine."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager

from straybit.backends.containers.engine import find_engine
from straybit.capture.allowlist import HostAllowlist
from straybit.experiment.command import CommandRunner
from straybit.follow.baseline import LATE_S, Baseline
from straybit.follow.tracer import ValueTracer
from straybit.targets.compose.choice import ApplicationChoice
from straybit.targets.compose.hints import Hints
from straybit.targets.compose.links import UNKNOWN_PORT
from straybit.targets.compose.services import ComposeServices
from straybit.targets.compose.session import behind_proxies, command_as_test, read_hints
from straybit.targets.compose.subject import name_data, servers_behind_proxy
from straybit.targets.compose.traffic import TEST, ComposeTraffic, link_ends

_WARNING = "Flipped bits may damage the data of"


@contextmanager
def through_containers(
    test: Sequence[str],
    choice: ApplicationChoice,
    hints: Hints,
    say: Callable[[str], None],
    *,
    control: bool = False,
    late_s: float = LATE_S,
) -> Iterator[ValueTracer]:
    """Follow values through the containers of an application, which is restored afterwards.

    Raises EngineError, TraceError and TargetError.
    """
    with closing(find_engine()) as engine:
        application = choice.find(engine)
        hints = read_hints(application, hints, say)
        run_test = command_as_test(test)
        with behind_proxies(application, hints, run_test, say=say, show_progress=say) as session:
            traffic = ComposeTraffic(session.proxies.server)

            def record() -> ValueTracer:
                runner = CommandRunner(test, is_test=True)
                tracer = ValueTracer(
                    runner, traffic, session.services, control=control, late_s=late_s
                )
                tracer.record()
                return tracer

            tracer = session.repeat_if_excused(record)
            session.proxies.check_outside()
            tracer.bypasses = session.proxies.unproxied_links()
            _report_unused_links(session.services, tracer.baseline, say)
            # Containers that the test starts by itself are not running now.
            others = dict.fromkeys(_services_in(tracer.baseline), ())
            say(f"{_WARNING} {name_data({**others, **application.volumes()})}.")
            yield tracer


def _links_in(baseline: Baseline) -> set[tuple[str, str]]:
    """Return the caller and callee of each link that carried a message."""
    return {link_ends(message.link) for run in baseline.runs for message in run.messages}


def _services_in(baseline: Baseline) -> set[str]:
    return {service for ends in _links_in(baseline) for service in ends} - {TEST}


def _report_unused_links(
    services: ComposeServices, baseline: Baseline, say: Callable[[str], None]
) -> None:
    """Name the links that the compose file suggests, and that the test does not use."""
    expected = {
        (link.caller, link.callee)
        for link in services.application.guess_links()
        if link.caller in services.names and link.port != UNKNOWN_PORT
    }
    if unused := sorted(expected - _links_in(baseline)):
        links = ", ".join(f"{caller} -> {callee}" for caller, callee in unused)
        say(f"No traffic was seen on {links}.")


@contextmanager
def through_servers(
    test: Sequence[str],
    variables: Sequence[str],
    allowlist: HostAllowlist,
    say: Callable[[str], None],
) -> Iterator[ValueTracer]:
    """Follow values between a command and the servers whose addresses it reads from `variables`.

    Raises ValueError.
    """
    with servers_behind_proxy(variables, allowlist) as servers:
        say(f"{_WARNING} {', '.join(servers.addresses)}.")
        runner = CommandRunner(test, environment=servers.environment, is_test=True)
        tracer = ValueTracer(runner, servers.traffic)
        tracer.record()
        yield tracer
