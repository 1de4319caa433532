"""The ports on which a driver may reach servers that have several listeners. No I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

_LISTENER = re.compile(r"([\w-]+)\\?://[^,\s]*:(\d+)")  # Java may escape the colons of a property


def ports_to_try(settings: Mapping[str, Sequence[str]]) -> list[dict[str, int]]:
    """Return the ports to try for a driver of a store with several named listeners, such as Kafka.

    For each listener that all nodes have, the result has the port of each service. `settings` has
    each service's lists of `NAME://HOST:PORT`, as Kafka writes them. The last list counts.
    """
    ports = {name: dict(_LISTENER.findall("".join(lists[-1:]))) for name, lists in settings.items()}
    first, *others = ports.values()
    shared = [listener for listener in first if all(listener in other for other in others)]
    return [{name: int(ports[name][listener]) for name in ports} for listener in shared]
