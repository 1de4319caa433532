"""`straybit follow`: repeat a test,
and see on which hops a value could change without anybody noticing.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path

import click
import msgspec
from rich.console import Console
from rich.text import Text

from straybit.capture.allowlist import HostAllowlist
from straybit.cli._errors import one_line
from straybit.cli._options import F, convert, emit_or_print
from straybit.experiment.command import require_program
from straybit.follow.hops import HopVerdict, Route, format_way, headline, lost_protection, words_for
from straybit.follow.page import way_html, way_svg
from straybit.follow.subjects import through_containers, through_servers
from straybit.follow.tracer import MOST, TraceError
from straybit.targets.compose.hints import Hints
from straybit_faults.client import ProxyError

_WAY = msgspec.json.Decoder(Route)


def _pair(text: str) -> tuple[str, str]:
    service, _, rest = text.partition("=")
    if not service or not rest:
        raise ValueError(f"{text!r} is not SERVICE=TEXT")
    return service, rest


def _by_service(name: str, meaning: str, text: str) -> Callable[[F], F]:
    """Return an option with a text for each service."""
    return click.option(
        name, multiple=True, callback=convert(_pair), metavar=f"SERVICE={meaning}", help=text
    )


@click.command("follow", short_help="find out where a value could change without anybody noticing")
@click.option(
    "-f", "--file", "files", multiple=True, metavar="FILE", help="Compose file; can be repeated."
)
@click.option(
    "--follow",
    "value",
    metavar="VALUE",
    help="The value to follow. The default is one that the test sends.",
)
@click.option(
    "--through",
    multiple=True,
    metavar="VARIABLE",
    help=(
        "Environment variable with a server's address, instead of a compose file; can be repeated."
    ),
)
@_by_service("--reset", "COMMAND", "Run this in a service before each test.")
@_by_service("--state", "COMMAND", "This prints what the test leaves behind.")
@_by_service("--notices", "REGEX", "Lines of its log that report damage.")
@click.option(
    "--may-damage", multiple=True, metavar="HOST", help="Allow flips to servers on this other host."
)
@click.option(
    "--baseline",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    metavar="FILE",
    help=(
        "Earlier output of --json: fail if a hop on which damage was noticed is no "
        "longer protected."
    ),
)
@click.option("--json", "as_json", is_flag=True, help="Print the hops as JSON.")
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path("straybit-out/follow"),
    show_default=True,
)
@click.argument("words", nargs=-1, required=True, metavar="-- COMMAND...")
def command(
    files: tuple[str, ...],
    value: str | None,
    through: tuple[str, ...],
    reset: tuple[tuple[str, str], ...],
    state: tuple[tuple[str, str], ...],
    notices: tuple[tuple[str, str], ...],
    may_damage: tuple[str, ...],
    baseline: Path | None,
    as_json: bool,
    out: Path,
    words: tuple[str, ...],
) -> None:
    """Repeat the test COMMAND,
    and flip one bit of a value on its way through a compose application.

    \b
    straybit follow -- npm run e2e
    straybit follow --follow 19.99 -- pytest tests/e2e
    straybit follow --through DATABASE_URL --through REDIS_URL -- npm test

    The compose file stays as it is, and the application runs as before when this command has ended.
    """  # noqa: D301 - click looks for the character \b, after which it wraps no lines
    with one_line(), _advise_on_proxy_errors():
        for name in (
            "way.json",
            "way.svg",
            "report.html",
        ):  # old files could be mistaken for this run's result
            if baseline is None or (out / name).resolve() != baseline.resolve():
                (out / name).unlink(missing_ok=True)
        require_program(words[0])
        if through and (files or reset or state or notices):
            raise ValueError(
                "--file, --reset, --state and --notices are for containers; "
                "leave them out with --through"
            )
        before = None if baseline is None else _read(baseline)
        if through:
            subject = through_servers(words, through, HostAllowlist(may_damage), _say)
        else:
            subject = through_containers(
                words, files, Hints(dict(reset), dict(state), dict(notices), may_damage), _say
            )
        with subject as search, Console(stderr=True).status("") as status:
            values = search.values(value)
            if not values:
                raise TraceError(
                    "no value of the test is in more than one message; name one with --follow VALUE"
                )
            search.on_hop = lambda hop: status.update(
                Text(f"{hop.sender} -> {hop.receiver}: {words_for(hop)}")
            )
            way = Route(str(values[0]), tuple(search.follow(values[0])))
        if all(hop.verdict is HopVerdict.UNSEEN for hop in way.hops):
            raise TraceError(headline(way))
        out.mkdir(parents=True, exist_ok=True)
    (out / "way.json").write_bytes(msgspec.json.format(msgspec.json.encode(way)))
    (out / "way.svg").write_text(way_svg(way))
    (out / "report.html").write_text(
        way_html(way, search.secrets.mask(_without_options(words)), MOST)
    )
    emit_or_print(way, _describe(way, values[1:], out), as_json=as_json)
    lost = [] if before is None else lost_protection(before, way)
    for hop in lost:
        _say(
            f"FAILED: damage is no longer noticed from {hop.sender} to {hop.receiver}, "
            f"in {hop.message}"
        )
    sys.exit(bool(lost))


@contextmanager
def _advise_on_proxy_errors() -> Iterator[None]:
    try:
        yield
    except ProxyError as error:
        raise TraceError(f"{error}; try again when the machine is less busy") from error


def _read(baseline: Path) -> Route:
    try:
        return _WAY.decode(baseline.read_bytes())
    except msgspec.DecodeError as error:
        raise ValueError(
            f"{baseline} is not the output of `straybit follow --json`: {error}"
        ) from error


def _without_options(words: tuple[str, ...]) -> str:
    """Return a command up to its first option or script: any of these may have a password."""
    plain = [*takewhile(lambda word: not word.startswith("-") and " " not in word, words)]
    return shlex.join(plain if len(plain) == len(words) else [*plain, "..."])


def _say(text: str) -> None:
    click.echo(text, err=True)


def _describe(way: Route, others: Sequence[str], out: Path) -> Iterator[str]:
    yield from format_way(way)
    if others:
        yield "\nOther values: " + ", ".join(
            f"--follow {shlex.quote(other)}" for other in others[:3]
        )
    yield f"\nReport: {out / 'report.html'}"
