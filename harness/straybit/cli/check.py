"""`straybit check`: repeat a command, flipping one bit each time, and see who notices."""

from __future__ import annotations

import gc
import os
import re
import shlex
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import click
import msgspec
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from straybit.capture.addresses import address_in, addresses_of, with_address
from straybit.capture.allowlist import HostAllowlist
from straybit.capture.candidates import shots_of
from straybit.capture.link_names import is_down
from straybit.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.check.command.ignore import suggest_patterns
from straybit.check.command.passed_on import as_a_whole, passed_on
from straybit.check.gates import judge_gates
from straybit.check.report.coverage import coverage_of
from straybit.check.report.files import remove_files, write_files
from straybit.check.report.terminal import result_lines
from straybit.check.result import Repetition, Result
from straybit.check.session import CheckSession
from straybit.check.worst_findings import confirm
from straybit.cli._errors import one_line
from straybit.cli._options import convert, json_option
from straybit.cli._systems import or_system
from straybit.experiment.command import PATIENCE_S, CommandRunner, require_program
from straybit.journal.head import describe_run
from straybit.passwords import without_passwords
from straybit.state.facts import StateError, Template, UsualFacts
from straybit.target import Address
from straybit.targets.command import filled
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip


def _pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text, re.MULTILINE)
    except re.error as error:
        raise ValueError(f"{text!r} is not a valid regular expression: {error}") from error


@click.command("check", short_help="repeat any command, flipping one bit each time")
@click.option(
    "--to",
    metavar="HOST:PORT",
    help="Address of the server; in COMMAND, write {host} and {port} instead.",
)
@click.option(
    "--through",
    multiple=True,
    metavar="VARIABLE",
    help="Environment variable that holds a server's address; can be repeated.",
)
@click.option(
    "--state",
    metavar="WHERE",
    help="Data that COMMAND leaves behind: a URL, a folder with a / at its end, or a command.",
)
@click.option(
    "--ignore",
    multiple=True,
    metavar="REGEX",
    callback=convert(_pattern),
    help="Ignore this part of the output; can be repeated.",
)
@click.option(
    "--tests",
    "is_test",
    is_flag=True,
    help="COMMAND runs tests, so its failure does not count as noticing.",
)
@click.option(
    "--flips",
    type=click.IntRange(1),
    default=200,
    show_default=True,
    help="Number of bits to flip.",
)
@click.option(
    "--time",
    "time_s",
    type=click.FloatRange(0, min_open=True),
    metavar="SECONDS",
    help="Stop after this time.",
)
@click.option(
    "--timeout",
    "timeout_s",
    type=click.FloatRange(0, min_open=True),
    metavar="SECONDS",
    help="How long COMMAND may take with a flip. The default depends on how long it usually takes.",
)
@click.option(
    "--seed",
    type=click.IntRange(0),
    default=0,
    show_default=True,
    help="Seed that decides which bits are flipped.",
)
@click.option("--repeat", metavar="FLIP", help="Repeat only this flip from the report.")
@click.option(
    "--fail-under",
    type=click.FloatRange(0, 100),
    metavar="PERCENT",
    help="Fail if less than this percentage of the values is protected.",
)
@click.option(
    "--may-damage",
    multiple=True,
    metavar="HOST",
    help="Allow flips to a server on this other host; can be repeated.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path("straybit-out/check"),
    show_default=True,
)
@json_option
@click.argument("words", nargs=-1, required=True, metavar="SYSTEM | -- COMMAND...")
@or_system
def command(
    to: str | None,
    through: tuple[str, ...],
    state: str | None,
    ignore: tuple[re.Pattern[str], ...],
    is_test: bool,
    flips: int,
    time_s: float | None,
    timeout_s: float | None,
    seed: int,
    repeat: str | None,
    fail_under: float | None,
    may_damage: tuple[str, ...],
    out: Path,
    as_json: bool,
    words: tuple[str, ...],
) -> None:
    """Repeat COMMAND, flipping one bit of its network traffic each time.

    \b
    straybit check --to 127.0.0.1:5432 -- psql -h {host} -p {port} -c 'TABLE account'
    straybit check --to 127.0.0.1:873 -- rsync -a rsync://{host}:{port}/files/ {dir}/
    straybit check --through DATABASE_URL --tests -- npm test

    A flip is noticed if COMMAND fails, or if it or the server reports an error.
    If not, its output and the data that it leaves behind should be the same as without the flip.
    {dir} is a folder that is emptied before each run and compared afterwards.

    Flipped bits can damage any data on the server. Use a test server.

    Without --to and --through, start a SYSTEM and flip bits in the messages between its servers:
    etcd, nats, postgres-replication, valkey-cluster, s3, or your own as MODULE:CLASS.

    \b
    straybit check etcd --set experimental-corrupt-check-time=5s
    straybit check s3 http://127.0.0.1:9000
    """  # noqa: D301 - click looks for the character \b, after which it wraps no lines
    with one_line():
        server, variables = _servers(words, to, through, HostAllowlist(may_damage))
        flip = None if repeat is None else Flip.parse(repeat)
        out = out if flip is None else out / "repeat"
        remove_files(out)
    with (
        one_line(ProxyError, StateError),
        closing(ProxyProcess()) as proxy,
        TemporaryDirectory(prefix="straybit-") as top,
    ):
        links = ProxyLinks(proxy.address, brief=True)
        folder = Path(top) / "dir" if any("{dir}" in word for word in words) else None
        places: dict[str, object] = {"dir": folder}
        if server is not None:
            places["host"], places["port"] = links.through(*server)
        listens = {name: links.through(*address) for name, address in variables.items()}
        runner = CommandRunner(
            filled(words, **places),
            environment={
                name: with_address(os.environ[name], listen) for name, listen in listens.items()
            },
            ignore=ignore,
            stored_in=state,
            folder=folder,
            is_test=is_test,
            limit_s=timeout_s,
            patience_s=min(PATIENCE_S, (time_s or 600.0) / 5),
        )
        session = CheckSession(links, runner, seed=seed)
        _record(
            session, runner, Path(words[0]).name, [*filter(None, (server, *variables.values()))]
        )
        gc.freeze()  # what was recorded stays until the end, and may be millions of objects
        try:
            with _progress(flips) as session.on_repetition:
                if flip is None:
                    _flip(session, runner, flips, time_s)
                else:
                    session.repetitions += [
                        session.repeat(shot) for shot in shots_of(flip, session.targets())
                    ]
        finally:
            result = session.result()
            printed = () if runner.printed is None else runner.printed.ignored
            result = msgspec.structs.replace(
                result, command=_arguments(), ignored=(*printed, *result.ignored)
            )
            code = _show(result, fail_under if flip is None else None, out, as_json=as_json)
    sys.exit(code)


def _arguments() -> tuple[str, ...]:
    """Return the arguments behind `straybit check`,
    without passwords and without an earlier `--repeat`.
    """
    words = without_passwords(sys.argv[2:])
    stop = words.index("--") if "--" in words else len(words)  # what follows belongs to COMMAND
    return (*(word for word in words[:stop] if not word.startswith("--repeat=")), *words[stop:])


# -- the command's connections ---------------------------------------------------------------------


def _servers(
    words: Sequence[str], to: str | None, through: Iterable[str], permit: HostAllowlist
) -> tuple[Address | None, dict[str, Address]]:
    """Return the servers that `--to` and the variables name.

    Raises ValueError if the command cannot be checked.
    """
    server = None if to is None else address_in(to)
    variables = addresses_of(through, os.environ)
    if server is None and not variables:
        raise ValueError(
            "name the server: --to HOST:PORT, or --through VARIABLE if COMMAND reads it from there"
        )
    if server is not None and not any("{port}" in word for word in words):
        raise ValueError(
            "COMMAND must name the server as {host} and {port}: a proxy stands between them"
        )
    require_program(words[0])
    permit.require(host for host, _ in filter(None, (server, *variables.values())))
    return server, variables


# -- before and after the flips --------------------------------------------------------------------


def _record(
    session: CheckSession, runner: CommandRunner, name: str, servers: Iterable[Address]
) -> None:
    """Run the command without a flip.

    Raises ValueError if there is nothing to compare with, or nothing to flip.
    """
    session.record([name])
    if session.skipped:
        for host, port in servers:
            if is_down(host, port):
                raise ValueError(f"nothing listens on {host}:{port}")
        raise ValueError(f"{name} {session.skipped[0].why}")
    if not session.targets():
        raise ValueError(
            f"{name} sent nothing to the server that could be flipped; "
            "does it use the address it is given?"
        )
    recording, count = session.recordings[name], len(session.targets())
    click.echo(
        f"{name} takes {recording.took_s:.2g} s and exchanges {count} messages with its server",
        err=True,
    )
    for line in _advise_on_lines(filter(None, (runner.printed, session.states[name]))):
        click.echo(line, err=True)


def _advise_on_lines(compared: Iterable[UsualFacts]) -> Iterator[str]:
    """Yield advice for each text that does not have the same lines in each run."""
    for expected in compared:
        for name, template in expected.partly.items():
            if isinstance(template, Template) and template.has_other_lines:
                patterns = suggest_patterns(template.example, template.other)
                advice = " ".join(f"--ignore {shlex.quote(pattern)}" for pattern in patterns)
                yield (
                    f"{name} has different lines in each run; "
                    f"to compare the order of the rest too, add {advice}"
                )


def _flip(session: CheckSession, runner: CommandRunner, flips: int, time_s: float | None) -> None:
    """Flip bits of the data that the command passes on, and then at most as many other bits."""
    began = time.monotonic()
    ((name, recording),) = session.recordings.items()
    recording = as_a_whole(recording)
    session.recordings[name] = passed_on(recording, (runner.printed, session.states[name]))
    session.run(flips, time_s)
    tried = len(session.repetitions)
    if name in session.recordings:
        session.recordings[name] = recording
        left_s = None if time_s is None else max(0.0, began + time_s - time.monotonic())
        session.run(min(tried or flips, flips - tried), left_s)
    if name not in session.recordings and session.states[name] is not None:
        click.echo(
            f"A flip left data behind that {name} does not replace, so the check ended early. "
            "Let COMMAND begin by removing everything, for example with FLUSHALL or DROP TABLE.",
            err=True,
        )
    elif time_s is None or time.monotonic() < began + time_s:
        confirm(session)


@contextmanager
def _progress(flips: int) -> Iterator[Callable[[Repetition], None]]:
    """Show a progress bar on a terminal, and nothing elsewhere."""
    console = Console(stderr=True)
    columns = (BarColumn(), MofNCompleteColumn(), TextColumn("flips"), TimeRemainingColumn())
    with Progress(
        *columns, console=console, transient=True, disable=not console.is_terminal
    ) as progress:
        task = progress.add_task("", total=flips)
        yield lambda _: progress.advance(task)


def _show(result: Result, fail_under: float | None, out: Path, *, as_json: bool) -> int:
    """Print the result and write its files; return the exit code."""
    coverage = coverage_of(result.repetitions)
    if not coverage.total.flips:
        click.echo("straybit: no verdict: no flip was delivered", err=True)
        return 2
    found = judge_gates(result, fail_under=None if fail_under is None else fail_under / 100)
    for line in result_lines(result):
        click.echo(line, err=as_json)
    for gate in found.expectations:
        click.echo(f"{'ok' if gate.met else 'FAILED'}: {gate.text}: {gate.detail}", err=as_json)
    command = shlex.join(["straybit", "check", *result.command])
    head = describe_run(
        "check", command=command, id="", backend="", seed=result.seed, target="command"
    )
    write_files(result, out, head, found.expectations, found.trouble)
    click.echo((out / "result.json").read_text() if as_json else f"Report: {out / 'report.html'}")
    if found.trouble:
        click.echo(f"straybit: no verdict: {found.trouble}", err=True)
        return 2
    return int(not all(gate.met for gate in found.expectations))
