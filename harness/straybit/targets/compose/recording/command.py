"""Run the user's script so that its requests go to the recording proxy, and never to the original.

Many clients ignore the variables of a proxy, at least for localhost. So the script gets a network
of its own. Where the system has none, it gets those variables, and one of two safeguards:
the kernel refuses it the original's ports, or the original is not running.
"""

from __future__ import annotations

import subprocess
from collections.abc import Collection, Mapping, Sequence
from contextlib import closing, suppress

from straybit.backends.containers.forwarder import reserve_port
from straybit.backends.containers.route import HOST
from straybit.backends.containers.variables import OwnEnvironment, changed
from straybit.targets.compose.copying.guard.landlock import ConfinedThread
from straybit.targets.compose.recording.exchanges import RecordingError
from straybit.targets.compose.recording.isolation import start_isolated
from straybit.targets.compose.recording.proxy import RecordingProxy

_PROXY_VARIABLES = ("http_proxy", "https_proxy", "all_proxy", "no_proxy")
_WITHOUT_PROXY = dict.fromkeys([*_PROXY_VARIABLES, *map(str.upper, _PROXY_VARIABLES)])


def run_command(
    command: Sequence[str],
    proxy: RecordingProxy,
    *,
    environment: Mapping[str, str],
    original_ports: Collection[int],
) -> int:
    """Run the user's script with its HTTP requests sent through the recording proxy.

    Return its exit code. `original_ports` are those on which the original answers now. Raises
    RecordingError and OSError.
    """
    environment = OwnEnvironment(changed(environment, _WITHOUT_PROXY))
    if isolated := start_isolated(command, proxy.ports, environment):
        process, listeners = isolated
        for listener in listeners:
            proxy.stand_in(listener)
    else:
        process = _start_with_proxy(command, proxy, environment, original_ports)
    with process:
        try:
            return process.wait()
        finally:
            process.kill()


def _start_with_proxy(
    command: Sequence[str],
    proxy: RecordingProxy,
    environment: Mapping[str, str],
    original_ports: Collection[int],
) -> subprocess.Popen[bytes]:
    for port in set(proxy.ports).difference(original_ports):
        with suppress(OSError):  # it is reserved for root, or another program has it
            proxy.stand_in(reserve_port(HOST, port))

    names = ("http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY")
    variables = dict.fromkeys(names, f"http://{proxy.address}")
    variables["no_proxy"] = "<-loopback>"  # Chromium's way to say that nothing is left out

    def start() -> subprocess.Popen[bytes]:
        return subprocess.Popen(["env", *command], env=OwnEnvironment(environment, **variables))

    if not original_ports:
        return start()
    try:
        confined = ConfinedThread(original_ports)
    except OSError:
        raise RecordingError(
            "On this system, straybit cannot keep a command from reaching your own application. "
            "Stop that with `docker compose stop`, and try again: the copy still gets its data. "
            "Or record with a browser."
        ) from None
    with closing(confined):
        return confined.call(start)
