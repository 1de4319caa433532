"""The command line: one command per file, imported when it is called."""

from __future__ import annotations

import faulthandler
import gc
import sys
from importlib import import_module

import click

from straybit.backends.signals import raise_on_termination
from straybit.cli._exit import NO_VERDICT, exit_code_after, report_error
from straybit.cli._pipe import ignore_closed_output
from straybit.quoting.gate import learn_command
from straybit_faults.names import suggest_alternatives

__all__ = ["main"]

COMMANDS = {
    "test": "test a sealed copy of your compose application, and say what it loses",
    "init": "only draft the tests, to adapt them before they run",
    "record": "use a copy of your application once, and let every test do the same",
    "doctor": "say what this machine can run, and what is missing",
    "check": "find what has no checksum: in a compose file, a system or a command",
    "report": "write the files of any run again, or merge several runs",
    "diff": "compare two pytest runs, or two campaigns",
    "replay": "repeat a finding of any run, by its trial id or its flip id",
    "prove": "try your visits, or `write` and `read`, without a fault",
    "list": "list the names that other commands take",
    "sweep": "remove the containers and temporary files that a killed run left behind",
    "snapshot": "restore or discard the snapshot of volumes that a killed run left behind",
    "proxy": "run only the proxy, with Toxiproxy's API and bit flips",
    "disrupt": "find out whether a request can take effect twice, or get lost",
    "follow": "find out where a value could change without anybody noticing",
    "links": "list which service of a compose application calls which",
    "demo": "replay both S3 incidents of 2008, without defences and with them",
    "cluster": "start the reference cluster and keep it running",
    "run": "run one scenario",
    "campaign": "flip every bit of a message, and report the dangerous ones",
    "shrink": "find the smallest trial with the same outcome, and print it as a test",
    "agree": "compare the outcomes of the same flips on two backends",
    "restore": "restore a running cluster whose state is corrupted",
    "compose": "write the reference cluster's compose file",
    "image": "build the image that the reference cluster needs in containers",
}
"""Each command is in the module of the same name.

`straybit --help` reads this table and imports none of them.
"""
SECTIONS = {
    "Start here": ("test", "init", "record", "doctor"),
    "Test a cluster, and read the results": ("check", "report", "diff", "replay"),
    "Tools": (),
    "Test an application": ("disrupt", "follow", "links"),
    "Explore the model of S3, and run campaigns": (
        "demo",
        "cluster",
        "run",
        "campaign",
        "shrink",
        "agree",
        "restore",
        "compose",
        "image",
    ),
}
"""The sections of `straybit --help`, in the order of the manual. "Tools" gets the rest."""
_HELP = """\
straybit is a fault-injection chaos harness for pytest: it damages a cluster, or a sealed copy of
your compose application, and reports what was lost and what did not recover.

Run `straybit test` beside your compose file, or `straybit demo` without one.

Exit codes: 0 if every expectation was met, 1 if one was not, 2 if there is no verdict
(an invalid trial, wrong usage, or something missing on this machine), 130 after Ctrl-C.
"""
_NO_ARGUMENTS = getattr(click.exceptions, "NoArgsIsHelpError", ())
"""The exception that a click group raises if no command is given.

Before version 8.2, click prints the help itself and exits with 0.
"""


class _LazyGroup(click.Group):
    """A group that imports a command only when it is called."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args and not ctx.resilient_parsing:  # wrong usage, with every version of click
            click.echo(ctx.get_help(), err=True)
            ctx.exit(NO_VERDICT)
        return super().parse_args(ctx, args)

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [*COMMANDS]  # the submodule `list` shadows the builtin

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command:
        if cmd_name not in COMMANDS:
            alternatives = suggest_alternatives(cmd_name, COMMANDS, "choose from")
            raise click.UsageError(f"there is no command {cmd_name!r}; {alternatives}")
        command: click.Command = import_module(f"straybit.cli.{cmd_name}").command
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        sections = dict(SECTIONS)
        in_a_section = {name for names in SECTIONS.values() for name in names}
        sections["Tools"] = tuple(name for name in COMMANDS if name not in in_a_section)

        width = max(len(name) for name in COMMANDS)  # so that all sections line up
        for title, names in sections.items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), COMMANDS[name]) for name in names])


@click.group(
    cls=_LazyGroup,
    help=_HELP,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)
@click.version_option(package_name="straybit")
def cli() -> None:
    """Prepare any command."""
    # Exclude the modules imported so far from garbage collection, which would slow the exit.
    gc.freeze()


def main() -> None:
    """Run the command line and exit. The exit code is 2 whenever there is no verdict.

    Every error is one line; the environment variable STRAYBIT_DEBUG adds the traceback.
    Ctrl-C, SIGTERM and SIGHUP clean up, and exit with 128 plus the signal's number.
    If a library crashes the process, a traceback is printed.
    """
    if sys.__stderr__ is not None and not faulthandler.is_enabled():
        faulthandler.enable(sys.__stderr__)
    ignore_closed_output()
    learn_command(sys.argv[1:])  # an error may quote a password from the command line
    with raise_on_termination() as stop_requests:
        code = _run(stop_requests)
    sys.exit(code)


def _run(stop_requests: list[KeyboardInterrupt]) -> int:
    """Run the command, and return its exit code."""
    try:
        code = cli.main(standalone_mode=False)
    except SystemExit:
        if not stop_requests:
            raise
        return exit_code_after(stop_requests[0])  # the command has reported the interrupt itself
    except _NO_ARGUMENTS as help_:
        help_.show()
        return NO_VERDICT
    except BrokenPipeError:
        sys.stderr.close()
        return NO_VERDICT
    except (KeyboardInterrupt, Exception) as error:
        return report_error(error, stop_requests)
    return code if isinstance(code, int) else 0
