"""An orderly restart of one container of a copy, which shows what it does with its files.

Reads show in the time of access. With `relatime`, the kernel only updates one that is old,
so the watched files get a time of access of zero first.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from posixpath import dirname

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.callers.ports import POLL_S, listening_ports
from straybit.targets.compose.containers.activity import is_working
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import CallerSettings
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.disposal import RestartTrace
from straybit.targets.compose.own_data.reader import FileReader
from straybit.waiting import waiting_for
from straybit_faults.disk.census_protocol import UNREAD, FileTimes

SETTLE_S = 2.0
"""How long a program must have been idle before its start counts as finished."""
MAX_BUSY_S = 60.0
"""How long the restart waits for a program that is never idle."""


@dataclass(frozen=True, kw_only=True)
class RestartExperiment:
    """An experiment that restarts the container `name`, to see which files it needs.

    Methods raise BackendError.
    """

    services: ComposeServices
    name: str
    callers: Mapping[str, CallerSettings]
    open_reader: Callable[[], AbstractContextManager[FileReader]]

    def run(self, before: Census, watched: Collection[str]) -> RestartTrace:
        """Restart a working container, and return which `watched` files it has read or written."""
        services, name = self.services, self.name
        if self._find_problems():
            return RestartTrace(why_blind=f"{name} did not work")
        if refusal := services.stop_refusal(service_of(name)):
            return RestartTrace(why_blind=refusal.reason)
        with self.open_reader() as reader:
            marked = reader.mark_unread(watched)

        with waiting_for(f"a restart that shows which files {name} needs"):
            services.stop_together([name], is_patient=True)
            started = int(services.clock.unix_now() * 1e9)
            services.start_together([name])
            # Without a port or a health check, only the last start tells how long that takes.
            touches = (min(one.read, one.written) - before.started for one in marked.values())
            usual_s = min(max(touches, default=0) / 1e9, services.start_timeout_s)
            earliest = LIVE.now() + usual_s
            if not self.await_work():
                return RestartTrace(why_blind=f"{name} did not work after one more restart")
            LIVE.pause(max(0, earliest - LIVE.now()))
            self.await_rest(LIVE.now() + MAX_BUSY_S)

        with self.open_reader() as reader:
            times = reader.list_times({dirname(path) for path in marked})
            weeded = before.find_weeded(reader.take_census(before.storages, before.exempt))
        if len(marked) < len(watched):
            return RestartTrace(weeded=weeded, why_blind="its file system does not record reads")
        return _trace_of(marked, times, started=started, weeded=weeded)

    def await_work(self) -> bool:
        """Wait until a restarted container passes its probes, and return whether it does."""
        services = self.services
        return not await_no_problems(
            self._find_problems,
            LIVE,
            services.start_timeout_s,
            give_up=lambda: services.status(self.name) == "exited",
            every_s=POLL_S,
        )

    def await_rest(self, deadline: float, has_news: Callable[[], bool] = lambda: False) -> bool:
        """Wait until a container's processes are idle, as the sign that its start has finished.

        Probes cannot tell that, since a worker may have none, or pass them early. The wait ends
        early, with True, if the function `has_news` returns true. Otherwise return False, at the
        latest at the `deadline`.
        """
        details = self.services.inspect(self.name)
        busy_at = LIVE.now()
        while not has_news():
            if LIVE.now() > min(deadline, busy_at + SETTLE_S):
                return False
            if is_working(self.services.application.engine, details.id, details.state.pid):
                busy_at = LIVE.now()
            else:
                LIVE.pause(POLL_S)
        return True

    def _find_problems(self) -> list[str]:
        services, name = self.services, self.name
        settings = self.callers.get(service_of(name), CallerSettings())
        if services.status(name) != "running":
            return ["it does not run"]
        if settings.ports and not listening_ports(services, name).issuperset(settings.ports):
            return ["it does not listen"]
        if failure := ContainerHealth(services).describe_failure(name):
            return [failure]
        try:
            answers = [PageClient(services).get(name, page) for page in settings.pages]
        except OSError as error:
            return [str(error)]
        return [f"status {answer.status}" for answer in answers if answer.is_failure]


def _trace_of(
    marked: Mapping[str, FileTimes],
    times: Mapping[str, FileTimes],
    *,
    started: int,
    weeded: Collection[str],
) -> RestartTrace:
    """Work out which files a container's restart read and wrote, from their times before and after.

    It may have renamed a file, so the inode shows whether that was read.
    """
    unread = {(dirname(path), one.inode) for path, one in times.items() if one.read == UNREAD}
    written = {path: one for path, one in times.items() if one.written >= started}
    return RestartTrace(
        unread={path for path, one in marked.items() if (dirname(path), one.inode) in unread},
        written=written.keys(),
        read_after_write={path for path, one in written.items() if one.read > one.written},
        weeded=weeded,
    )
