"""Kill an abandoned command in a container that has no shell.

The engine cannot kill what `docker exec` has started. So a helper container joins the process
namespace, and kills the processes that have the command's tag in their environment.
Only one helper runs at a time: more would slow the engine down, and make more commands time out.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable

from straybit.backends import BackendError
from straybit.backends.containers.engine import API_TIMEOUT_S, ask_docker
from straybit.backends.containers.owner import OWNER, RUN, this_owner

TAG_VARIABLE = "STRAYBIT_COMMAND"

_LOG = logging.getLogger(__name__)

_KILL_TAGGED = """
import contextlib, os, pathlib, signal, sys

for process in pathlib.Path("/proc").glob("[0-9]*"):
    with contextlib.suppress(OSError):
        environment = (process / "environ").read_bytes()
        if any(tag.encode() in environment for tag in sys.argv[1:]):
            os.kill(int(process.name), signal.SIGKILL)
"""


class CommandReaper:
    """Kills commands in the background. Thread-safe. `find_image` returns one with Python."""

    def __init__(self, find_image: Callable[[], str]) -> None:
        self._find_image = find_image
        self._threads: list[threading.Thread] = []
        self._waiting: dict[str, list[str]] = {}
        self._helper = threading.Lock()
        self._lock = threading.Lock()

    def kill(self, container_id: str, tag: str) -> None:
        """Begin to kill the processes whose `TAG_VARIABLE` is `tag`."""
        thread = threading.Thread(
            target=self._kill_waiting, args=(container_id,), name="straybit-reaper"
        )
        with self._lock:
            self._waiting.setdefault(container_id, []).append(tag)
            thread.start()
            self._threads = [other for other in self._threads if other.is_alive()]
            self._threads.append(thread)

    def wait(self) -> None:
        """Wait for the kills that have begun."""
        for thread in self._threads:
            thread.join()

    def _kill_waiting(self, container_id: str) -> None:
        with self._helper:
            with self._lock:
                tags = self._waiting.pop(container_id, None)
            if tags:
                self._kill(container_id, tags)

    def _kill(self, container_id: str, tags: list[str]) -> None:
        options = [
            *(f"--label={RUN}=straybit-reaper-{tags[0]}", f"--label={OWNER}={this_owner()}"),
            *(f"--pid=container:{container_id}", "--network=none", "--read-only"),
            # The command may belong to any user.
            *("--user=0", "--cap-drop=ALL", "--cap-add=KILL"),
            *("--cap-add=DAC_OVERRIDE", "--cap-add=SYS_PTRACE"),
            *("--rm", "--entrypoint=python3"),
        ]
        arguments = ["-I", "-S", "-c", _KILL_TAGGED, *(f"{TAG_VARIABLE}={tag}" for tag in tags)]
        try:
            ask_docker(
                ["run", *options, self._find_image(), *arguments],
                budget_s=API_TIMEOUT_S,
                what=f"a command may still be running in the container {container_id[:12]}",
            )
        except BackendError as error:
            _LOG.warning("straybit: %s", error)
