"""The command line: one command per file, imported when it is called."""

from __future__ import annotations

import faulthandler
import gc
import os
import sys
import traceback
from importlib import import_module

import click

from straybit.backends import BackendError
from straybit.backends.signals import Terminated, chain, interruption, raise_on_termination
from straybit.cli._pipe import ignore_closed_output
from straybit_faults.names import suggest_alternatives

__all__ = ["main"]

NO_VERDICT = 2
COMMANDS = {
    "demo": "replay both S3 incidents of 2008, without defences and with them",
    "run": "run one scenario",
    "init": "write a suite of chaos tests to a folder, to run and to adapt",
    "list": "list the names that other commands take",
    "replay": "repeat one trial, by its id or its flip id",
    "campaign": "flip every bit of a message, and draw a map of the dangerous ones",
    "check": "repeat any command, flipping one bit each time",
    "follow": "find out where a value could change without anybody noticing",
    "links": "list which service of a compose application calls which",
    "diff": "compare two maps",
    "agree": "compare the outcomes of the same flips on two backends",
    "shrink": "find the smallest trial with the same outcome, and print it as a test",
    "cluster": "start the reference cluster and keep it running",
    "restore": "restore a running cluster whose state is corrupted",
    "proxy": "run only the proxy, with Toxiproxy's API and bit flips",
    "compose": "write the reference cluster's compose file",
    "image": "build the image that the reference cluster needs in containers",
    "doctor": "check what this machine can run, and say what is missing",
    "sweep": "remove containers that a killed run left behind",
    "report": "regenerate a run's report from its journal",
}
"""Each command is in the module of the same name.

`straybit --help` reads this table and imports none of them.
"""
_NO_ARGUMENTS = getattr(click.exceptions, "NoArgsIsHelpError", ())
"""What a group raises if no command is given.

Before version 8.2, click prints the help itself and exits with 0.
"""


class _Lazy(click.Group):
    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args and not ctx.resilient_parsing:  # wrong usage, with every version of click
            click.echo(ctx.get_help(), err=True)
            ctx.exit(NO_VERDICT)
        return super().parse_args(ctx, args)

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [*COMMANDS]  # the submodule `list` shadows the builtin

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command:
        if cmd_name not in COMMANDS:
            there_is = suggest_alternatives(cmd_name, COMMANDS, "choose from")
            raise click.UsageError(f"there is no command {cmd_name!r}; {there_is}")
        command: click.Command = import_module(f"straybit.cli.{cmd_name}").command
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        with formatter.section("Commands"):
            formatter.write_dl([*COMMANDS.items()])


@click.group(
    cls=_Lazy, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100}
)
@click.version_option(package_name="straybit")
def cli() -> None:
    """Flip one bit of one message, and report who noticed, how far the damage spread,
    and how long recovery took.

    Exit codes: 0 if every expectation was met, 1 if one was not, 2 if there is no verdict
    (an invalid trial, wrong usage, or something missing on this machine).
    """
    # the command has been imported; searching its modules for garbage would slow down the exit
    gc.freeze()


def main() -> None:
    """Run the command line and exit. The exit code is 2 whenever there is no verdict.

    Every error is one line; the environment variable STRAYBIT_DEBUG adds the traceback.
    SIGTERM and SIGHUP clean up as Ctrl-C does, and exit with 128 plus the signal's number.
    If a library crashes the process, a traceback is printed.
    """
    if sys.__stderr__ is not None and not faulthandler.is_enabled():
        faulthandler.enable(sys.__stderr__)
    ignore_closed_output()
    with raise_on_termination() as raised:
        code = _run(raised)
    sys.exit(code)


def _run(raised: list[Terminated]) -> int:
    try:
        code = cli.main(standalone_mode=False)
    except _NO_ARGUMENTS as help_:
        help_.show()
        return NO_VERDICT
    except BrokenPipeError:
        sys.stderr.close()
        return NO_VERDICT
    except (KeyboardInterrupt, Exception) as error:
        interrupt = raised[-1] if raised else interruption(error)
        if isinstance(error, click.ClickException):
            click.echo(f"Error: {' '.join(error.format_message().split())}", err=True)
        elif interrupt is not None or isinstance(error, click.Abort):
            click.echo(_describe_interruption(error, interrupt), err=True)
        else:
            _print_error(error)
        return 128 + interrupt.number if isinstance(interrupt, Terminated) else NO_VERDICT
    return code if isinstance(code, int) else 0


def _print_error(error: BaseException) -> None:
    """Print an error in one line. An unexpected one is reported as a bug."""
    if os.environ.get("STRAYBIT_DEBUG"):
        traceback.print_exc()
    known = isinstance(error, OSError | BackendError)
    text = str(error) if known else f"a bug in straybit: {type(error).__name__}: {error}"
    click.echo(f"straybit: {' '.join(text.split())}", err=True)


def _describe_interruption(error: BaseException, interrupt: KeyboardInterrupt | None) -> str:
    """Return a line that names the interruption,
    and what may still be running if `error` stopped the cleanup.
    """
    how = f"ended by {interrupt}" if isinstance(interrupt, Terminated) else "interrupted"
    failure = _find_failure(error)
    if failure is None:
        return f"straybit: {how}; everything it started has been stopped"
    cause, left = failure
    line = f"straybit: {how}, and cleaning up failed: {' '.join(str(cause).split())}"
    if "`straybit sweep`" in line:
        return line
    return (
        f"{line}; {left} may be left: "
        "`straybit sweep` removes containers, and processes end by themselves"
    )


def _find_failure(error: BaseException) -> tuple[BaseException, str] | None:
    """Return the outermost error of the cleanup, and what it left running."""
    if isinstance(error, Exception) and not isinstance(error, click.Abort):
        return error, next(
            filter(None, (getattr(each, "left", "") for each in chain(error))), "something"
        )
    outermost = None
    for each in chain(error):
        if isinstance(each, BackendError):
            outermost = outermost or each
            if each.left:
                return outermost, each.left
    return None
