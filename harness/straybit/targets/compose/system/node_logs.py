"""The logs of an application's nodes, as the message of a failure quotes them."""

from __future__ import annotations

from straybit.quoting.complaints import names_a_check
from straybit.targets.compose.callers.watch import CallerWatch
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.evidence.check_advice import describe_new_lines
from straybit.targets.compose.evidence.recent_logs import quote_logs
from straybit.targets.compose.network.node_names import container_of

START_UP_S = 30.0
"""How many seconds at the beginning of a log count as what a node logs at every start."""


class NodeLogs:
    """Separates each node's usual log lines from those that are new after a fault.

    `attached_at` is the Unix time at which the baseline runs begin. Methods raise BackendError.
    """

    def __init__(self, services: ComposeServices, callers: CallerWatch, attached_at: float) -> None:
        self._services = services
        self._callers = callers
        self._attached_at = self._learned_at = attached_at

    def end_baseline(self) -> None:
        """Mark the end of the baseline runs, so that later log lines no longer count as usual."""
        self._learned_at = self._services.clock.unix_now()

    def describe(self, check: str, node: str, *, since: float, event: str) -> str:
        """Quote the unusual lines that a node logged after a fault, for a failure's message.

        Also suggest a pattern by which the description could recognise them as the detection of
        damage.
        """
        container = container_of(node)
        if container not in self._services.names:
            return ""
        if container in self._services.without_log():
            return f"{node} {event}, and has no log."
        before, after = self.split(node, since=since)
        return describe_new_lines(check, node, before, [line for _, line in after], event=event)

    def quote(self, node: str) -> str:
        """Return the end of a node's log under a heading, or an empty string."""
        if container_of(node) in self._services.left_down:  # it has done nothing wrong
            return ""
        id = self._services.id_of(container_of(node))
        return "\n".join(self._services.application.quote_log(f"The log of {node} ends with:", id))

    def quote_since(self, dependent: str, since: float) -> str:
        """Quote the recent logs of a service, and of the services that it calls, except stores.

        Only lines after the time `since` are quoted.
        """
        names = self._callers.behind(container_of(dependent))
        return "\n".join(quote_logs(self._services, names, since))

    def split(self, node: str, *, since: float) -> tuple[list[str], list[tuple[float, str]]]:
        """Return the lines that a node logs without a fault, and those it has logged since a time.

        The first list comes from its start and the baseline runs. The second has each line's time.
        """
        container = container_of(node)
        log = self._services.log(container) if container in self._services.names else []
        before = []
        after = []
        for logged_at, line in log:
            at = self._services.clock.from_unix(logged_at)
            is_start_up = logged_at <= min(self._attached_at, log[0][0] + START_UP_S)
            # Only the baseline runs are sure to have had no rejection.
            is_baseline = self._attached_at < logged_at <= self._learned_at
            if at >= since:
                after.append((at, line))
            elif is_baseline or (is_start_up and not names_a_check(line)):
                before.append(line)
        return before, after
