"""Find the server program of a system, and its version."""

from __future__ import annotations

import re
import shutil
import subprocess
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from straybit.backends import BackendError

VERSION_TIMEOUT_S = 30.0


@dataclass
class Program:
    """A program that has one of these `names`.

    A name that starts with a slash is a glob pattern for a location outside PATH.
    `install` tells the user how to install the program.
    `oldest` is the oldest supported version, and `newest` is the newest supported major version.
    """

    names: tuple[str, ...]
    install: str
    oldest: tuple[int, ...] = (0, 0)
    newest: int = 999

    @cached_property
    def path(self) -> str:
        """The path of the program. Raises BackendError if it is missing."""
        for name in self.names:
            if name.startswith("/"):
                path = max(Path("/").glob(name[1:]), default=None)
                if path is not None:
                    return str(path)
            elif on_path := shutil.which(name):
                return on_path
        raise BackendError(f"there is no {self.names[0]} on PATH; install it: {self.install}")

    @cached_property
    def version(self) -> tuple[int, ...]:
        """The version that the program reports.

        Raises BackendError if the program does not run, or its version is not supported.
        """
        try:
            output = subprocess.run(
                [self.path, "--version"],
                capture_output=True,
                timeout=VERSION_TIMEOUT_S,
                check=False,
            ).stdout
        except (OSError, subprocess.TimeoutExpired) as error:
            raise BackendError(
                f"{self.path} does not run ({error}); install it again: {self.install}"
            ) from None

        match = re.search(r"\d+(\.\d+)+", output.decode(errors="replace"))
        version = tuple(map(int, match[0].split("."))) if match else ()
        if not self.oldest <= version < (self.newest + 1,):
            problem = f"has version {match[0]}" if match else "does not report its version"
            supported = f"{'.'.join(map(str, self.oldest))} to {self.newest}.x"
            raise BackendError(
                f"{self.path} {problem}, and straybit supports {supported}; "
                f"install one: {self.install}"
            )
        return version

    def __str__(self) -> str:
        return f"{Path(self.path).name} {'.'.join(map(str, self.version))}"
