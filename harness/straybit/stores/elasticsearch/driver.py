"""An index of Elasticsearch or OpenSearch. It has one shard, whose primary is the leader.

Any node takes a write, passes it on to the primary, and repeats it if that connection breaks.
So hardly any error proves that a write had no effect: it may even conflict with itself.
"""

from __future__ import annotations

import json
import re
from base64 import b64encode
from collections.abc import Collection, Iterator, Mapping
from functools import partial
from http.client import HTTPConnection
from typing import Any, ClassVar, NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.keys import RelayedValues
from straybit.chaos.workload.connections.limits import Limit
from straybit.stores.capabilities import Flusher, LateSaver
from straybit.stores.driver import FollowerError, LoginError, before_sending
from straybit.stores.elasticsearch.contents import read_index
from straybit.stores.elasticsearch.room import find_aliases, find_flood_stage
from straybit.stores.elasticsearch.settings import (
    ElasticsearchSettings,
    IndexSettings,
    users_settings,
)
from straybit.stores.elasticsearch.survey import ElasticsearchSurveyor
from straybit.stores.http import HttpDriver, StatusError
from straybit.stores.keys import batches_of
from straybit.stores.listeners import Listener
from straybit.stores.own_data.contents import (
    DatasetReader,
    Parts,
    Sample,
)

_NO_INDEX = "index_not_found_exception"
_DENIED = (403, "security_exception")
"""A read-only index has the same status."""
_DATA_ROLES = frozenset({"data", "data_content"})
"""A node needs one of these to get a copy of a new index."""
_ALWAYS_LOCAL_SINCE = (9, 2)
"""From this version, Elasticsearch answers with its own state, and deprecates `?local`."""
_FIXED_SETTINGS = {
    "index.hidden": "true",  # from the searches of all indices
    "index.number_of_shards": "1",
    "index.auto_expand_replicas": "false",
    "index.default_pipeline": "_none",
    "index.final_pipeline": "_none",
}
"""These override a template that matches every index."""
_MAPPINGS = {
    "_source": {"enabled": True},
    "properties": {"value": {"type": "keyword", "index": False, "doc_values": False}},
}

_Json = Mapping[str, Any]


class _ServerError(StatusError):
    """An error with a `type`, for a whole request or for one of its documents."""

    def __init__(self, status: int, error: _Json) -> None:
        super().__init__(status, f"{error.get('type')}: {error.get('reason')}")
        self.type = error.get("type")


class _Copy(NamedTuple):
    """A copy of the shard. `node` is None while it is unassigned."""

    node: str | None
    is_primary: bool
    is_active: bool


class _ClusterState(NamedTuple):
    """What one node knows. Nodes are given by their ids. Without the index, there are no copies."""

    uuid: str
    master: str | None
    node_count: int
    copies: list[_Copy]


class ElasticsearchDriver(HttpDriver[ElasticsearchSettings], Flusher, LateSaver, DatasetReader):
    """Uses only the requests that both stores have."""

    settings_type = ElasticsearchSettings
    item_noun = "document"
    refusals: ClassVar[Mapping[int, type[RefusedError]]] = {401: LoginError, 413: RefusedError}

    _has_index = False
    _version: tuple[int, ...] = ()
    _settled_state = "", False
    """The state of the cluster, and the kind of trial, for which the index has its settings."""

    def _open(self) -> HTTPConnection:
        self._has_index = False
        self._version = ()  # the node may have been upgraded
        return super()._open()

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        if isinstance(error, _ServerError) and (error.status, error.type) == _DENIED:
            return LoginError(str(error))
        return super()._as_refusal(error)

    def _ask(self, method: str, path: str, body: _Json | None = None, *, allow: str = "") -> _Json:
        """Return the reply, or nothing after an error of the type `allow`."""
        headers = {"Content-Type": "application/json"}
        if self.settings.password:
            headers["Authorization"] = f"Basic {b64encode(self.settings.login.encode()).decode()}"
        content = None if body is None else json.dumps(body).encode()
        with self._reply(method, f"/{path}", content, headers) as reply:
            try:
                return _parse_reply(reply.status, reply.body.decode(errors="replace"))
            except _ServerError as error:
                if error.type != allow:
                    raise
                return {}

    # -- documents ---------------------------------------------------------------------------------

    def _write(self, method: str, key: str, value: bytes | None, condition: str = "") -> None:
        with before_sending():
            self._require_index()
        # Without a timeout, the node would keep trying for a minute after the client has left.
        path = f"{self.run.name}/_doc/{key}?timeout={self.timeout_s * 1000:.0f}ms{condition}"
        # Not Base64, since faults look for the value in messages and files.
        body = None if value is None else {"value": value.decode("latin-1")}
        result = self._ask(method, path, body).get("result")
        if result not in ("created", "updated", "deleted", "not_found"):
            raise OSError(f"the result of the write is {result}")

    def put(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        self._write("PUT", key, value)

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See ConditionalWriter. The server compares versions, and no value is written twice."""
        with before_sending():
            (document,) = self._documents([key])
            if _value_in(document) != expected:
                raise UnmetError("the key has another value")
        condition = "&op_type=create"
        if expected is not None:
            number, term = document.get("_seq_no"), document.get("_primary_term")
            condition = f"&if_seq_no={number}&if_primary_term={term}"
        self._write("PUT", key, value, condition)

    def delete(self, key: str) -> None:
        """See Deleter."""
        self._write("DELETE", key, None)

    def get(self, key: str) -> bytes | None:
        """See KeyConnection. The node chooses a copy."""
        (document,) = self._documents([key])
        return _value_in(document)

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See BatchReader. With `_local`, another copy would answer for a failed one."""
        needs_copy = self._needs_copy()
        options = "?preference=_only_local" if needs_copy else ""
        values = {}
        for batch in batches_of(keys):
            for key, document in zip(batch, self._documents(batch, options), strict=True):
                if (value := _value_in(document)) is not None:
                    values[key] = value
        return values if needs_copy else RelayedValues(values)

    def _needs_copy(self) -> bool:
        """Return False only if every copy works, and is on another node."""
        copies = self._state().copies
        own_id = self._own_id()
        return not copies or any(copy.node == own_id or not copy.is_active for copy in copies)

    def _documents(self, keys: list[str], options: str = "") -> list[_Json]:
        reply = self._ask("POST", f"{self.run.name}/_mget{options}", {"ids": keys})
        documents: list[_Json] = reply.get("docs", [])
        if len(documents) != len(keys):
            raise OSError(f"the reply has {len(documents)} of {len(keys)} documents")
        return documents

    # -- the index ---------------------------------------------------------------------------------

    def _require_index(self) -> None:
        if self._has_index:
            return
        state = self._state()
        if not state.copies:
            self._require_peers(state)
            settings = {**_FIXED_SETTINGS, **self._wanted_settings(self._indices())}
            body = {"settings": settings, "mappings": _MAPPINGS}
            self._ask("PUT", self.run.name, body, allow="resource_already_exists_exception")
        self._has_index = True

    def _indices(self) -> _Json:
        return self._ask("GET", "_settings?flat_settings&expand_wildcards=open,hidden")

    def _wanted_settings(self, indices: _Json) -> IndexSettings:
        nodes = self._ask("GET", "_nodes/_all/process").get("nodes", {})
        self._require_count(len(nodes))
        data_nodes = sum(not _DATA_ROLES.isdisjoint(node["roles"]) for node in nodes.values())
        settings = self.settings
        counted = {name: index for name, index in indices.items() if not settings.is_exempt(name)}
        users = users_settings(lambda path: self._ask("GET", path), counted)
        # An older description keeps its verdicts, including a failover that fails for one copy.
        may_fail_over = settings.check_own_data and not self.run.stops_all
        return settings.for_index(users, data_nodes, may_fail_over=may_fail_over)

    def _update_index(self) -> None:
        """Follow the user's settings. A job or the application may install them at any time."""
        indices = self._indices()
        current = indices.get(self.run.name, {}).get("settings", {})
        wanted = self._wanted_settings(indices)
        if changes := {name: value for name, value in wanted.items() if current.get(name) != value}:
            self._ask("PUT", f"{self.run.name}/_settings", changes)

    def find_listeners(self) -> Iterator[Listener]:
        """See Driver."""
        simulated = self._ask("POST", f"_index_template/_simulate_index/{self.run.name}")
        legacy = self._ask("GET", "_template?filter_path=-*.mappings")
        return find_aliases(self.run.name, simulated=simulated, legacy=legacy)

    def find_limits(self) -> Iterator[Limit]:
        """See Driver."""
        cluster = self._ask("GET", "_cluster/settings?include_defaults&flat_settings")
        for node in self._ask("GET", "_nodes/_local/stats/fs").get("nodes", {}).values():
            if disk := node.get("fs", {}).get("total"):
                yield from find_flood_stage(cluster, disk)

    def flush(self) -> None:
        """See Flusher."""
        self._ask("POST", f"{self.run.name}/_flush")

    def save_folder(self) -> str:
        """See LateSaver. With `async`, new writes stay in memory until the next sync."""
        for node in self._ask("GET", "_nodes/_local/stats/fs").get("nodes", {}).values():
            for folder in node.get("fs", {}).get("data", ()):
                return str(folder["path"])
        return ""

    def remove_data(self) -> None:
        """See Driver."""
        self._ask("DELETE", self.run.name, allow=_NO_INDEX)

    # -- the cluster -------------------------------------------------------------------------------

    def _own_id(self) -> str:
        for node_id in self._ask("GET", "_nodes/_local/process").get("nodes", ()):
            return str(node_id)
        raise OSError("it does not report its id")

    def _own_version(self) -> tuple[int, ...]:
        if not self._version:
            for node in self._ask("GET", "_nodes/_local/process").get("nodes", {}).values():
                numbers = re.findall(r"\d+", node.get("version", ""))
                self._version = tuple(map(int, numbers))
        return self._version

    def _state(self) -> _ClusterState:
        path = f"_cluster/state/version,master_node,nodes,routing_table/{self.run.name}"
        if self._own_version() < _ALWAYS_LOCAL_SINCE:
            path += "?local"
        state = self._ask("GET", path)
        try:
            index = state["routing_table"]["indices"].get(self.run.name)
            copies = [
                _Copy(copy["node"], copy["primary"], copy["state"] in ("STARTED", "RELOCATING"))
                for copy in (index["shards"]["0"] if index else ())
            ]
            master = state.get("master_node") or state.get("cluster_manager_node")
            return _ClusterState(state["state_uuid"], master, len(state["nodes"]), copies)
        except KeyError as error:
            raise OSError(f"the state of its cluster lacks {error}") from None

    def require_login(self) -> None:
        """See Driver. OpenSearch knows its users only once the cluster has formed."""
        try:
            self._state()
        except OSError as error:
            if "Security not initialized" not in str(error):
                raise
            raise FollowerError(
                "its security plugin is not initialized. That needs an elected cluster manager, "
                "and the demo configuration or a run of securityadmin.sh"
            ) from None

    def require_leader(self) -> None:
        """See LeaderQuery. Until there is an index, that is the elected master."""
        state = self._state()
        primaries = [copy.node for copy in state.copies if copy.is_primary and copy.is_active]
        leaders = primaries if state.copies else [state.master]
        if not state.master or self._own_id() not in leaders:
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        return read_index(self._ask, dataset, sample, node_id=self._own_id())

    def surveyor(self) -> ElasticsearchSurveyor:
        """See Driver."""
        return ElasticsearchSurveyor(partial(self._ask, "GET"), self._indices, self.run.name)

    def require_health(self) -> None:
        """See Driver. The user's indices may be yellow, which is usual on a single node."""
        state = self._state()
        self._require_peers(state)
        if state.copies and (state.uuid, self.run.stops_all) != self._settled_state:
            self._update_index()
            self._settled_state = state.uuid, self.run.stops_all
            state = self._state()
        if inactive := [copy for copy in state.copies if not copy.is_active]:
            share = f"{len(inactive)} of {len(state.copies)} replicas of straybit's index"
            raise OSError(f"{share} do not work: {self._explain_allocation(inactive)}")
        indices = self._ask("GET", "_cluster/health?level=indices").get("indices", {})
        if red := [name for name, index in indices.items() if index.get("status") == "red"]:
            raise OSError(f"the index {min(red)} is red")

    def _require_peers(self, state: _ClusterState) -> None:
        if not state.master:
            raise OSError("it knows no elected master (cluster manager)")
        self._require_count(state.node_count)

    def _require_count(self, node_count: int) -> None:
        if node_count < len(self.run.nodes):
            raise OSError(f"its cluster has {node_count} of {len(self.run.nodes)} nodes")

    def _explain_allocation(self, inactive: Collection[_Copy]) -> str:
        if any(copy.node for copy in inactive):
            return "a recovery is running"
        is_primary = any(copy.is_primary for copy in inactive)
        shard = {"index": self.run.name, "shard": 0, "primary": is_primary}
        reply = self._ask("POST", "_cluster/allocation/explain", shard)
        for node in reply.get("node_allocation_decisions", ()):
            for decider in node.get("deciders", ()):
                if decider.get("decider") != "same_shard":
                    return str(decider.get("explanation"))
        return str(reply.get("allocate_explanation", "no node is assigned"))


def _parse_reply(status: int, text: str) -> _Json:
    if status >= 300 and not text.startswith("{"):
        raise StatusError(status, text.strip())
    reply: _Json = json.loads(text, strict=False)  # a damaged value may have control characters
    error = reply.get("error")
    if isinstance(error, dict):
        raise _ServerError(status, error)
    if error or status not in (200, 201, 404):  # an absent document or template has 404
        raise StatusError(status, text)
    return reply


def _value_in(document: _Json) -> bytes | None:
    """Return None only if the server says that the document or its whole index is absent."""
    if error := document.get("error"):
        if error.get("type") == _NO_INDEX:
            return None
        raise _ServerError(200, error)
    if document.get("found") is False:
        return None
    if "_source" not in document:
        raise OSError("the reply has a document without its source")
    match document["_source"]:
        case {"value": str(value)}:
            return value.encode("latin-1", errors="backslashreplace")
        case damaged:
            return json.dumps(damaged).encode()


DRIVER = ElasticsearchDriver
