"""etcd 3.4 and newer, through the JSON gateway on its client port."""

from __future__ import annotations

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from http.client import HTTPConnection
from typing import Any, ClassVar, Literal

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.limits import Limit
from straybit.stores.capabilities import BackupPlanner, BackupStressor, LogDriver
from straybit.stores.driver import FollowerError, LoginError
from straybit.stores.etcd.backup import backup_values
from straybit.stores.etcd.contents import read_keys, summarize_keys
from straybit.stores.etcd.survey import EtcdSurveyor
from straybit.stores.http import HttpDriver, HttpReply, StatusError, exchange
from straybit.stores.keys import ABSENT_KEY, BATCH, ranges_of
from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.contents import (
    Parts,
    Sample,
    Summarizer,
)
from straybit.stores.references import LoginSource
from straybit.stores.settings import StoreSettings

TOKEN_LIFETIME_S = 60.0
"""A connection logs in again after resting this long. By default, a token lasts for 5 minutes."""

_WINDOW_SINCE = (3, 6)
_MAX_WINDOW_LAG = 100
"""A member trims its log after more entries than this: `memorySnapshotCount` in etcd's source."""
_QUOTA = re.compile(rb"(?m)^etcd_server_quota_backend_bytes (\S+)")


class EtcdSettings(StoreSettings, frozen=True, kw_only=True):
    """As for etcdctl, `user` may also be `NAME:PASSWORD`."""

    user: str = ""
    password: str = ""
    consistency: Literal["linearizable", "serializable"] = "linearizable"

    default_port = 2379
    durability: ClassVar[Mapping[str, str]] = {
        "consistency": "or serializable, which lets each member answer alone"
    }


class EtcdDriver(HttpDriver[EtcdSettings], LogDriver, BackupPlanner, BackupStressor, Summarizer):
    """Each member takes writes, and passes them on to the leader."""

    settings_type = EtcdSettings
    item_noun = "key"
    # etcd has no other reason to find our requests invalid. At its quota, it fails a stored put.
    refusals: ClassVar[Mapping[int, type[RefusedError]]] = dict.fromkeys(
        [400, 401, 403], LoginError
    )
    max_idle_s = TOKEN_LIFETIME_S
    max_batch = BATCH

    def _open(self) -> HTTPConnection:
        connection = super()._open()
        self._headers: dict[str, str] = {}
        name, _, password = self.settings.user.partition(":")
        if name:
            login = json.dumps({"name": name, "password": self.settings.password or password})
            reply = exchange(connection, "POST", "/v3/auth/authenticate", login.encode(), {})
            self._headers["Authorization"] = _result_in(reply)["token"]
        return connection

    def ask(self, path: str, request: object = None) -> Any:  # noqa: ANN401 - JSON
        """POST a request to a path, or GET it."""
        self._connected()
        method, body = ("GET", None) if request is None else ("POST", json.dumps(request).encode())
        try:
            with self._reply(method, path, body, self._headers) as reply:
                return _result_in(reply)
        except LoginError:
            self._disconnect()  # the token may have expired
            raise

    def _key(self, key: str) -> str:
        return _encode(f"{self.run.name}/{key}".encode())

    def _range(self, first: str, last: str) -> dict[str, str]:
        return {"key": self._key(first), "range_end": self._key(f"{last}~")}

    def backup_values(self, source: LoginSource) -> Mapping[str, str]:
        """See BackupPlanner."""
        port = self.settings.port_of(self.node.name)
        is_known = port == self.settings.default_port or source.first_variable("ETCDCTL_ENDPOINTS")
        endpoint = "" if is_known else f"--endpoints 127.0.0.1:{port}"
        return {"endpoint": endpoint, **backup_values(source, needs_login=bool(self.settings.user))}

    def put(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        self.ask("/v3/kv/put", {"key": self._key(key), "value": _encode(value)})

    def add_many(self, values: Mapping[str, bytes]) -> None:
        """See KeyConnection."""
        puts = [{"key": self._key(key), "value": _encode(value)} for key, value in values.items()]
        if len(puts) == 1:
            self.ask("/v3/kv/put", puts[0])
        else:
            self.ask("/v3/kv/txn", {"success": [{"request_put": put} for put in puts]})

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See ConditionalWriter."""
        condition = {"target": "CREATE", "create_revision": "0"}
        if expected is not None:
            condition = {"target": "VALUE", "value": _encode(expected)}
        put = {"request_put": {"key": self._key(key), "value": _encode(value)}}
        transaction = {"compare": [{"key": self._key(key), **condition}], "success": [put]}
        if not self.ask("/v3/kv/txn", transaction).get("succeeded"):
            raise UnmetError("the key has another value")

    def delete(self, key: str) -> None:
        """See Deleter."""
        self.ask("/v3/kv/deleterange", {"key": self._key(key)})

    def get(self, key: str) -> bytes | None:
        """See KeyConnection."""
        is_local = self.settings.consistency == "serializable"
        return self._values({"key": self._key(key), "serializable": is_local}).get(key)

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See BatchReader."""
        values = {}
        for first, last in ranges_of(keys):
            values.update(self._values({**self._range(first, last), "serializable": True}))
        return values

    def _values(self, request: Mapping[str, object]) -> dict[str, bytes]:
        values = {}
        for pair in self.ask("/v3/kv/range", request).get("kvs", ()):
            key = b64decode(pair.get("key", "")).decode(errors="replace").partition("/")[2]
            values[key] = b64decode(pair.get("value", ""))
        return values

    def require_leader(self) -> None:
        """See LeaderQuery."""
        status = self.ask("/v3/maintenance/status", {})
        if status.get("leader") != status["header"]["member_id"]:
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        return read_keys(self.ask, sample)

    def summarize(
        self, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
    ) -> Buckets:
        """See Summarizer."""
        return summarize_keys(self.ask, count=count, timeout_s=timeout_s)

    def surveyor(self) -> EtcdSurveyor:
        """See Driver."""
        return EtcdSurveyor(self.ask)

    def require_health(self) -> None:
        """See Driver. The member checks its alarms, and makes a read that needs a quorum."""
        self.ask("/health")

    def remove_data(self) -> None:
        """See Driver."""
        self.ask("/v3/kv/deleterange", self._range("", ""))

    def find_limits(self) -> Iterator[Limit]:
        """See Driver. At its quota, the cluster takes no writes until an operator steps in."""
        with self._reply("GET", "/metrics", None, {}) as reply:
            quota = _QUOTA.search(reply.body)
        if quota is None:
            raise RefusedError("its /metrics do not show --quota-backend-bytes")
        used = int(self.ask("/v3/maintenance/status", {})["dbSize"])
        if (size := int(float(quota[1]))) > 0:  # a negative one turns it off
            yield Limit("--quota-backend-bytes", size, used)

    def keeps_data_in_memory(self) -> bool:
        """See Driver. That is its index of all revisions, and the end of its log."""
        return True

    def churn(self) -> None:
        """See BackupStressor. This drops all older revisions, on every member."""
        revision = self.ask("/v3/maintenance/status", {})["header"]["revision"]
        try:
            self.ask("/v3/kv/compaction", {"revision": revision})
        except RefusedError as error:
            if "has been compacted" not in str(error):
                raise

    def log_end(self) -> int:
        """See LogDriver."""
        return int(self.ask("/v3/maintenance/status", {})["raftIndex"])

    def window_end(self) -> int | None:
        """See LogDriver. Older versions trim their log only when they save a snapshot."""
        status = self.ask("/v3/maintenance/status", {})
        major, minor, *_ = status["version"].split(".")
        if (int(major), int(minor)) < _WINDOW_SINCE:
            return None
        return int(status.get("raftAppliedIndex", 0)) - _MAX_WINDOW_LAG

    def write_filler(self) -> int:
        """See LogDriver. This is an entry of Raft, but unlike a put, it leaves no revision."""
        self.delete(ABSENT_KEY)
        return 0


def _encode(data: bytes) -> str:
    return b64encode(data).decode()


def _result_in(reply: HttpReply) -> Any:  # noqa: ANN401 - JSON
    if reply.status == 200:
        return json.loads(reply.body)
    message = reply.body.decode(errors="replace").strip()
    with suppress(ValueError, KeyError, TypeError):
        message = json.loads(message)["message"]
    raise StatusError(reply.status, message)


DRIVER = EtcdDriver
