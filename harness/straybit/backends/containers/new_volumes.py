"""Find and remove the volumes that compose has created for a run. Functions raise EngineError.

`docker compose down --volumes` cannot do that: it takes the named volumes that existed, too,
and it misses an anonymous one that a container has inherited from its predecessor.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

import msgspec

from straybit.backends.containers.engine import Engine, ask_docker

ANONYMOUS_NAME = re.compile("[0-9a-f]{64}")


class NewVolumes(msgspec.Struct, frozen=True):
    """The volumes with these `names`, and the anonymous ones of the containers with a `label`.

    None of the `earlier` volumes counts.
    """

    label: str
    names: frozenset[str]
    earlier: frozenset[str]

    def find(self, engine: Engine) -> frozenset[str]:
        """Return their names. Call this before their containers are removed."""
        mounted = (name for summary in engine.containers(self.label) for name in summary.volumes)
        anonymous = filter(ANONYMOUS_NAME.fullmatch, mounted)
        return self.names.union(anonymous) - self.earlier


def remove_unused(names: Iterable[str]) -> None:
    """Remove those of these volumes that exist, and that no container mounts."""
    unused = ask_docker(["volume", "ls", "--quiet", "--filter=dangling=true"]).split()
    if removable := sorted(set(names).intersection(unused)):
        ask_docker(["volume", "rm", "--force", *removable], what="a volume cannot be removed")
