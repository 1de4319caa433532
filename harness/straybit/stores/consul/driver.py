"""The key-value store of Consul's servers."""

from __future__ import annotations

import json
from base64 import b64decode
from collections.abc import Collection, Mapping
from functools import partial
from os.path import commonprefix
from typing import Any, ClassVar, Literal

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.stores.capabilities import LogDriver
from straybit.stores.consul.contents import read_keys
from straybit.stores.consul.survey import ConsulSurveyor
from straybit.stores.driver import FollowerError, LoginError, before_sending
from straybit.stores.http import HttpDriver, StatusError
from straybit.stores.keys import ABSENT_KEY, ranges_of
from straybit.stores.own_data.contents import (
    DatasetReader,
    Parts,
    Sample,
)
from straybit.stores.settings import DEFAULT, StoreSettings

_CHUNK_BYTES = 65_536
_ALIVE = 1
"""The status of a member."""
_READ_REPLICA_TAGS = frozenset({"nonvoter", "read_replica"})


class ConsulSettings(StoreSettings, frozen=True, kw_only=True):
    """`consistency` is the mode of reads."""

    token: str = ""
    consistency: Literal["default", "consistent", "stale"] = "default"

    default_port = 8500
    login_names = ("token",)
    durability: ClassVar[Mapping[str, str]] = {"consistency": "or consistent, stale"}


class ConsulDriver(HttpDriver[ConsulSettings], LogDriver, DatasetReader):
    """Each server takes writes, and passes them on to the leader."""

    settings_type = ConsulSettings
    item_noun = "key"
    refusals: ClassVar[Mapping[int, type[RefusedError]]] = {403: LoginError, 413: RefusedError}

    @property
    def _headers(self) -> dict[str, str]:
        return {"X-Consul-Token": self.settings.token} if self.settings.token else {}

    def _ask(self, method: str, path: str, body: bytes | None = None) -> Any:  # noqa: ANN401 - JSON
        with self._reply(method, f"/v1/{path}", body, self._headers) as reply:
            if reply.status == 404 and "X-Consul-Index" in reply.headers:
                return []
            if reply.status != 200:
                raise StatusError(reply.status, reply.body.decode(errors="replace").strip())
            return json.loads(reply.body)

    def _path(self, key: str, options: str = "") -> str:
        return f"kv/{self.run.name}/{key}?{options}"

    def put(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        if self._ask("PUT", self._path(key), value) is not True:
            raise OSError("Consul has not confirmed the write")

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See ConditionalWriter. Consul compares versions, and no value is ever written twice."""
        version = 0
        if expected is not None:
            with before_sending():
                pairs = self._ask("GET", self._path(key, "consistent"))
            if list(map(_value_in, pairs)) != [expected]:
                raise UnmetError("the key has another value")
            version = pairs[0]["ModifyIndex"]
        if self._ask("PUT", self._path(key, f"cas={version}"), value) is False:
            raise UnmetError("the key has another value")

    def delete(self, key: str) -> None:
        """See Deleter."""
        self._ask("DELETE", self._path(key))

    def get(self, key: str) -> bytes | None:
        """See KeyConnection."""
        mode = "" if self.settings.consistency == DEFAULT else self.settings.consistency
        return next(map(_value_in, self._ask("GET", self._path(key, mode))), None)

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See BatchReader."""
        return {
            pair["Key"].partition("/")[2]: _value_in(pair)
            for prefix in map(commonprefix, ranges_of(keys))
            for pair in self._ask("GET", self._path(prefix, "stale&recurse"))
        }

    def require_leader(self) -> None:
        """See LeaderQuery."""
        if self._statistics().get("leader") != "true":
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        return read_keys(partial(self._ask, "GET"), sample)

    def surveyor(self) -> ConsulSurveyor:
        """See Driver."""
        return ConsulSurveyor(partial(self._ask, "GET"))

    def require_health(self) -> None:
        """See Driver."""
        if not self._statistics().get("leader_addr"):
            raise OSError("it knows no leader")
        alive = [one for one in self._ask("GET", "agent/members") if one["Status"] == _ALIVE]
        servers = [member["Tags"] for member in alive if member["Tags"].get("role") == "consul"]
        if len(servers) < len(self.run.nodes):
            raise OSError(f"it sees {len(servers)} of {len(self.run.nodes)} servers")
        # A server that was removed comes back without a vote, and until then no other may fail.
        meant = sum(_READ_REPLICA_TAGS.isdisjoint(tags) for tags in servers)
        voters = self._statistics("raft").get("latest_configuration", "").count("Suffrage:Voter")
        if voters < meant:
            raise OSError(f"only {voters} of {meant} servers have a vote")

    def _statistics(self, part: str = "consul") -> Mapping[str, str]:
        statistics: dict[str, str] = self._ask("GET", "agent/self")["Stats"][part]
        return statistics

    def remove_data(self) -> None:
        """See Driver."""
        self._ask("DELETE", self._path("", "recurse"))

    def keeps_data_in_memory(self) -> bool:
        """See Driver."""
        return True

    def log_end(self) -> int:
        """See LogDriver."""
        return int(self._statistics("raft")["last_log_index"])

    def log_size(self) -> int | None:
        """See LogDriver."""
        settings = self._ask("GET", "agent/self").get("DebugConfig", {})
        return int(settings.get("RaftTrailingLogs", 0)) or None

    def write_filler(self) -> int:
        """See LogDriver. This is an entry of Raft that stores nothing."""
        self.delete(ABSENT_KEY)
        return 0

    def trim_log(self) -> None:
        """See LogDriver. A server does that for each backup, whose content is not needed."""
        with self._request() as connection:
            connection.request("GET", "/v1/snapshot?stale", headers=self._headers)
            with connection.getresponse() as response:
                while response.read(_CHUNK_BYTES):
                    pass
                if response.status != 200:
                    raise StatusError(response.status, f"no snapshot: {response.reason}")


def _value_in(pair: Mapping[str, Any]) -> bytes:
    return b64decode(pair["Value"] or "")


DRIVER = ConsulDriver
