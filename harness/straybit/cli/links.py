"""`straybit links`: list which service of an application calls which."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import closing

import click
from msgspec.structs import replace

from straybit.backends.containers.engine import find_engine
from straybit.cli._applications import application_options, may_restart_option, say
from straybit.cli._errors import one_line
from straybit.engine.experiment.command import require_program
from straybit.engine.experiment.progress import RunProgress
from straybit.engine.experiment.rerun import BASELINE_LIMIT_S
from straybit.quoting import gate
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.choice import ApplicationChoice
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.copying.earlier_data import find_earlier_data
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.links import ComposeLink
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.network.traffic import ComposeTraffic, link_ends
from straybit.targets.compose.network.udp_links import (
    DatagramLink,
    describe_samples,
    watch_datagrams,
)
from straybit.targets.compose.session import (
    ProxiedApplication,
    Say,
    behind_proxies,
    command_as_test,
    read_description,
)
from straybit_faults.client import ProxyError


@click.command("links", short_help="list which service of an application calls which")
@application_options
@may_restart_option
@click.option("--watch", is_flag=True, help="List the connections that are open now.")
@click.argument("test", nargs=-1, metavar="[-- COMMAND...]")
def command(
    files: tuple[str, ...],
    containers: tuple[str, ...],
    labels: tuple[str, ...],
    may_restart: tuple[str, ...],
    watch: bool,
    test: tuple[str, ...],
) -> None:
    """List the links that COMMAND uses, or else those that the compose file suggests.

    With a COMMAND, proxies are attached as for `straybit follow`, and the command runs a few times.
    No bit is flipped. For services that talk by themselves, use `straybit links -- sleep 3`.
    """
    with one_line(ProxyError):
        choice = ApplicationChoice(files, containers, labels)
        if watch and test:
            raise ValueError("--watch looks at open connections. It cannot be used with a command.")
        if test:
            require_program(test[0])
        with closing(find_engine()) as engine:
            application = choice.find(engine)
            if test:
                _print_used(application, test, Description(may_restart=may_restart))
            elif not isinstance(application, Application):
                raise ValueError("--container and --label need a command: add -- COMMAND.")
            elif watch:
                _print_open(application)
            else:
                guesses = application.guess_links()
                reasons = {link: f"guessed from {reason}" for link, reason in guesses.items()}
                _print(reasons, {}, "The compose file shows no links.")
                say("To see the real links, run `straybit links -- COMMAND` with your test.")


def _print_open(application: Application) -> None:
    counts = application.connections()
    reasons = {link: _count(count, "connection") for link, count in counts.items()}
    udp_links, listeners = watch_datagrams(application)
    _print(
        reasons, dict.fromkeys(udp_links, "datagrams"), "No service is connected to another one."
    )
    if unexplained := listeners - {link.callee for link in udp_links}:
        say(
            f"UDP ports are open in {', '.join(sorted(unexplained))}. "
            "To see who sends to them, run `straybit links -- sleep 3`."
        )


def _print_used(application: ContainerGroup, test: Sequence[str], overrides: Description) -> None:
    description = read_description(application, overrides, say)
    is_protected = description.copy and bool(find_earlier_data(application, say))
    if is_protected and description.reset:
        say("`reset` is not run, since it would change your own data. `copy: false` allows that.")
        description = replace(description, reset={})
    run_test = command_as_test(test)
    progress = RunProgress()
    progress.show("Running the command")
    with (
        progress.shown(),
        behind_proxies(
            application,
            description,
            run_test,
            say=progress.say,
            show_progress=progress.say,
            may_recreate=not is_protected,
        ) as session,
    ):
        proxies = session.proxies
        taps = DatagramTaps(proxies.sidecars) if isinstance(proxies, Attachment) else None

        def count_messages() -> Counter[str]:
            traffic = ComposeTraffic(session.proxies.server)
            session.services.reset()
            traffic.exchange()
            if failure := run_test(BASELINE_LIMIT_S):
                raise FailingTestError(failure)
            return Counter(message.link for message in traffic.exchange().messages)

        reasons = _describe_links(session, session.repeat_if_excused(count_messages))
        udp_reasons = {} if taps is None else _describe_datagrams(taps, progress.say)
    _print(reasons, udp_reasons, "The command used no link.")


def _describe_datagrams(taps: DatagramTaps, warn: Say) -> dict[DatagramLink, str]:
    if taps.failure and taps.listeners():
        warn(f"UDP is not shown: {taps.failure}.")
    taps.await_samples()
    return describe_samples(taps.seen())


def _describe_links(
    session: ProxiedApplication, messages: Mapping[str, int]
) -> dict[ComposeLink, str]:
    reasons = dict.fromkeys(session.proxies.unproxied_links(), "no proxy is on this link")
    for name, proxy in session.proxies.server.proxies().items():
        if name in messages:
            port = int(proxy.upstream.rpartition(":")[2])
            reasons[ComposeLink(*link_ends(name), port)] = _count(messages[name], "message")
    return reasons


def _print(tcp: Mapping[ComposeLink, str], udp: Mapping[DatagramLink, str], if_none: str) -> None:
    rows = [*sorted(tcp.items()), *sorted(udp.items())]
    if not rows:
        click.echo(if_none)
    width = max((len(str(link)) for link, _ in rows), default=0)
    for link, reason in rows:
        click.echo(gate.quote(f"{link!s:<{width}}  {reason}"))


def _count(count: int, noun: str) -> str:
    return f"1 {noun}" if count == 1 else f"{count} {noun}s"
