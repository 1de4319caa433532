"""Read and keep the logs of a test's cluster, whether they are in files or in containers."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from straybit.backends.target_host import TargetHost
from straybit.journal.service_lines import ServiceLine
from straybit.report.pytest_run import format_log, read_logs
from straybit.report.suite.logs import LogFiles
from straybit.target import Backend

if TYPE_CHECKING:
    from straybit.targets.compose.system.host import ComposeHost


class LogReader:
    """Reads what a cluster logs from now on. `home` is the cluster's folder, if it has one."""

    def __init__(self, backend: Backend, home: Path | None) -> None:
        self._backend = backend
        self._began = backend.clock.now()
        self._files = None if home is None else LogFiles(home / "logs")

    def read(self) -> list[ServiceLine]:
        """Return the lines that the cluster has logged so far, timed by the system's clock.

        An error while reading them becomes the last line.
        """
        lines: list[ServiceLine] = []
        try:
            if (host := _compose_host(self._backend)) is not None:
                lines += _container_lines(host, self._began)
            elif self._files is not None:
                lines += self._files.new_lines()
        except Exception as error:  # a report must not change the result of its test
            lines.append(ServiceLine(at_s=None, service="straybit", text=f"no more logs: {error}"))
        return lines


def _compose_host(backend: Backend | None) -> ComposeHost | None:
    """Return a cluster's backend if that runs a compose file, and otherwise None."""
    if not isinstance(backend, TargetHost):
        return None
    from straybit.targets.compose.system.host import ComposeHost  # noqa: PLC0415 - slow, and the reference cluster does not need it

    return backend if isinstance(backend, ComposeHost) else None


def _container_lines(host: ComposeHost, since: float) -> Iterator[ServiceLine]:
    services = host.services
    since_unix = services.clock.unix_now() - (host.clock.now() - since)
    for name in services.names:
        for logged_at, text in services.log(name, after=since_unix):
            yield ServiceLine(at_s=services.clock.from_unix(logged_at), service=name, text=text)


def ends_of_logs(
    backend: Backend | None, home: Path | None, *, max_bytes: int
) -> Iterator[tuple[str, bytes]]:
    """Yield a file name and the last lines for each log of a cluster. Raises OSError."""
    if (host := _compose_host(backend)) is not None:
        for name in host.services.names:
            try:
                data = format_log(host.services.log(name), max_bytes)
            except Exception as error:  # the other containers may still have theirs
                data = f"straybit could not read this log: {error}\n".encode(errors="replace")
            yield f"{name}.log", data
    elif home is not None:
        yield from read_logs(home / "logs", max_bytes)
