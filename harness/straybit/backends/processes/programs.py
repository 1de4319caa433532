"""The fork server's entry points for the proxy, and for a service that a command starts."""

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


def command(folder: str, argv: list[str], env: dict[str, str], user: str) -> None:
    """Replace this process with a command that runs in `folder`. Exit with 127 if that fails."""
    os.chdir(folder)
    try:
        # The fork server ignores SIGINT, and the command would inherit that.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        if user:
            account = pwd.getpwnam(user)
            os.setgroups([])
            os.setgid(account.pw_gid)
            os.setuid(account.pw_uid)
        os.execvpe(argv[0], argv, {**os.environ, **env})
    except OSError as error:
        os.write(sys.stderr.fileno(), f"{argv[0]}: {error.strerror}\n".encode())
        os._exit(127)
