"""The survey of MongoDB."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any

from pymongo import MongoClient

from straybit.chaos.history.survey import Dataset
from straybit.stores.settings import DEFAULT
from straybit.stores.surveyor import (
    MAX_DATABASES,
    OWN_PREFIX,
    ReplicaSurveyor,
    Setting,
)

_INTERNAL_DATABASES = frozenset({"admin", "config", "local"})


def list_databases(client: MongoClient[Any]) -> list[str]:
    """Return the user's, in order."""
    return sorted(set(client.list_database_names()) - _INTERNAL_DATABASES)


@dataclass
class MongodbSurveyor(ReplicaSurveyor):
    """`w` and `journal` are those of the description."""

    request: Callable[[], AbstractContextManager[MongoClient[Any]]]
    w: str | int
    journal: str | bool

    def _admin(self, command: str) -> Mapping[str, Any]:
        with self.request() as client:
            return client.admin.command(command)

    def version(self) -> str:
        """See Surveyor."""
        return str(self._admin("buildInfo")["version"])

    def upstream(self) -> str:
        """See Surveyor."""
        return str(self._admin("isMaster").get("primary", "")).rpartition(":")[0]

    def settings(self) -> Iterator[Setting]:
        """See Surveyor. A set's default applies only to a write without any concern of its own."""
        chosen = {"w": self.w, "j": self.journal}
        concern = {name: value for name, value in chosen.items() if value != DEFAULT}
        is_member = "setName" in self._admin("isMaster")
        yield "replica_set", is_member
        if is_member and not concern:
            concern = self._admin("getDefaultRWConcern").get("defaultWriteConcern", {})
        yield "w", concern.get("w", 1)
        yield "journal", concern.get("j", concern.get("w") == "majority")

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        with self.request() as client:
            databases = list_databases(client)
        for database in databases[:MAX_DATABASES]:
            with self.request() as client:
                names = client[database].list_collection_names(filter={"type": "collection"})
            for name in names:
                if not name.startswith((OWN_PREFIX, "system.")):
                    yield Dataset("collection", f"{database}.{name}", path=(database, name))
        if len(databases) > MAX_DATABASES:
            raise OSError(f"only the first {MAX_DATABASES} databases were opened")
