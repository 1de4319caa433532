"""The visitor: straybit's own container in the networks of a copy, for the user's commands."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from straybit.backends.containers.containers import Containers
from straybit.backends.containers.engine import Engine
from straybit.backends.containers.exec_stream import ExecStream
from straybit.chaos.history.visitor import VISITOR
from straybit.targets.compose.containers.replaying import PROGRAM, VisitorReplayer
from straybit.targets.compose.containers.shells import ContainerShells, UserCommand
from straybit_faults.visit.protocol import Setup

_WITH_STRICT_CURL = ("prepare", "write", "read")
_STRICT_CURL = r"""
curl() {
    local reply=$HOME/.reply-$BASHPID words
    command curl --silent --show-error "$@" --no-fail --fail-with-body >"$reply"
    local status=$?
    if ((status == 0)); then
        cat "$reply"
    elif [[ -s $reply ]]; then
        read -rd '' -a words < <(head -c 20000 "$reply" | sed 's/<[^>]*>/ /g')
        words="${words[*]:0:16}"
        echo "The reply begins with: ${words:0:300}" >&2
    fi
    rm -f "$reply"
    return $status
}
export -f curl
"""
"""A shell function that makes `curl` fail on an HTTP error.

A line that was copied from a browser would take an error's page for a success.
"""


class Visitor(Containers):
    """The visitor's container, in which the user's commands run.

    No fault hits it, so its events are not followed.
    """

    def __init__(self, engine: Engine, id: str) -> None:
        super().__init__(engine, label="")
        self._containers = {VISITOR: id}
        self.add([VISITOR])
        self._shells = ContainerShells(engine, self)
        self._start_replayer = partial(
            ExecStream, engine, id, PROGRAM, environment={}, has_input=True, separates_errors=True
        )
        self._replayers: list[VisitorReplayer] = []

    def replay(self, setup: Setup) -> VisitorReplayer:
        """Return an object that replays recorded HTTP requests from the visitor's container.

        It is closed together with the visitor.
        """
        self._replayers.append(VisitorReplayer(self._start_replayer, setup))
        return self._replayers[-1]

    def run(self, command: UserCommand) -> str:
        """Run a user's command in the visitor, and return its output. Raises EngineError.

        The shell is bash, for which a browser's "Copy as cURL" quotes.
        """
        if command.key in _WITH_STRICT_CURL:
            options = "set -o pipefail\n" if command.key == "write" else ""
            command = replace(command, text=f"{_STRICT_CURL}{options}{command.text}")
        return self._shells.run(VISITOR, replace(command, shell="bash"))

    def close(self) -> None:
        """End straybit's shells in the visitor, and the processes that replay recorded requests."""
        for replayer in self._replayers:
            replayer.close()
        self._shells.close()
        super().close()
