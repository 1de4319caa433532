"""Runs of pytest, each in a process of its own that is forked from an interpreter
which has done the slow imports.

Imports are most of what a short run costs.
So a forked run loads only the plugins of straybit and xdist, and the proxy
of its check is forked as well.

A `fresh` run has none of these shortcuts: it is `python -m pytest`.
Ask for one if a test depends on the order of
imports, on the seed of `hash`, on other plugins, or on what happens when the interpreter exits.
"""

import gc
import io
import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from functools import cached_property
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from _pytest.config import default_plugins

SLOW_IMPORTS = (
    *(f"_pytest.{name}" for name in default_plugins),
    "redis",
    "straybit.apps.scan.pytest.startup",
    "straybit.pytest_plugin",
    "straybit.pytest_plugin.evidence",
    "straybit.pytest_plugin.recorder",
    "straybit.targets.reference.clusters",
    "straybit.targets.reference.system",
    "straybit.targets.reference.virtual.backend",
    "straybit_faults.proxy.serve",
    "straybit_nodes.gossip.member",
    "xdist.looponfail",
    "xdist.plugin",
)
TEMPLATES = (
    ("check.html.j2", "straybit.apps.scan.report"),
    ("run_junit.xml.j2",),
    ("suite.html.j2",),
    ("suite.md.j2",),
    ("suite.xml.j2",),
    ("run.html.j2",),
    ("summary.md.j2",),
)
FEW_PLUGINS = {
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    "PYTEST_PLUGINS": "straybit.pytest_plugin,xdist.plugin",
}


class WarmPytest:
    """Runs pytest, one run at a time."""

    @cached_property
    def _server(self):
        """The interpreter from which runs are forked."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        return subprocess.Popen([sys.executable, "-P", __file__], text=True, **pipes)

    def run(self, folder, *args, fresh=False, **variables):
        """Run pytest in `folder`, with this process's environment and `variables`,
        and return what `pytester` would.
        """
        env = {**os.environ, "PY_COLORS": "0", **variables}
        env.pop("PYTEST_XDIST_WORKER", None)  # that process is no worker, even if this one is
        began = time.monotonic()
        with TemporaryDirectory() as temporary:
            args = [f"--basetemp={temporary}/tmp", "-p", "no:cacheprovider", *args]
            files = [f"{temporary}/stdout", f"{temporary}/stderr"]
            code = (_run_fresh if fresh else self._run_forked)(str(folder), args, env, files)
            out, err = (Path(file).read_text() for file in files)
        print(out, err)  # for the report of a test that fails
        return pytest.RunResult(code, out.splitlines(), err.splitlines(), time.monotonic() - began)

    def _run_forked(self, folder, args, env, files):
        """Return the exit code of a run.

        If the test is interrupted, end the run, so that the next one can start.
        """
        print(
            json.dumps([folder, args, env | FEW_PLUGINS, files]),
            file=self._server.stdin,
            flush=True,
        )
        pid = int(self._server.stdout.readline())
        try:
            line = self._server.stdout.readline()
        except BaseException:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
            self._server.stdout.readline()
            raise
        return int(line)

    def close(self):
        """End the interpreter, if one was started."""
        if "_server" in vars(self):
            self._server.communicate()


def _run_fresh(folder, args, env, files):
    """Run pytest in a new interpreter, and return its exit code."""
    with Path(files[0]).open("w") as out, Path(files[1]).open("w") as err:
        streams = {"stdin": subprocess.DEVNULL, "stdout": out, "stderr": err}
        return subprocess.call(
            [sys.executable, "-m", "pytest", *args], cwd=folder, env=env, **streams
        )


# -- in the warm interpreter -----------------------------------------------------------------------


class ForkedProxy:
    """The real proxy in a forked process.

    It takes the place of `ProxyProcess`, which starts an interpreter.
    """

    def __init__(self, *, tls_pem=None):
        from straybit_faults.proxy.serve import run_proxy

        self.token = "" if tls_pem is None else "token"
        secrets = None if tls_pem is None else io.BytesIO(b"token\n" + tls_pem)
        owner, self._owned = os.pipe()
        reading, console = os.pipe()
        self._pid = os.fork()
        if not self._pid:
            try:
                os.setsid()
                os.close(self._owned)
                run_proxy(
                    port=0, owner_fd=owner, console=os.fdopen(console, "w"), tls_secrets=secrets
                )
            finally:
                os._exit(0)
        os.close(owner)
        os.close(console)
        with os.fdopen(reading) as said:
            self.address = ("127.0.0.1", int(said.readline().rpartition(":")[2]))

    def disown(self):
        os.close(self._owned)

    def close(self):
        os.close(self._owned)
        os.waitpid(self._pid, 0)


def _warm_up():
    """Do once what most runs would do."""
    from straybit.apps.scan.pytest import network
    from straybit.report.template import template
    from straybit_faults.wires.registry import load_wires

    for name in SLOW_IMPORTS:
        import_module(name)
    for place in TEMPLATES:
        template(*place)
    for part in ("base.html.j2", "story.html.j2", "dump.html.j2", "page.css", "suite.css"):
        template("suite.html.j2").environment.get_template(part)
    list(load_wires())
    network.ProxyProcess = ForkedProxy
    gc.freeze()


def _serve():
    """Fork for each order, and print the child's pid and then its exit code.

    Only children return, with their order.
    """
    for line in sys.stdin:
        if not (pid := os.fork()):
            return json.loads(line)
        print(pid, flush=True)
        print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), flush=True)
    sys.exit()


def _become_pytest(folder, args, env, files):
    """Do what `python -m pytest` does, but exit without freeing every object:
    that would copy the whole interpreter.
    """
    for number, file in enumerate([os.devnull, *files]):
        with Path(file).open("w" if number else "r") as opened:
            os.dup2(opened.fileno(), number)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(env)
    sys.path.insert(0, folder)
    sys.argv = ["pytest", "-Wignore:Module already imported so cannot be rewritten", *args]
    code = pytest.main()
    sys.stdout.flush()
    os._exit(code)


if __name__ == "__main__":
    _warm_up()
    _become_pytest(*_serve())
