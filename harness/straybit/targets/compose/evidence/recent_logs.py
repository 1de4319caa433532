"""Quote what the services of the application have logged since a fault."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator

from straybit.quoting.complaints import SERVICE_LOGS
from straybit.quoting.excerpts import remove_colours
from straybit.targets.compose.containers.group import quote_end
from straybit.targets.compose.containers.services import ComposeServices

MAX_QUOTED_SERVICES = 3
TELLING_REPEATS = 3


def lines_since(services: ComposeServices, name: str, since: float) -> list[str]:
    """Return a container's log lines since a time on the monotonic clock. Raises BackendError."""
    return [line for at, line in services.log(name) if services.clock.from_unix(at) >= since]


def quote_logs(services: ComposeServices, names: Iterable[str], since: float) -> Iterator[str]:
    """Yield the last log lines since a fault, for the first few of the given containers.

    Repeated lines are left out. Raises BackendError.
    """
    for name in list(names)[:MAX_QUOTED_SERVICES]:
        lines = without_repetitions(lines_since(services, name, since))
        if quoted := quote_end(f"Since the fault, {name} has logged:", "\n".join(lines)):
            yield from quoted
        elif name not in services.without_log():
            yield f"Since the fault, {name} has logged nothing."


def quote_repeated_error(
    services: ComposeServices, names: Iterable[str], fault_at: float, *, since: float
) -> str:
    """Quote the error that the containers have logged most often after `since`, or return "".

    Only errors that were not logged before the fault count.
    """
    counts: Counter[tuple[str, str]] = Counter()
    examples = {}
    usual = set()
    for name in names:
        for logged_at, line in services.log(name):
            if complaint := SERVICE_LOGS.detect(remove_colours(line), name):
                at = services.clock.from_unix(logged_at)
                if at < fault_at:
                    usual.add(complaint.kind)
                elif at >= since and complaint.kind not in usual:
                    counts[complaint.kind] += 1
                    examples[complaint.kind] = complaint
    for kind, count in counts.most_common(1):
        if count >= TELLING_REPEATS:
            return f'{examples[kind].service} keeps logging "{examples[kind].brief}"'
    return ""


def without_repetitions(lines: Iterable[str]) -> list[str]:
    """Drop repeated log lines, keeping the last of those that differ only in their numbers.

    Such lines come after each probe or each start.
    """
    last: dict[str, str] = {}
    for line in lines:
        pattern = re.sub(r"\d+", "", line)
        last.pop(pattern, None)
        last[pattern] = line
    return list(last.values())
