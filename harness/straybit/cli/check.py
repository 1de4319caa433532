"""`straybit check`: repeat a command, flipping one bit each time, and see who notices."""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from straybit.apps.scan.baseline import read_baseline
from straybit.apps.scan.command.run import CommandCheck
from straybit.apps.scan.command.settings import CommandSettings, find_servers
from straybit.apps.scan.gates import Gates, judge_gates
from straybit.apps.scan.report.files import remove_files, write_reports
from straybit.apps.scan.report.reader import RecordedCheck
from straybit.apps.scan.report.terminal import result_lines, unread_lines
from straybit.apps.scan.report.writer import CheckJournal
from straybit.apps.scan.result import CheckResult
from straybit.cli._errors import one_line
from straybit.cli._options import (
    DURATION,
    Percentage,
    convert,
    emit,
    json_option,
    seed_option,
    time_option,
)
from straybit.cli._systems import or_system
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.tls_option import ENDING_TLS, read_tls_option
from straybit.engine.experiment.progress import RunProgress
from straybit.engine.state.facts import StateError
from straybit.journal.head import describe_run
from straybit.quoting.gate import mask_command, quote, quote_command
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip

NO_VERDICT = 2


def _parse_pattern(text: str) -> re.Pattern[str]:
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
    callback=convert(_parse_pattern),
    help="Ignore this part of the output; can be repeated.",
)
@click.option(
    "--tests",
    "is_test",
    is_flag=True,
    help="COMMAND runs tests, so its failure does not count as detection.",
)
@click.option(
    "--flips",
    type=click.IntRange(1),
    default=200,
    show_default=True,
    help="Number of bits to flip.",
)
@time_option
@click.option(
    "--timeout",
    "timeout_s",
    type=DURATION,
    help="How long COMMAND may take with a flip. The default depends on how long it usually takes.",
)
@seed_option
@click.option(
    "--repeat",
    metavar="FLIP",
    help="Repeat only this flip from the report, or this place of a map.",
)
@click.option(
    "--fail-under",
    type=Percentage(bare_fraction="percent"),
    help="Fail if less than this percentage of the values is protected, such as 60%.",
)
@click.option(
    "--baseline",
    "baseline_file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="File of protected values; fail if one is no longer protected. The first run writes it.",
)
@click.option(
    "--may-damage",
    multiple=True,
    metavar="HOST",
    help="Allow flips to a server on this other host; can be repeated.",
)
@click.option(
    "--tls",
    metavar="throwaway|CERTIFICATE,KEY",
    help="End TLS to servers on this machine with this certificate, and flip bits inside it.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path("straybit-out/check"),
    show_default=True,
    help="Folder for the report.",
)
@json_option
@click.argument("words", nargs=-1, required=True, metavar="FILE.yaml | SYSTEM | -- COMMAND...")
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
    baseline_file: Path | None,
    may_damage: tuple[str, ...],
    tls: str | None,
    out: Path,
    as_json: bool,
    words: tuple[str, ...],
) -> None:
    """Find out which messages and files have no checksum.

    With a compose file, map the messages between its nodes and the files in their volumes.
    That takes --time, --baseline, --repeat, --control, --seed, --out and --json.

    \b
    straybit check compose.yaml

    With COMMAND, repeat it, and flip one bit of its network traffic each time.

    \b
    straybit check --to 127.0.0.1:5432 -- psql -h {host} -p {port} -c 'TABLE account'
    straybit check --to 127.0.0.1:873 -- rsync -a rsync://{host}:{port}/files/ {dir}/
    straybit check --through DATABASE_URL --tests -- npm test

    A flip is detected if COMMAND fails, or if it or the server reports an error.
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
        tls_pem = None if tls is None else read_tls_option(tls)
        settings = CommandSettings(
            words=words,
            arguments=_arguments(),
            servers=find_servers(words, to, through, HostAllowlist(may_damage)),
            state=state,
            ignore=ignore,
            is_test=is_test,
            flips=flips,
            time_s=time_s,
            timeout_s=timeout_s,
            seed=seed,
            repeat=None if repeat is None else Flip.parse(repeat),
            baseline=None if baseline_file is None else read_baseline(baseline_file),
        )

    def judge(result: CheckResult) -> Gates:
        if settings.repeat is not None or not result.has_delivered_flips:
            return Gates()
        return judge_gates(
            result, fail_under=fail_under, baseline=settings.baseline, baseline_file=baseline_file
        )

    if tls_pem is not None:
        _say(ENDING_TLS)
    folder = out if repeat is None else out / "repeat"
    with one_line(ProxyError, StateError):
        remove_files(folder, baseline_file)
        journal = _open_journal(folder, settings, ends_tls=tls_pem is not None)
        try:
            _run(settings, journal, judge, tls_pem)
        finally:
            recorded = write_reports(folder)
            _print_result(recorded, folder, as_json=as_json)
    if recorded.run.reasons:
        _say(f"straybit: no verdict: {recorded.run.reasons[0]}")
        sys.exit(NO_VERDICT)
    sys.exit(0 if all(gate.met for gate in recorded.run.expectations) else 1)


def _arguments() -> tuple[str, ...]:
    """Return the arguments after `straybit check`, without passwords and without `--repeat`."""
    arguments = []
    remaining = iter(mask_command(sys.argv[2:]))
    for word in remaining:
        if word == "--":
            arguments += [word, *remaining]  # the rest belongs to COMMAND
        elif word == "--repeat":
            next(remaining, None)
        elif not word.startswith("--repeat="):
            arguments.append(word)
    return tuple(arguments)


def _open_journal(folder: Path, settings: CommandSettings, *, ends_tls: bool) -> CheckJournal:
    command_line = quote_command(["straybit", "check", *settings.arguments])
    started = describe_run(
        "check", command=command_line, id="", backend="", seed=settings.seed, target="command"
    )
    return CheckJournal(folder, started, ends_tls=ends_tls)


def _run(
    settings: CommandSettings,
    journal: CheckJournal,
    judge: Callable[[CheckResult], Gates],
    tls_pem: bytes | None,
) -> None:
    """Check the command, and close the journal however the check ends."""
    began = time.monotonic()
    progress = RunProgress()
    check: CommandCheck | None = None

    def result_so_far() -> CheckResult:
        if check is None:
            return CheckResult(seed=settings.seed, targets=(), repetitions=())
        return check.result()

    def open_check(cleanup: ExitStack, *, sample: bool) -> CommandCheck:
        proxy = cleanup.enter_context(closing(ProxyProcess(tls_pem=tls_pem)))
        scratch = cleanup.enter_context(TemporaryDirectory(prefix="straybit-"))
        links = ProxyLinks(proxy.address, brief=True, sample=sample, token=proxy.token)
        return CommandCheck(settings, links, Path(scratch), progress, began=began)

    try:
        with progress.shown(), ExitStack() as cleanup:
            check = open_check(cleanup, sample=True)
            check.record()
            if check.needs_all_rows():
                check = open_check(cleanup, sample=False)
                check.record()
            journal.start_flips(check.result())
            check.flip(journal.add)
        result = check.result()
        gates = judge(result)
    except KeyboardInterrupt:
        journal.close(result_so_far(), is_interrupted=True)
        raise
    except Exception as error:
        journal.close(result_so_far(), trouble=str(error) or type(error).__name__)
        raise
    journal.close(result, gates.expectations, gates.trouble)


def _say(text: str) -> None:
    click.echo(quote(text), err=True)


def _print_result(recorded: RecordedCheck, folder: Path, *, as_json: bool) -> None:
    if as_json:
        emit(recorded.run)
    elif recorded.run.trials:
        for line in result_lines(recorded):
            click.echo(line)
        click.echo(f"Report: {folder / 'report.html'}")
    else:
        for line in unread_lines(recorded):
            click.echo(line)
