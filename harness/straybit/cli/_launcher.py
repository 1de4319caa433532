"""The words with which the user has started straybit, such as `uvx --from SOURCE straybit`."""

from __future__ import annotations

import re
import shutil
import sys
from contextlib import suppress
from pathlib import Path

import psutil

from straybit.quoting.patterns import MASK

PROGRAM = "straybit"

_LOGIN_IN_URL = re.compile(r"(https?://)[^/\s]+@", re.IGNORECASE)


def find_launcher() -> list[str]:
    """Return the words that start this same straybit in the user's shell.

    They go into reports, so the login in a URL is masked. Even a name alone may be a token.
    """
    program, *arguments = sys.argv
    if Path(program).name != PROGRAM:
        return [PROGRAM]
    if words := _find_uv(arguments):
        return [_LOGIN_IN_URL.sub(rf"\1{MASK}@", word) for word in words]
    on_path = shutil.which(PROGRAM)
    return [PROGRAM if on_path and Path(on_path).samefile(program) else program]


def _find_uv(arguments: list[str]) -> list[str]:
    """Return the words before our `arguments`, if our parent is uv. It has changed the PATH."""
    with suppress(psutil.Error, ValueError):
        program, *words = psutil.Process(psutil.Process().ppid()).cmdline()
        own, passed = words[: -len(arguments)], words[-len(arguments) :]
        if Path(program).name in ("uv", "uvx") and own and passed == arguments:
            is_uvx = own[:2] == ["tool", "uvx"]  # that is how uvx calls uv
            return ["uvx", *own[2:]] if is_uvx else [Path(program).name, *own]
    return []
