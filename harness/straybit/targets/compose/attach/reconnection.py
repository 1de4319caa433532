"""Close an application's connections, and help it until its test passes steadily again.

Theory of operation.
Connections that are older than the proxy bypass it, and those that pass it end when it detaches.
Both times, the application is disturbed as by a restart of its database: a pool fails once for
each connection, a simple worker exits, and some clients hang for good.

So the test must pass before anything is closed. After that, a failure is the fault of the closed
connections, and the test is repeated. Services that exit are started again, and callers that stay
broken are restarted. These services are *fragile*: they are restarted after detaching, too, and
the guardian does that if this process is killed.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Collection

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian
from straybit.backends.containers.revival import Revival
from straybit.engine.experiment.command import SLOWDOWN_FACTOR
from straybit.engine.experiment.rerun import BASELINE_LIMIT_S
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.stranded_jobs import time_until_redelivery
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import ComposeLink
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.network.traffic import TEST, ComposeTraffic

MIN_TRIES = 2
"""How often the test must fail before it is blamed, or before services are restarted."""
MAX_FAILING_S = 20.0
"""How long the test may keep failing before straybit stops blaming closed connections.

It still gets `MIN_TRIES` runs.
"""
STEADY_RUNS = 3
MAX_STEADY_RUNS = 10
"""The most runs in a row that must pass while pools may have dead connections."""

STARTING_S = 10.0
"""How long an application that straybit has started may need until its test passes."""
NOT_LISTENING_S = 30.0
"""How long after its start a service that declares a port may begin to listen."""
RETRY_PAUSE_S = 1.0
WATCH_S = 2.0
"""How long the guardian waits for services to exit if no test can show that they work."""

SPARE_S = 15.0
"""The seconds added to a multiple of the test's usual duration, to get its time limit."""

RunTest = Callable[[float], str]
"""A function that runs the test once within a time limit, and returns its failure or ""."""

SERVICES_UNDO = "services"
"""The key under which the cleanup process keeps its action that restarts services."""


class Reconnection:
    """Gets an application working again after straybit has closed its network connections.

    Attaching and detaching the proxy both close them. This repeats the user's test command until
    that passes, and restarts services if it must. Call `begin` after attaching, and `end` to
    detach. Methods raise BackendError and ProxyError.

    If `was_running` is false, straybit has started the application and will stop it. With
    `keeps_connections`, `begin` leaves open those that bypass the proxy.
    """

    def __init__(
        self,
        services: ComposeServices,
        attachment: Attachment,
        guardian: Guardian,
        run_test: RunTest,
        *,
        was_running: bool,
        keeps_connections: bool = False,
    ) -> None:
        self._services = services
        self._attachment = attachment
        self._guardian = guardian
        self._run_test = run_test
        self._was_running = was_running
        self._keeps_connections = keeps_connections
        self._closed: Counter[ComposeLink] = Counter()
        self._failures = 0
        self._failed_at: float | None = None
        self._limit_s = BASELINE_LIMIT_S
        self._clock = attachment.server.clock
        self._created_at = self._clock.unix_now()
        self._fragile: set[str] = set()
        self._servers: set[str] = set()
        """The ids of the containers that listened when the test first passed."""
        self._arrange_revival((), jobs_may_finish=True)

    def begin(self) -> None:
        """Close the connections that bypass the proxy, and wait until the application recovers.

        It has recovered when the user's test command passes again. Raises FailingTestError.
        """
        self._await_first_pass()
        sidecars = self._attachment.sidecars
        self._servers = {one.container_id for one in sidecars if sidecars.listening(one)}
        self._services.forget_finished()
        self._services.forget_past()
        if self._keeps_connections:
            return

        self._arrange_revival(_callers(self._attachment.proxied() + self._attachment.direct()))
        # Detaching will close the connections that pass the proxy. Learn now what that does.
        self._closed = self._attachment.close_proxied() if self._was_running else Counter()
        self._closed += self._attachment.direct()
        self._services.restarts.close_gaps()
        if self._closed:
            self._recover(self._count_unreplaced)
        self._arrange_revival(self._fragile)
        self._services.forget_past()

    def excuses_failure(self) -> bool:
        """Return whether a connection that straybit closed may have failed the user's test command.

        If so, first repeat that command until it passes again.
        """
        if self._failures >= self._closed.total():
            return False
        self._failures += 1
        self._failed_at = time.monotonic()
        self._recover(self._count_unreplaced)
        self._arrange_revival(self._fragile)
        self._services.forget_past()
        return True

    def renew_pools(self) -> bool:
        """Restart a copy's services whose connections straybit has closed; return whether any were.

        Each closed connection in a pool may fail one request, and no probe may send enough of them.
        """
        callers = set(filter(self._services.may_restart, _callers(self._closed)))
        if self._services.copy is None or not callers:
            return False
        self._closed = Counter()
        reason = "a request has failed, and it may still hold connections that straybit has closed"
        self._services.restarts.restart_services(callers, reason)
        self._recover(self._count_unreplaced)
        self._services.forget_past()
        return True

    def reconnect(
        self, links: Collection[str], *, remove_cause: Callable[[], bool] = lambda: False
    ) -> None:
        """Close the connections on the given links, and wait until the application recovers.

        This is for links whose proxy settings have changed. The application has recovered when the
        user's test command passes again. `remove_cause` is called after each failure of that
        command. If it returns True, that failure does not count. Raises FailingTestError.
        """
        self._arrange_revival(self._fragile | _callers(self._attachment.proxied()))
        self._closed |= self._attachment.close_proxied(links)
        self._recover(self._count_unreplaced, remove_cause)
        self._arrange_revival(self._fragile)
        self._services.forget_past()

    def await_stranded_jobs(self, say: Callable[[str], None]) -> None:
        """Wait until message brokers redeliver the jobs that they sent to a closed connection.

        A failed run of the user's test command may have left such jobs unacknowledged.
        """
        if self._failed_at is None:
            return
        messages = ComposeTraffic(self._attachment.server).exchange().messages
        wait_s = time_until_redelivery(messages, failed_ago_s=time.monotonic() - self._failed_at)
        if wait_s:
            say(f"Waiting {wait_s:.0f} s for jobs that went to a closed connection.")
            LIVE.pause(wait_s)

    def end(self) -> None:
        """Detach the proxies, and make sure that the application works as it did before."""
        if not self._was_running:
            self._attachment.close()
            return
        closing = self._attachment.proxied()
        self._attachment.close()
        without_store = self._services.fragile.union(map(service_of, self._services.stalled))
        self._services.restarts.restart_services(
            (self._fragile & _callers(closing)) | without_store,
            "it does not survive a closed connection",
        )
        is_known_to_cope = not self._failures and closing.keys() <= self._closed.keys()
        if _callers(closing) - self._fragile and not is_known_to_cope:
            self._closed, self._failures = closing, 0
            self._recover(lambda: closing.total() if self._failures else 0)
        self._arrange_revival((), watch_s=0.0)

    # -- before anything is closed -----------------------------------------------------------------

    def _await_first_pass(self) -> None:
        tries = 0
        while failure := self._try_test():
            tries += 1
            if self._is_starting():
                ports = self._listening_ports()
                LIVE.wait_until(lambda: self._listening_ports() != ports, RETRY_PAUSE_S)  # noqa: B023 - called at once
            elif tries >= MIN_TRIES:
                raise FailingTestError(failure)

    def _is_starting(self) -> bool:
        for sidecar, ports in self._attachment.sidecars.ask_each("listening"):
            age_s = self._clock.unix_now() - sidecar.started_at
            is_new = not self._was_running and age_s < STARTING_S
            is_silent = sidecar.declares_ports and not ports and age_s < NOT_LISTENING_S
            # Otherwise a service that keeps restarting would always be new.
            if (is_new or is_silent) and sidecar.started_at < self._created_at:
                return True
        return False

    def _listening_ports(self) -> list[list[int]]:
        return [ports for _, ports in self._attachment.sidecars.ask_each("listening")]

    # -- afterwards --------------------------------------------------------------------------------

    def _recover(
        self, count_doubtful: Callable[[], int], remove_cause: Callable[[], bool] = lambda: False
    ) -> None:
        """Repeat the user's test command until it passes several times in a row.

        If it keeps failing, restart the services whose connections straybit has closed.
        `count_doubtful` returns how many dead connections may still be in connection pools.
        """
        restarted: set[str] = set()
        while failure := self._repeat_test(count_doubtful, remove_cause):
            suspects = self._suspects(restarted)
            if not suspects:
                raise self._error_for(failure)
            restarted |= suspects
            self._fragile |= suspects
            self._services.restarts.restart_services(
                suspects, "it has not recovered from a closed connection"
            )

    def _repeat_test(
        self, count_doubtful: Callable[[], int], remove_cause: Callable[[], bool]
    ) -> str:
        """Repeat the user's test command until it passes enough times in a row, and return "".

        If it keeps failing, give up and return its last failure.
        """
        passes = failures = 0
        failing_s = 0.0
        while passes < self._steady_runs(count_doubtful()):
            exits_before = len(self._services.exits())
            self._services.revive()
            LIVE.wait_until(self._are_servers_listening, NOT_LISTENING_S)
            began = time.monotonic()
            failure = self._try_test()
            self._fragile |= {service_of(exit.service) for exit in self._services.exits()}
            if not failure and len(self._services.exits()) == exits_before:
                passes += 1
                continue
            passes = 0
            self._failed_at = time.monotonic()
            if remove_cause():
                continue
            failures += 1
            self._failures += 1
            failing_s += time.monotonic() - began
            is_too_much = failures > self._closed.total() or failing_s > MAX_FAILING_S
            if is_too_much and failures >= MIN_TRIES:
                return failure or f"{self._services.exits()[-1].service} keeps exiting"
        return ""

    def _are_servers_listening(self) -> bool:
        """Return whether all services that had a listening port at the start have one again.

        A service may have restarted after straybit closed its connections, and may have no health
        check.
        """
        if self._attachment.is_closed:
            return True
        sidecars = self._attachment.sidecars
        return all(sidecars.listening(one) for one in sidecars if one.container_id in self._servers)

    def _steady_runs(self, doubtful: int) -> int:
        if not doubtful:
            return 1
        if not self._failures:
            return MIN_TRIES
        return min(max(STEADY_RUNS, 2 * doubtful), MAX_STEADY_RUNS)

    def _unreplaced(self) -> Counter[ComposeLink]:
        """Count, by link, the connections that straybit has closed and no service has reopened."""
        if self._attachment.is_closed:
            return self._closed
        return self._closed - self._attachment.proxied()

    def _count_unreplaced(self) -> int:
        return self._unreplaced().total()

    def _suspects(self, restarted: Collection[str]) -> set[str]:
        """Choose the services to restart next, among those whose connections straybit has closed.

        Services that have not reconnected are chosen first.
        """
        for links in (self._unreplaced(), self._closed):
            callers = {name for name in _callers(links) if self._services.may_restart(name)}
            if untried := callers.difference(restarted):
                return untried
        return set()

    def _error_for(self, failure: str) -> FailingTestError:
        for name in sorted(_callers(self._closed)):
            if refusal := self._services.stop_refusal(name):
                advice = (
                    f"It passed until straybit closed the connections of {name}. "
                    f"A restart may help, but {refusal.reason}. {refusal.advice}."
                )
                return FailingTestError(failure, advice)
        return FailingTestError(failure)

    def _try_test(self) -> str:
        try:
            self._services.reset()
        except EngineError as error:  # the service may be starting
            return str(error)
        began = time.monotonic()
        failure = self._run_test(self._limit_s)
        if not failure and self._limit_s == BASELINE_LIMIT_S:
            self._limit_s = SLOWDOWN_FACTOR * (time.monotonic() - began) + SPARE_S
        return failure

    def _arrange_revival(
        self, restart: Collection[str], *, jobs_may_finish: bool = False, watch_s: float = WATCH_S
    ) -> None:
        """Tell the cleanup which services to start or restart after the proxies have detached.

        The cleanup runs in a process of its own, even if straybit is killed.
        """
        if not self._was_running:
            return
        services = self._services
        revival = Revival(
            running=services.engine_names(services.names),
            restart=services.engine_names(services.restarts.restartable(restart)),
            jobs_may_finish=jobs_may_finish,
            watch_s=watch_s,
        )
        self._guardian.set_undo(SERVICES_UNDO, [revival])


def _callers(links: Collection[ComposeLink]) -> set[str]:
    return {link.caller for link in links} - {TEST}
