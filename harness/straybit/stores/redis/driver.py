"""Redis and Valkey: alone, with replicas, under Sentinel, or as a cluster.

Keys that are written once are fields of a hash. In a cluster, each primary has a hash in a slot
of its own, so that its replicas can be checked. All other keys are plain ones, in any slot.
"""

from __future__ import annotations

import itertools
import re
import shlex
import socket
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, ClassVar

import redis
from redis.crc import key_slot
from redis.exceptions import MovedError, NoPermissionError

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.limits import Limit, Unit
from straybit.stores.capabilities import (
    BackupPlanner,
    BackupStressor,
    CacheQuery,
    CacheSign,
    LateSaver,
    LogDriver,
)
from straybit.stores.driver import FollowerError, LoginError, before_sending
from straybit.stores.keys import BATCH, KeyDriver, batches_of
from straybit.stores.listeners import Listener
from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.contents import (
    EditCounter,
    Edits,
    FoundText,
    Parts,
    Sample,
    Summarizer,
    TextFinder,
)
from straybit.stores.redis.contents import DatabaseReader
from straybit.stores.redis.survey import RedisSurveyor
from straybit.stores.references import LoginSource
from straybit.stores.settings import Count, StoreSettings
from straybit.stores.surveyor import OWN_PREFIX

MAX_LAG_S = 2
"""A link counts as up for a minute after it was cut, but the primary sees the lag at once."""
WAIT_SHARE = 0.9
"""The part of its time limit for which a write waits for replicas."""
FILLER = b"x" * 65_536
CLIENT_BYTES = 48_000
"""The buffers of a connection, which count towards `maxmemory`."""
CACHE_SAMPLE_KEYS = 5_000
SLOW_SAVE_US = 1_000_000
"""How long a save takes after `prepare_backup`."""
SHORTEST_SLEEP_US = 60
"""What a sleep of 1 µs takes, with the default timer slack of Linux."""
SAVE_RETRY_S = 0.05

_EVENTS = {"del": "g", "hset": "h", "set": "$", "new": "n"}
"""The keyspace events of straybit's writes, each with its letter in `notify-keyspace-events`."""

_REPLACE = "return redis.call('GET', KEYS[1]) == ARGV[2] and redis.call('SET', KEYS[1], ARGV[1])"


class RedisSettings(StoreSettings, frozen=True, kw_only=True):
    """With `wait_for_replicas`, each write is followed by WAIT."""

    user: str = ""
    password: str = ""
    wait_for_replicas: Count = 0

    default_port = 6379
    durability: ClassVar[Mapping[str, str]] = {"wait_for_replicas": "the number in its WAIT"}


class _SocketConnection(redis.Connection):
    """Unlike `redis.Redis`, a single connection never retries."""

    def __init__(self, open_socket: Callable[[], socket.socket], **options: object) -> None:
        super().__init__(protocol=2, **options)  # type: ignore[no-untyped-call]
        self._open_socket = open_socket

    def _connect(self) -> socket.socket:
        return self._open_socket()

    def _error_message(self, exception: BaseException) -> str:
        return str(exception)  # redis-py would add its default address


class RedisDriver(
    KeyDriver[RedisSettings, redis.Connection],
    LogDriver,
    LateSaver,
    CacheQuery,
    BackupPlanner,
    BackupStressor,
    TextFinder,
    Summarizer,
    EditCounter,
):
    """Only a cluster redirects. Elsewhere, a replica answers reads, and is sent no writes.

    With `replica-read-only no`, it would take them, which would look like a failover.
    """

    settings_type = RedisSettings
    item_noun = "key"
    counts_own_edits = True
    only_leaders_write = True
    max_batch = BATCH
    _is_cluster = False
    _own_tag: int | None = None

    def _open(self) -> redis.Connection:
        connection = self._log_in()
        self._is_cluster = b"_mode:cluster" in _ask(connection, "INFO", "server")
        return connection

    def _log_in(self) -> redis.Connection:
        connection = _SocketConnection(
            self._open_socket,
            username=self.settings.user or None,
            password=self.settings.password or None,
            socket_timeout=self.timeout_s,
        )
        self._cleanup.callback(connection.disconnect)
        connection.connect()  # type: ignore[no-untyped-call]
        return connection

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        text = str(error)
        if isinstance(error, redis.ConnectionError):  # such as LOADING, which stays in its buffer
            self._disconnect()
        if isinstance(error, redis.AuthenticationError | NoPermissionError):
            return LoginError(text)
        if not isinstance(error, redis.ResponseError | redis.BusyLoadingError):
            return None
        if isinstance(error, MovedError) or text.startswith("MOVED "):  # as in redis-py 5.0
            host = text.rpartition(" ")[2].rpartition(":")[0]
            return FollowerError("the key belongs to another node", host=host or "?")
        return RefusedError(text)

    def ask(self, *words: object) -> Any:  # noqa: ANN401 - each command has its own reply
        """Send a command, and return its reply. Without words, return the next message."""
        with self._request() as connection:
            return _ask(connection, *words)

    def _write(self, *words: object) -> None:
        """Raises UnmetError if the reply is nil."""
        self._connected()
        if not self._is_cluster:
            self._refuse_on_follower()
        wanted = self.settings.wait_for_replicas
        with self._request() as connection:
            if _ask(connection, *words) is None:
                raise UnmetError("the key has another value")
            if not wanted:
                return
            try:
                count = _ask(connection, "WAIT", wanted, int(self.timeout_s * WAIT_SHARE * 1000))
            except redis.RedisError as error:  # the write is done, so this is no refusal
                raise OSError(f"WAIT has failed: {error}") from None
        if count < wanted:
            raise TimeoutError(f"only {count} of {wanted} replicas have confirmed the write")

    # -- keys that are written once ----------------------------------------------------------------

    def add(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        self.add_many({key: value})

    def add_many(self, values: Mapping[str, bytes]) -> None:
        """See KeyConnection."""
        if self._own_tag is None:
            with before_sending():
                self._own_tag = self._find_own_tag()
            self.run.partitions.add(self._own_tag)
        try:
            self._write("HSET", self._hash_of(self._own_tag), *itertools.chain(*values.items()))
        except FollowerError:
            self._own_tag = None
            raise

    def _find_own_tag(self) -> int:
        self._connected()
        if not self._is_cluster:
            return 0
        slots = list(_own_slots(self.ask("CLUSTER", "NODES").decode()))
        if not slots:
            raise FollowerError("it serves no slots")
        tags = ((tag, key_slot(str(tag).encode())) for tag in itertools.count())
        return next(tag for tag, slot in tags if any(slot in part for part in slots))

    def _hash_of(self, tag: int) -> str:
        return f"{self.run.name}:{{{tag}}}"

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See BatchReader."""
        values = {}
        for tag in sorted(self.run.partitions) or [0]:
            with suppress(FollowerError):  # that hash is on another shard
                for batch in batches_of(keys):
                    fields = zip(batch, self._read_own_copy(tag, batch), strict=True)
                    values.update({key: value for key, value in fields if value is not None})
        return values

    def _read_own_copy(self, tag: int, keys: Collection[str]) -> Any:  # noqa: ANN401 - a reply
        with self._request() as connection:
            if not self._is_cluster:
                return _ask(connection, "HMGET", self._hash_of(tag), *keys)
            _ask(connection, "READONLY")
            try:
                values = _ask(connection, "HMGET", self._hash_of(tag), *keys)
            except redis.ResponseError:
                _ask(connection, "READWRITE")
                raise
            _ask(connection, "READWRITE")
            return values

    # -- keys of an application --------------------------------------------------------------------

    def put(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        self._write_anywhere("SET", self._name_of(key), value)

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See ConditionalWriter."""
        if expected is None:
            self._write_anywhere("SET", self._name_of(key), value, "NX")
        else:
            self._write_anywhere("EVAL", _REPLACE, 1, self._name_of(key), value, expected)

    def delete(self, key: str) -> None:
        """See Deleter."""
        self._write_anywhere("DEL", self._name_of(key))

    def get(self, key: str) -> bytes | None:
        """See KeyConnection."""
        value: bytes | None = self._wherever(lambda node: node.ask("GET", self._name_of(key)))
        return value

    def _write_anywhere(self, *words: object) -> None:
        self._wherever(lambda node: node._write(*words))

    def _name_of(self, key: str) -> str:
        return f"{self.run.name}:{key}"

    # -- before writing ----------------------------------------------------------------------------

    def find_listeners(self) -> Iterator[Listener]:
        """See Driver. Redis lists the channels that have subscribers, but not the patterns."""
        values = self.ask("CONFIG", "GET", "notify-keyspace-events")[1:]  # a fork may lack it
        flags = b"".join(values).decode().replace("A", "g$h")
        events = [event for event, letter in _EVENTS.items() if letter in flags]
        if not events or {"K", "E"}.isdisjoint(flags):
            return
        channels = [f"__keyevent@0__:{event}" for event in events if "E" in flags]
        counts = self.ask("PUBSUB", "NUMSUB", *channels)[1::2]
        if any(counts) or self.ask("PUBSUB", "NUMPAT"):
            effect = "a subscriber may get a keyspace notification for each key of straybit"
            remedy = "Turn `notify-keyspace-events` off for the tests"
            yield Listener("notify-keyspace-events", effect, remedy)

    def find_limits(self) -> Iterator[Limit]:
        """See Driver. A replica ignores `maxmemory` only until it is promoted."""
        info = self._text("INFO")
        numbers = {name: int(value) for name, value in re.findall(r"(?m)^(\w+):(\d+)\r", info)}
        if size := numbers.get("maxmemory"):
            used = numbers["used_memory"] - numbers.get("mem_not_counted_for_evict", 0)
            yield Limit("maxmemory", size, used, bytes_per_connection=CLIENT_BYTES)
        if size := numbers.get("maxclients"):
            yield Limit("maxclients", size, numbers["connected_clients"], Unit.CONNECTIONS)

    def keeps_data_in_memory(self) -> bool:
        """See Driver."""
        return True

    # -- the log -----------------------------------------------------------------------------------

    def log_end(self) -> int:
        """See LogDriver. A position is an offset in the stream of commands."""
        return self._replication_number("master_repl_offset")

    def has_dropped(self, position: int) -> bool:
        """See LogDriver."""
        if not self._replication_number("repl_backlog_active"):
            return True
        return self._replication_number("repl_backlog_first_byte_offset") > position + 1

    def log_size(self) -> int:
        """See LogDriver."""
        return self._replication_number("repl_backlog_size")

    def _replication_number(self, name: str) -> int:
        if match := re.search(rf"\b{name}:(\d+)", self._text("INFO", "replication")):
            return int(match[1])
        raise OSError(f"INFO has no {name}")

    def write_filler(self) -> int:
        """See LogDriver. It overwrites one key."""
        self.ask("SET", self._filler_key(), FILLER)
        return len(FILLER)

    def remove_filler(self) -> None:
        """See LogDriver."""
        self.ask("DEL", self._filler_key())

    def _filler_key(self) -> str:
        return f"{self._hash_of(self._find_own_tag())}:filler"

    def drop_replicas(self, hosts: Collection[str]) -> None:
        """See LogDriver. Until `repl-timeout`, a primary buffers all that a silent one lacks."""
        clients = self._text("CLIENT", "LIST", "TYPE", "replica")
        for number, host in re.findall(r"\bid=(\d+) addr=(\S+):\d+", clients):
            if host.strip("[]") in hosts:
                self.ask("CLIENT", "KILL", "ID", number)

    # -- backups -----------------------------------------------------------------------------------

    def prepare_backup(self) -> None:
        """See BackupStressor. The dump file gets the writes so far, and later saves are slow.

        There is no `churn`, because a save in the background would make the user's BGSAVE fail.
        """
        self.ask("CONFIG", "SET", "rdb-key-save-delay", 0)
        self._save()
        keys = sum(map(int, re.findall(r":keys=(\d+)", self._text("INFO", "keyspace"))))
        self.ask("CONFIG", "SET", "rdb-key-save-delay", save_delay_for(keys))

    def _save(self) -> None:
        deadline = time.monotonic() + self.timeout_s
        while True:
            try:
                self.ask("SAVE")
            except RefusedError as error:
                if "already in progress" not in str(error) or time.monotonic() > deadline:
                    raise
                time.sleep(SAVE_RETRY_S)
            else:
                return

    # -- the node ----------------------------------------------------------------------------------

    def require_leader(self) -> None:
        """See LeaderQuery."""
        if "role:master" not in self._text("INFO", "replication"):
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        with self._reading() as reader:
            return reader.read(dataset, sample)

    def summarize(
        self, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
    ) -> Buckets:
        """See Summarizer."""
        with self._reading() as reader:
            return reader.summarize(dataset, count=count, timeout_s=timeout_s)

    def count_edits(self, dataset: Dataset) -> Edits:
        """See EditCounter."""
        with self._reading() as reader:
            return reader.count_edits()

    @contextmanager
    def _reading(self) -> Iterator[DatabaseReader]:
        """The server's refusal may name a key, which may be a secret."""
        with self._request() as connection:
            try:
                yield DatabaseReader(connection)
            except NoPermissionError:
                raise LoginError("the user may not read all keys") from None

    def find_texts(self, dataset: Dataset, marker: str) -> list[FoundText]:
        """See TextFinder."""
        with self._request() as connection:
            return list(DatabaseReader(connection).find_texts(dataset, marker))

    def surveyor(self) -> RedisSurveyor:
        """See Driver."""
        return RedisSurveyor(self.ask)

    def require_health(self) -> None:
        """See Driver."""
        self.ask("PING")
        replication = self._text("INFO", "replication")
        if "master_link_status:down" in replication:
            raise OSError("the link to its primary is down")
        if self._is_cluster:
            if "cluster_state:ok" not in self._text("CLUSTER", "INFO"):
                raise OSError("it says that the cluster is down")
            if re.search(r"\b(fail|disconnected)\b", self._text("CLUSTER", "NODES")):
                raise OSError("it cannot reach every node")
        elif len(self.run.nodes) > 1:
            if not re.search("master_link_status:up|state=online", replication):
                raise OSError("it has no replica")
            if any(int(lag) > MAX_LAG_S for lag in re.findall(r"\blag=(\d+)", replication)):
                raise OSError("a replica does not answer it")

    def remove_data(self) -> None:
        """See Driver."""
        cursor = None
        while cursor != b"0":
            pattern = self._name_of("*")
            cursor, names = self.ask("SCAN", cursor or 0, "MATCH", pattern, "COUNT", 10_000)
            for name in names:  # one at a time, since their slots differ
                self.ask("UNLINK", name)

    def backup_values(self, source: LoginSource) -> Mapping[str, str]:
        """See BackupPlanner. With `appendonly yes`, a server only loads its log."""

        def setting(name: str) -> str:
            return str(self.ask("CONFIG", "GET", name)[1], errors="replace")

        name = setting("appendfilename" if setting("appendonly") == "yes" else "dbfilename")
        if self._is_cluster:
            raise OSError("each shard of a cluster needs its own")
        return {
            "login": 'REDISCLI_AUTH="$STRAYBIT_PASSWORD"' if self.settings.password else "",
            "user": '--user "$STRAYBIT_USER"' if self.settings.user else "",
            "folder": shlex.quote(setting("dir")),
            "file": shlex.quote(name),
        }

    def find_cache_sign(self) -> CacheSign | None:
        """See CacheQuery."""
        info = dict(re.findall(r"(?m)^(\w+):(.*)\r", self._text("INFO")))
        if (policy := info.get("maxmemory_policy", "")).startswith("allkeys"):
            if info.get("maxmemory", "0") == "0":
                return CacheSign(f"it has `maxmemory-policy {policy}`, but no `maxmemory`")
            return CacheSign(f"with `maxmemory-policy {policy}`, it may evict any key", True)
        if info["aof_enabled"] == "0" and not self.save_folder():
            return CacheSign("it saves nothing")
        keys = self.ask("SCAN", 0, "COUNT", CACHE_SAMPLE_KEYS)[1]
        own = (key for key in keys if not key.startswith(OWN_PREFIX.encode()))
        others = (info[name] for name in info if re.fullmatch(r"db[1-9]\d*", name))
        has_lasting_keys = any(self.ask("PTTL", key) == -1 for key in own) or not all(
            re.match(r"keys=(\d+),expires=\1\b", counts) for counts in others
        )
        return None if has_lasting_keys else CacheSign("straybit saw no key that lasts")

    def require_no_jobs(self) -> None:
        """See CacheQuery."""
        with self._reading() as reader:
            has_jobs = reader.has_jobs()
        if has_jobs:
            raise OSError("it has a queue")

    def remove_users_data(self) -> None:
        """See CacheQuery."""
        with self._reading() as reader:
            reader.remove_all()

    def save_folder(self) -> str:
        """See LateSaver."""
        _, schedule = self.ask("CONFIG", "GET", "save")
        _, folder = self.ask("CONFIG", "GET", "dir")
        return str(folder, errors="replace") if schedule else ""

    def _text(self, *words: str) -> str:
        return str(self.ask(*words), errors="replace")


def _ask(connection: redis.Connection, *words: object) -> Any:  # noqa: ANN401 - a reply
    if words:
        connection.send_command(*words)  # type: ignore[no-untyped-call]
    return connection.read_response(disconnect_on_error=False)


def save_delay_for(keys: int) -> int:
    """Return the `rdb-key-save-delay` with which a save of so many keys takes `SLOW_SAVE_US`.

    That is in µs for each key. With -N, the server sleeps for 1 µs after one key in N.
    """
    per_key_us = SLOW_SAVE_US / max(1, keys)
    if per_key_us >= SHORTEST_SLEEP_US:
        return round(per_key_us)
    return -round(SHORTEST_SLEEP_US / per_key_us)


def _own_slots(nodes: str) -> Iterator[range]:
    for columns in map(str.split, nodes.splitlines()):
        for slots in columns[8:] if "myself" in columns[2] else ():
            first, _, last = slots.partition("-")
            if first.isdecimal():  # the others are on their way to another node
                yield range(int(first), int(last or first) + 1)


DRIVER = RedisDriver
