"""Runs of pytest, each in a process of its own that is forked from an interpreter which has done the slow imports.

Imports are most of what a short run costs. A test that depends on their order, or on the seed of `hash`, asks for a
`fresh` interpreter instead.
"""

import gc
import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from importlib import import_module
from importlib.metadata import entry_points
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from _pytest.config import default_plugins

SLOW_IMPORTS = (
    *(f"_pytest.{name}" for name in default_plugins),
    *(wire.module for wire in entry_points(group="straybit.wires")),
    "redis",
    "straybit.check.plugin",
    "straybit.report.pytest_run",
    "straybit.targets.reference.clusters",
    "straybit.targets.reference.system",
    "straybit.targets.reference.virtual.backend",
)


class WarmPytest:
    """The interpreter from which runs are forked, one at a time."""

    def __init__(self):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self._process = subprocess.Popen([sys.executable, "-P", __file__], text=True, **pipes)

    def run(self, folder, *args, fresh=False, **variables):
        """Run pytest in `folder`, with this process's environment and `variables`, and return what `pytester` would."""
        env = {**os.environ, "PY_COLORS": "0", **variables}
        env.pop("PYTEST_XDIST_WORKER", None)  # that process is no worker, even if this one is
        began = time.monotonic()
        with TemporaryDirectory() as temporary:
            args = [f"--basetemp={temporary}/tmp", "-p", "no:cacheprovider", *args]
            files = [f"{temporary}/stdout", f"{temporary}/stderr"]
            order = {"folder": str(folder), "args": args, "env": env, "files": files, "fresh": fresh}
            print(json.dumps(order), file=self._process.stdin, flush=True)
            code = self._wait(int(self._process.stdout.readline()))
            out, err = (Path(file).read_text() for file in files)
        print(out, err)  # for the report of a test that fails
        return pytest.RunResult(code, out.splitlines(), err.splitlines(), time.monotonic() - began)

    def _wait(self, pid):
        """Return the exit code of a run. If the test is interrupted, end the run, so that the next one can start."""
        try:
            line = self._process.stdout.readline()
        except BaseException:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
            self._process.stdout.readline()
            raise
        return int(line)

    def close(self):
        """End the interpreter."""
        self._process.communicate()


def _serve():
    """Fork for each order, and print the child's pid and then its exit code. Only children return, with their order."""
    for name in SLOW_IMPORTS:
        import_module(name)
    gc.freeze()
    for line in sys.stdin:
        if not (pid := os.fork()):
            return json.loads(line)
        print(pid, flush=True)
        print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), flush=True)
    sys.exit()


def _become_pytest(folder, args, env, files, fresh):
    """Do what `python -m pytest` does."""
    for number, file in enumerate([os.devnull, *files]):
        with Path(file).open("w" if number else "r") as opened:
            os.dup2(opened.fileno(), number)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(env)
    if fresh:
        os.execv(sys.executable, [sys.executable, "-m", "pytest", *args])
    sys.path.insert(0, folder)
    sys.argv = ["pytest", "-Wignore:Module already imported so cannot be rewritten", *args]
    sys.exit(pytest.main())


if __name__ == "__main__":
    _become_pytest(**_serve())
