"""The programs that the fork server can run for every system:
the proxy, and services started by a command.
"""

from __future__ import annotations

import os
import pwd
import signal
import sys

from straybit_faults.proxy.serve import run_proxy


def proxy(host: str, port: int, wires: list[str], path: list[str]) -> None:
    """Run the proxy server with its API at `host`:`port` until SIGTERM.

    `wires` are imported from `path`.
    """
    sys.path[:] = path
    run_proxy(host, port, wires=wires)


def command(words: list[str], env: dict[str, str], user: str) -> None:
    """Replace this process with a command, in the folder that the first word names.

    Exits with 127 if that fails.
    """
    os.chdir(words[0])
    try:
        signal.signal(
            signal.SIGINT, signal.SIG_DFL
        )  # the fork server ignores it, and a program would inherit that
        if user:
            account = pwd.getpwnam(user)
            os.setgroups([])
            os.setgid(account.pw_gid)
            os.setuid(account.pw_uid)
        os.execvpe(words[1], words[1:], {**os.environ, **env})
    except OSError as error:
        os.write(sys.stderr.fileno(), f"{words[1]}: {error.strerror}\n".encode())
        os._exit(127)
