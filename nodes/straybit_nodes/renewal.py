"""Replace the node in a running container with a new one, which is faster than a new container.

`POST /renew` ends the node. Its event loop is closed, and its data is removed.
A new node then starts, with the request's variables added to the container's environment.
Only the imported code is kept. Nodes have no global state, since the simulator runs many at once.
"""

from __future__ import annotations

import gc
import os
import shutil
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec

from straybit_nodes.config import NodeConfig
from straybit_nodes.control import Ask, BadCommandError
from straybit_nodes.serve import run_node

_VARIABLES = msgspec.json.Decoder(dict[str, str])


class RenewableNode:
    """Runs one node after another. `configure` turns an environment into a configuration.

    The variables of the last renewal are kept in `file`, so they outlast a restart.
    """

    def __init__(self, configure: Callable[[Mapping[str, str]], NodeConfig], file: Path) -> None:
        self._configure = configure
        self._file = file
        self._separator = ""
        self._variables: dict[str, str] = {}
        if file.exists():
            self._variables = _VARIABLES.decode(file.read_bytes())

    def run(self) -> None:
        """Block until SIGTERM or SIGINT. Raises OSError and ValueError."""
        while True:
            config = self._configure({**os.environ, **self._variables})
            if not run_node(config, on_renew=self._accept):
                return
            gc.collect()
            shutil.rmtree(config.data_dir)
            self._file.touch(mode=0o600)
            self._file.write_bytes(msgspec.json.encode(self._variables))
            # This line tells a reader of the output where the log of the new node begins.
            sys.stdout.write(f"{self._separator}\n")
            sys.stdout.flush()

    def _accept(self, ask: Ask) -> None:
        variables = ask.get("variables", dict[str, str])
        try:
            self._configure({**os.environ, **variables})
        except ValueError as error:
            raise BadCommandError(400, str(error)) from None
        self._separator = ask.get("separator", str)
        self._variables = variables
