"""A long-lived `sh` in a container, in which a command costs a fork instead of a `docker exec`.

Theory of operation.
The container runs the pipeline `supervise | sh`, which needs no file and no other program.
The supervisor passes our requests on to the shell, and so is never busy with a command.
When its input ends, it ends every process that the shell has started.
Closing the connection is therefore all the cleanup there is, and works even after `kill -9`.
In a paused container, it takes effect when the container is resumed.

Each command is a new process with its own pipe, so it cannot affect the next one.
The shell prints three marks: before the command, at its exit, and when its pipe has closed.
The last one is late if a background job still has the pipe.
"""

from __future__ import annotations

import re
import secrets
import shlex
from collections.abc import Sequence

from straybit.backends.containers.command_run import CommandRun
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.exec_stream import ExecStream

LATE_OUTPUT_S = 2.0
"""How long to wait for the output of background jobs, as `docker exec` does."""
MAX_MARK_BYTES = 64

_SUPERVISOR = r"""
unset STRAYBIT_SHELL

is_ours() {
    case " $ours " in *" $1 "*) return 0 ;; esac
    return 1
}

# Set `alive` to the processes in our session, and their descendants.
# dash reads byte by byte, so the file of any other process is read only once.
find_processes() {
    alive=
    known=$ours
    for folder in /proc/[0-9]*; do
        pid=${folder#/proc/}
        eval "set -- \$straybit_stat_$pid"
        if [ $# = 0 ] || is_ours "$pid"; then
            read -r line <"$folder/stat" || continue
            set -- ${line##*) }
            eval "straybit_stat_$pid=\"\$1 \$2 \$3 \$4\""
        fi
        state=$1 parent=$2 session=$4
        if ! is_ours "$pid"; then
            is_ours "$parent" || is_ours "$session" || continue
            ours="$ours $pid"
        fi
        if [ "$state" != Z ] && [ "$pid" != $$ ] && [ "$pid" != "$supervisor" ]; then
            alive="$alive $pid"
        fi
    done
    [ "$known" = "$ours" ] || find_processes
}

# On SIGINT, a shell waits for its child before it exits. SIGKILL leaves the child to process 1,
# which may never reap it, or may take it for a crash of its own child.
end_processes() {
    read -r supervisor line </proc/self/stat
    ours=$$
    for signal in INT 0 0 0 0 KILL KILL KILL; do
        find_processes
        [ -n "$alive" ] || return
        kill -$signal $alive
        sleep 0.1
    done
}

supervise() {
    while IFS= read -r line; do
        printf '%s\n' "$line"
    done
    exec >/dev/null 2>&1
    end_processes
}

supervise | sh
"""

_SETUP = r"""
trap exit INT

command -v cat >/dev/null || cat() {
    while IFS= read -r line; do
        printf '%s\n' "$line"
    done
}

# The arguments are the prefix of the marks, and the words of the command.
straybit_run() {
    echo "$1 began 0"
    {
        trap exit INT
        (shift; exec "$@")
        echo "$1 exited $?"
    } </dev/null 2>&1 | cat
    echo "$1 closed 0"
}
"""


class NoShellError(EngineError):
    """The shell has exited or could not start, so the command has not run."""


class ContainerShell:
    """Runs one command at a time. Methods raise EngineError, after which it must be closed."""

    def __init__(self, engine: Engine, container_id: str) -> None:
        # As an argument, the script could match the `pgrep -f` of a health command.
        self._stream = ExecStream(
            engine,
            container_id,
            ["sh", "-c", 'eval "$STRAYBIT_SHELL"'],
            environment={"STRAYBIT_SHELL": _SUPERVISOR},
            has_input=True,
        )
        self._stream.write(_SETUP.encode())
        self._prefix = secrets.token_hex(16)
        self.is_free = True
        """False if a background job of the last command may still print."""

    def run(self, words: Sequence[str], run: CommandRun) -> int:
        """Run a program, leave its output in `run`, and return its exit code."""
        request = shlex.join(["straybit_run", self._prefix, *words])
        self._stream.write(f"{request}\n".encode())
        if self._take_mark("began", run) is None:
            run.output.clear()
            raise NoShellError("its shell has exited")
        exit_code = self._take_mark("exited", run)
        if exit_code is None:
            raise EngineError("it was killed, or the container has exited")
        self._read_late_output(run)
        return exit_code

    def _read_late_output(self, run: CommandRun) -> None:
        """Wait for background jobs. The command has finished, so its time limit does not apply."""
        late = CommandRun(LATE_OUTPUT_S)
        late.output = run.output
        try:
            self.is_free = self._take_mark("closed", late) is not None
        except EngineError:
            self.is_free = False

    def _take_mark(self, event: str, run: CommandRun) -> int | None:
        """Wait for a mark, cut it out, and return its number; None if the shell has exited."""
        pattern = re.compile(rf"{self._prefix} {event} (\d+)\n".encode())
        searched = 0
        while not (mark := pattern.search(run.output, searched)):
            if self._stream.has_ended:
                return None
            searched = max(0, len(run.output) - MAX_MARK_BYTES)
            run.read(self._stream)
        number = int(mark[1])
        # Before the command, only the shell itself can have printed, such as a warning.
        start = 0 if event == "began" else mark.start()
        del run.output[start : mark.end()]
        return number

    def close(self) -> None:
        """Tell the shell to end its processes and exit. This does not wait."""
        self._stream.close()

    def has_exited(self) -> bool:
        """Return whether it has finished what `close` has told it to do."""
        try:
            return self._stream.exit_code() is not None
        except EngineError:  # the engine has forgotten it
            return True
