"""A mock of a host outside an application, and a look at what straybit has left in the engine."""

import json
import socketserver
import subprocess
import threading
from contextlib import contextmanager

from tenacity import Retrying, retry_if_result, stop_after_delay, wait_fixed

WHO = "$$(grep -q -e -copy- -e /files /proc/self/mountinfo && echo copy || echo own)"
"""In a compose file, a shell word that tells a container of a copy by its volumes or private disks."""


def docker(*words):
    return subprocess.run(["docker", *words], capture_output=True, text=True, check=True).stdout


def eventually(is_true, timeout_s):
    waiting = {"stop": stop_after_delay(timeout_s), "wait": wait_fixed(0.05)}
    Retrying(retry=retry_if_result(lambda result: not result), **waiting)(is_true)


def host_address(project):
    """Return the address of the engine's host in the project's network, which must exist."""
    (network,) = json.loads(docker("network", "inspect", f"{project.name}_default"))
    return network["IPAM"]["Config"][0]["Gateway"]


@contextmanager
def mock_host(address):
    """Yield a port, and the list of what has been sent to it. It answers as Redis does."""
    calls = []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            calls.append(self.request.recv(1000).decode())
            self.request.sendall(b"+PONG\r\n")

    with socketserver.ThreadingTCPServer((address, 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_address[1], calls
        finally:
            server.shutdown()


def leftovers(project):
    """Return the runs of a project that still have a container, a volume or a network."""
    template = '--format={{.Label "straybit.run"}}'
    kinds = (["ps", "--all"], ["volume", "ls"], ["network", "ls"])
    runs = {run for kind in kinds for run in docker(*kind, template).split()}
    volumes = docker("volume", "ls", "--quiet").split()  # one may have lost its labels
    runs.update(f"straybit-{name}" for name in volumes if name.startswith(f"{project.name}-copy-"))
    return {run for run in runs if run.startswith(f"straybit-{project.name}-")}
