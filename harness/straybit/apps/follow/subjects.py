"""Set up a tracer for a compose application, or for servers on this machine."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from straybit.apps.application.session import open_session
from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.options import FollowOptions
from straybit.apps.follow.recording import LATE_S
from straybit.apps.follow.tracer import ValueTracer
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import UNKNOWN_PORT
from straybit.targets.compose.network.traffic import TEST, link_ends

_WARNING = "Flipped bits may damage the data of"


@contextmanager
def open_tracer(
    options: FollowOptions, say: Callable[[str], None], *, control: bool = False
) -> Iterator[ValueTracer]:
    """Yield a tracer that has recorded the test. The application is restored afterwards.

    Raises EngineError, TraceError and TargetError.
    """
    late_s = LATE_S if options.late_s is None else options.late_s
    with open_session(options, say) as session:
        services = session.services

        def record() -> ValueTracer:
            tracer = ValueTracer(
                session.new_runner(),
                session.traffic,
                services,
                stores=session,
                control=control,
                late_s=late_s,
            )
            tracer.record()
            return tracer

        tracer = session.record(record)
        tracer.baseline = replace(tracer.baseline, links_inside_tls=session.links_inside_tls())
        if services is not None:
            tracer.bypasses = services.proxies.unproxied_links()
            _report_unused_links(services, tracer.baseline, say)
        say(f"{_WARNING} {session.name_data(_services_in(tracer.baseline))}.")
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
