"""MongoDB, alone or as a replica set."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any, ClassVar, Literal

import pymongo
from pymongo import collection, errors
from pymongo.read_concern import ReadConcern

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.stores.capabilities import BackupPlanner, BackupStressor, CandidacyQuery, Flusher
from straybit.stores.driver import FollowerError, LoginError, UnsupportedServerError, before_sending
from straybit.stores.keys import KeyDriver, batches_of
from straybit.stores.listeners import Listener
from straybit.stores.mongodb.backup import backup_values
from straybit.stores.mongodb.contents import count_edits, read_collection, summarize_collection
from straybit.stores.mongodb.objects import list_objects
from straybit.stores.mongodb.survey import MongodbSurveyor
from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.contents import (
    EditCounter,
    Edits,
    Parts,
    Sample,
    Summarizer,
)
from straybit.stores.own_data.objects import Inventory, ObjectReader
from straybit.stores.references import LoginSource
from straybit.stores.settings import DEFAULT, Count, StoreSettings

_Document = dict[str, Any]
_Client = pymongo.MongoClient[_Document]


class _ExistsError(RefusedError):
    """The collection exists already."""


_REFUSALS: dict[int, type[RefusedError]] = {
    **dict.fromkeys([13, 18], LoginError),
    **dict.fromkeys([10107, 13435, 13436], FollowerError),
    48: _ExistsError,
    11000: UnmetError,  # a duplicate key
}
"""By the error's code. A primary that steps down during a write reports another one."""
_BALLAST = 100_000
"""A dump takes a few tenths of a second for this many documents."""
_BALLAST_BATCH = 5_000
_UNCOMPRESSED = {"wiredTiger": {"configString": "block_compressor=none"}}
"""Bit rot must find the values in the files."""
_WORKING_STATES = {"PRIMARY", "SECONDARY", "ARBITER"}
_WIDE_CURSORS: list[_Document] = [
    {"$currentOp": {"allUsers": True, "idleCursors": True}},
    {"$match": {"cursor.originatingCommand.aggregate": 1}},
]
"""Finds the open cursors on a whole database, which change streams are among."""


class MongodbSettings(StoreSettings, frozen=True, kw_only=True):
    """The names are those of a connection string. `auth_source` is the database of the user."""

    user: str = ""
    password: str = ""
    auth_source: str = "admin"
    database: str = "straybit"
    w: Literal["default", "majority"] | Count = "default"
    journal: Literal["default"] | bool = "default"
    read_concern: Literal["default", "local", "majority", "linearizable"] = "default"
    read_preference: Literal["primary", "nearest"] = "primary"

    default_port = 27017
    login_names = ("user", "password", "auth_source")
    durability: ClassVar[Mapping[str, str]] = {
        "w": "or majority, or a number",
        "journal": "or true, false",
        "read_concern": "or local, majority, linearizable",
        "read_preference": "or nearest, which lets secondaries answer",
    }


class MongodbDriver(
    KeyDriver[MongodbSettings, _Client],
    Flusher,
    CandidacyQuery,
    BackupPlanner,
    BackupStressor,
    ObjectReader,
    Summarizer,
    EditCounter,
):
    """Each client talks to one member, and so needs none of the names that the members announce."""

    settings_type = MongodbSettings
    item_noun = "document"
    only_leaders_write = True
    server_errors = (errors.OperationFailure, errors.NotPrimaryError)
    _created: frozenset[str] = frozenset()
    """The collections that this connection knows to exist."""

    def _open(self) -> _Client:
        self.node.open_socket(self.timeout_s).close()  # the library would wait for a closed port
        settings = self.settings
        timeout_ms = int(self.timeout_s * 1000)
        options: dict[str, Any] = {
            "directConnection": True,
            "retryWrites": False,
            "retryReads": False,
            "serverMonitoringMode": "poll",
            **dict.fromkeys(["connectTimeoutMS", "socketTimeoutMS"], timeout_ms),
            "serverSelectionTimeoutMS": timeout_ms,
        }
        concern = {"w": settings.w, "journal": settings.journal}
        options |= {name: value for name, value in concern.items() if value != DEFAULT}
        if settings.user:
            options |= {"username": settings.user, "password": settings.password}
            options["authSource"] = settings.auth_source
        with ExitStack() as files:
            if settings.tls:
                options |= {"tls": True, "tlsInsecure": True}
            if self.node.identity:
                options["tlsCertificateKeyFile"] = files.enter_context(self.node.identity_file())
            client = _Client(*self.node.address(), **options)
        self._cleanup.callback(client.close)
        try:
            client.admin.command("ping")
        except errors.ConfigurationError:
            _require_compatible(client)
            raise
        self._created = frozenset()
        return client

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        details = getattr(error, "details", None)
        # An error about the write concern comes after the write, whatever its code is.
        if not isinstance(details, Mapping) or "writeConcernError" in details:
            return None
        is_before_write = details.get("ok") == 0 or isinstance(error, errors.WriteError)
        refusal = _REFUSALS.get(details.get("code", 0)) if is_before_write else None
        return refusal(self._explain(error)) if refusal else None

    def _explain(self, error: Exception) -> str:
        details = getattr(error, "details", None)
        message = details.get("errmsg") if isinstance(details, Mapping) else None
        return message or super()._explain(error).partition(" (configured timeouts")[0]

    def _admin(self, command: str) -> _Document:
        with self._request() as client:
            return client.admin.command(command)

    @contextmanager
    def _collection(self, name: str) -> Iterator[collection.Collection[_Document]]:
        with self._request() as client:
            yield client[self.settings.database][name]

    # -- writes ------------------------------------------------------------------------------------

    @contextmanager
    def _writing(self, key: str) -> Iterator[collection.Collection[_Document]]:
        self._connected()
        name = self.run.table_of(key)
        if name not in self._created:
            with before_sending():
                self._create_collection(name)
        try:
            with self._collection(name) as documents:
                yield documents
        except FollowerError:
            self._created = frozenset()
            raise

    def _create_collection(self, name: str) -> None:
        self.require_leader()  # after a refusal, the library would wait for its next look
        try:
            with self._request() as client:
                database = client[self.settings.database]
                # By default, this would wait for a majority, even if the collection exists.
                options = {"storageEngine": _UNCOMPRESSED, "writeConcern": {"w": 1}}
                database.command({"create": name, **options})
        except _ExistsError:
            pass
        self._created |= {name}

    def add(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        with self._writing(key) as documents:
            documents.insert_one({"_id": key, "value": value})

    def put(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        with self._writing(key) as documents:
            documents.replace_one({"_id": key}, {"value": value}, upsert=True)

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See ConditionalWriter."""
        if expected is None:
            self.add(key, value)
            return
        with self._writing(key) as documents:
            result = documents.replace_one({"_id": key, "value": expected}, {"value": value})
            if not result.matched_count:
                raise UnmetError("the key has another value")

    def delete(self, key: str) -> None:
        """See Deleter."""
        with self._writing(key) as documents:
            documents.delete_one({"_id": key})

    def remove_data(self) -> None:
        """See Driver."""
        for name in self.run.tables:
            with self._collection(name) as documents:
                documents.drop()

    # -- reads -------------------------------------------------------------------------------------

    def get(self, key: str) -> bytes | None:
        """See KeyConnection."""
        return self._wherever(lambda member: member._get_here(key))

    def _get_here(self, key: str) -> bytes | None:
        settings = self.settings
        if settings.read_preference == "primary":  # a direct connection would ignore that
            self.require_leader()
        level = None if settings.read_concern == DEFAULT else settings.read_concern
        for name in reversed(self.run.tables):
            with self._collection(name) as documents:
                found = documents.with_options(read_concern=ReadConcern(level)).find_one(key)
                if found is not None:
                    return _value_in(found)
        return None

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See BatchReader."""
        values = {}
        for name, batch in itertools.product(self.run.tables, batches_of(keys)):
            with self._collection(name) as documents:
                own_copy = documents.with_options(read_concern=ReadConcern("local"))
                for found in own_copy.find({"_id": {"$in": batch}}, batch_size=len(batch) + 1):
                    values[found["_id"]] = _value_in(found)
        return values

    # -- the node ----------------------------------------------------------------------------------

    def require_leader(self) -> None:
        """See LeaderQuery."""
        member = self._admin("isMaster")  # MongoDB 4.2 may not know `hello`
        if member.get("isreplicaset"):
            raise FollowerError(
                "its replica set is not initiated. Run rs.initiate(), by hand or in a job, "
                "and then draft the suite in a new folder"
            )
        if not member["ismaster"]:
            host = member.get("primary", "").rpartition(":")[0]
            raise FollowerError("it is not the primary", host=host)

    def find_listeners(self) -> Iterator[Listener]:
        """See Driver. A change stream on `admin` watches every database."""
        with self._request() as client:
            cursors = list(client.admin.aggregate(_WIDE_CURSORS))
        commands = [cursor["cursor"]["originatingCommand"] for cursor in cursors]
        databases = {one["$db"] for one in commands if "$changeStream" in one["pipeline"][0]}
        if "admin" in databases:
            effect = "a change stream on all databases would get straybit's documents"
            yield Listener("admin", effect, "Let it watch only your own databases")
        if (own := self.settings.database) in databases:
            effect = f"a change stream on the database {own} would get straybit's documents"
            yield Listener(own, effect, "Set `database` to another one")

    def require_candidacy(self) -> None:
        """See CandidacyQuery."""
        if self._admin("isMaster").get("passive"):
            raise FollowerError("its priority is 0")

    def flush(self) -> None:
        """See Flusher. A member waits 15 s before it shuts down, so it is killed before that."""
        self._admin("fsync")

    def backup_values(self, source: LoginSource) -> Mapping[str, str]:
        """See BackupPlanner."""
        config = None
        with self._request() as client:
            if "setName" in client.admin.command("isMaster"):
                config = client.admin.command("replSetGetConfig")["config"]
        return backup_values(config, self.settings.auth_source if self.settings.user else None)

    def prepare_backup(self) -> None:
        """See BackupStressor. The second collection gets large, so a dump reaches its end later."""
        name = self.run.tables[-1]
        try:
            self._create_collection(name)
        except FollowerError:
            return
        with self._collection(name) as documents:
            for first in range(0, _BALLAST, _BALLAST_BATCH):
                if documents.find_one({"_id": first}) is None:
                    numbers = range(first, first + _BALLAST_BATCH)
                    documents.insert_many({"_id": number} for number in numbers)

    def churn(self) -> None:
        """See BackupStressor. WiredTiger makes a checkpoint."""
        self.flush()

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        with self._request() as client:
            return read_collection(client, dataset, sample)

    def summarize(
        self, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
    ) -> Buckets:
        """See Summarizer."""
        with self._request() as client:
            return summarize_collection(client, dataset, count=count, timeout_s=timeout_s)

    def count_edits(self, dataset: Dataset) -> Edits:
        """See EditCounter."""
        with self._request() as client:
            return count_edits(client, dataset)

    def list_objects(self) -> Inventory:
        """See ObjectReader."""
        return list_objects(self._request)

    def surveyor(self) -> MongodbSurveyor:
        """See Driver."""
        return MongodbSurveyor(self._request, w=self.settings.w, journal=self.settings.journal)

    def require_health(self) -> None:
        """See Driver."""
        if len(self.run.nodes) == 1:
            self.require_leader()
            return
        states = [member["stateStr"] for member in self._admin("replSetGetStatus")["members"]]
        if "PRIMARY" not in states or not _WORKING_STATES.issuperset(states):
            raise OSError(f"its members are {', '.join(states)}")


def _value_in(document: _Document) -> bytes:
    """A document that damage has given another form has a wrong value, and is no failed read."""
    value = document.get("value")
    return bytes(value) if isinstance(value, bytes) else repr(document).encode()


def _require_compatible(client: _Client) -> None:
    """New releases of the library drop old servers: 4.20 needs MongoDB 4.4."""
    try:
        client.topology_description.check_compatible()
    except errors.ConfigurationError as error:
        advice = f"Replace pymongo {pymongo.version} with a release that supports this server"
        raise UnsupportedServerError(f"{error} {advice}") from None


DRIVER = MongodbDriver
