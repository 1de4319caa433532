"""Run one straybit command from inside another, in the same process."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from straybit.cli import cli


def run_command(arguments: Sequence[str]) -> int:
    """Run `straybit ARGUMENTS...`, and return its exit code. Errors are raised, not printed."""
    outer_argv = sys.argv
    sys.argv = ["straybit", *arguments]  # a command records its own command line in the journal
    try:
        code = cli.main(arguments, prog_name="straybit", standalone_mode=False)
    except SystemExit as exit_:
        code = exit_.code
    finally:
        sys.argv = outer_argv
    return int(code) if isinstance(code, int) else 0
