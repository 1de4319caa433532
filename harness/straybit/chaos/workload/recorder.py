"""Send requests, and write each of them into a log. Nothing here judges an answer."""

from __future__ import annotations

import itertools
import math
import sys
import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, replace
from functools import partial

import msgspec

from straybit.chaos.history.operations import (
    Delete,
    Get,
    HttpReply,
    List,
    LoggedMessage,
    Operation,
    Origin,
    Put,
    Request,
    Status,
    Transact,
    TrialStage,
    digest_of,
)
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.keys import CountedValues
from straybit.chaos.workload.connections.s3_errors import ReplyError
from straybit.chaos.workload.connections.transactions import AbortedError, Committed
from straybit.chaos.workload.s3_clients import S3, Reply, S3Request
from straybit.quoting import gate

MAX_ERROR_LENGTH = 200
MAX_DIFFERENCES = 256
"""The most distinct byte changes for which a body still counts as a corrupted upload."""

_EVENTS = itertools.count(1)


def next_event() -> int:
    """Return the next *event number*, which orders the starts and ends of all logged requests."""
    return next(_EVENTS)


class OperationLog:
    """A log of the requests to a store, including those still in progress. Thread-safe.

    With a `limit`, it keeps only that many of the latest ones.
    """

    def __init__(self, *, limit: float = math.inf) -> None:
        self._limit = limit
        self._operations: dict[int, Operation] = {}
        self._listings: dict[tuple[Origin, str], dict[str, str | None]] = defaultdict(dict)
        self._written: set[str] = set()
        self._most_repeats: dict[tuple[str, str], int] = {}
        self._lock = threading.RLock()

    def operations(self, *, after: int = 0) -> list[Operation]:
        """Return the logged requests, or only those that began `after` a given event number."""
        with self._lock:
            return [logged for invoked, logged in self._operations.items() if invoked > after]

    def add(self, operation: Operation) -> Operation:
        """Add a request to the request log, or update the entry that it already has."""
        with self._lock:
            self._operations[operation.invoked] = operation
            if len(self._operations) > self._limit:
                del self._operations[next(iter(self._operations))]
        return operation

    def retain(self, is_needed: Callable[[Operation], bool]) -> None:
        """Drop the logged requests for which `is_needed` returns false.

        The next read of many keys through each node is then logged in full, and not as a
        difference.
        """
        with self._lock:
            needed = filter(is_needed, self._operations.values())
            self._operations = {operation.invoked: operation for operation in needed}
            self._listings.clear()

    def complete(
        self, operation: Operation, values: Mapping[str, bytes | None] | None = None
    ) -> Operation:
        """Record in the request log that a request has ended.

        For a read of many keys,
        only the values are logged that differ from the node's last such read.
        """
        with self._lock:
            listed = operation.listed if values is None else self._changes(operation, values)
            return self.add(
                msgspec.structs.replace(operation, listed=listed, completed=next_event())
            )

    def new_repeats(self, node: str, counts: Mapping[str, int]) -> dict[str, int]:
        """Return the keys that a node's answer contains more than once, each with its count.

        A key is left out unless it occurs more often than in the node's earlier answers.
        """
        with self._lock:
            repeats = {}
            for key in self._written.intersection(counts):
                if counts[key] > self._most_repeats.get((node, key), 1):
                    repeats[key] = self._most_repeats[node, key] = counts[key]
            return dict(sorted(repeats.items()))

    def count_repeats_of(self, key: str) -> None:
        """Start watching a written key for duplicates in the results of reads."""
        with self._lock:
            self._written.add(key)

    def stop_counting(self, keys: Iterable[str]) -> None:
        """Stop watching the given keys for duplicates in the results of reads."""
        with self._lock:
            self._written.difference_update(keys)

    def _changes(
        self, listing: Operation, values: Mapping[str, bytes | None]
    ) -> dict[str, str | None]:
        previous = self._listings[listing.origin, listing.node]
        changes = {}
        for key, value in values.items():
            digest = None if value is None else sys.intern(digest_of(value))  # nodes share it
            if key not in previous or previous[key] != digest:
                previous[key] = changes[key] = digest
        return changes


@dataclass(frozen=True)
class Recorder:
    """Sends requests to a store, and adds each with its result to the request log.

    Its own fields, such as `node` and `stage`, are copied into each logged `Operation`.
    """

    log: OperationLog
    now: Callable[[], float]
    origin: Origin
    _: KW_ONLY
    node: str = ""
    link: str = ""
    store: str = ""
    stage: TrialStage = TrialStage.FAULT
    reading: int = 0

    def during(self, stage: TrialStage) -> Recorder:
        """Return a copy of this request logger that labels requests with another trial phase."""
        return replace(self, stage=stage)

    def for_reading(self) -> Recorder:
        """Return a copy of this request logger that gives all its reads one shared number.

        That number shows that the reads belong to the same pass over a store's data.
        """
        return replace(self, reading=next_event())

    def write(self, key: str, value: bytes, write: Callable[[str, bytes], None]) -> None:
        """Write one key with a client's `write` function, log that, and raise any error."""
        self.log.count_repeats_of(key)
        self.call(Put(key, sys.intern(digest_of(value))), partial(write, key, value))

    def write_many(
        self, values: Mapping[str, bytes], write: Callable[[Mapping[str, bytes]], None]
    ) -> None:
        """Write many keys with one request, log a write for each key, and raise any error."""
        puts = (Put(key, sys.intern(digest_of(value))) for key, value in values.items())
        operations = list(map(self._invoke, puts))
        with self._logging_errors(*operations):
            write(values)
        for operation in operations:
            self.log.complete(self._ended(operation, Status.OK))

    def call(self, request: Request, send: Callable[[], object]) -> None:
        """Call `send` to make a write request, log it with its result, and raise any error."""
        operation = self._invoke(request)
        with self._logging_errors(operation):
            send()
        self.log.complete(self._ended(operation, Status.OK))

    def get(self, key: str, get: Callable[[], str | None]) -> str | None:
        """Read one key by calling `get`, log what that returns, and raise any error."""
        operation = self._invoke(Get(key))
        with self._logging_errors(operation):
            result = get()
        self.log.complete(msgspec.structs.replace(self._ended(operation, Status.OK), result=result))
        return result

    def list_whole(
        self, keys: Iterable[str], send: Callable[[], dict[str, str | None]]
    ) -> Mapping[str, str | None]:
        """List a few keys by calling `send`, log the complete result, and raise any error."""
        operation = self._invoke(List(tuple(keys)))
        with self._logging_errors(operation):
            listed = send()
        self.log.complete(msgspec.structs.replace(self._ended(operation, Status.OK), listed=listed))
        return listed

    def read(
        self,
        request: List,
        keys: Collection[str],
        read: Callable[[Collection[str]], Mapping[str, bytes]],
    ) -> Mapping[str, bytes]:
        """Read many keys with a client's `read` function, log that, and raise any error."""
        operation = self._invoke(request)
        with self._logging_errors(operation):
            values = read(keys)
        if isinstance(values, CountedValues):
            repeats = self.log.new_repeats(self.node, values.counts)
            operation = msgspec.structs.replace(operation, repeats=repeats)
        self.log.complete(self._ended(operation, Status.OK), {key: values.get(key) for key in keys})
        return values

    def send(self, s3: S3, request: S3Request) -> Reply:
        """Send a request to S3, log it, and return the reply."""
        return self.record(request, partial(_call, s3, request))

    def record(
        self, request: S3Request, send: Callable[[], Reply], *, failed_upload: bytes = b""
    ) -> Reply:
        """Call `send` to make an S3 request, log it, and return the reply.

        For a read, also log in which bytes the body differs from any `failed_upload`.
        """
        operation = self._invoke(_as_logged(request), bucket=request.bucket)
        with self._logging_errors(operation):
            reply = send()
        status = _status_of(request, reply)
        has_body = request.method == "GET" and reply.ok
        answered = msgspec.structs.replace(
            self._ended(operation, status, "" if status is Status.OK else reply.error),
            result=digest_of(reply.body) if has_body else None,
            http=_as_http(reply),
            differences=_differences(failed_upload, reply.body),
        )
        self.log.complete(answered)
        return reply

    def exchange(
        self,
        request: Request,
        ask: Callable[[], tuple[Sequence[LoggedMessage], bool]],
        *,
        sent: Sequence[LoggedMessage] = (),
    ) -> Operation:
        """Call `ask` to make a request to a broker, log it, and raise any error.

        `ask` returns the messages, and whether the broker said that no more follow.
        """
        operation = self._invoke(request, messages=tuple(sent))
        with self._logging_errors(operation):
            messages, is_end = ask()
        answered = self._ended(operation, Status.OK)
        return self.log.complete(
            msgspec.structs.replace(answered, messages=tuple(messages), is_end=is_end)
        )

    def transact(self, request: Transact, send: Callable[[], Committed]) -> Operation:
        """Call `send` to run a transaction, log it with its result, and raise any error."""
        operation = self._invoke(request)
        with self._logging_errors(operation):
            lists, is_from_replica = send()
        return self.log.complete(
            msgspec.structs.replace(
                self._ended(operation, Status.OK),
                lists=tuple(map(tuple, lists)),
                is_from_replica=is_from_replica,
            )
        )

    def fail(self, request: Request, error: Exception) -> None:
        """Add a request that has just failed to the request log, with its error."""
        failed = self._ended(self._invoke(request), _status_after(error), describe_error(error))
        self.log.complete(failed)

    def _invoke(
        self, request: Request, *, bucket: str = "", messages: tuple[LoggedMessage, ...] = ()
    ) -> Operation:
        now = self.now()
        operation = Operation(
            node=self.node,
            request=request,
            began=now,
            ended=now,
            status=Status.UNKNOWN,
            invoked=next_event(),
            origin=self.origin,
            stage=self.stage,
            store=self.store,
            reading=self.reading,
            messages=messages,
            bucket=bucket,
            link=self.link,
        )
        return self.log.add(operation)

    def _ended(self, operation: Operation, status: Status, error: str = "") -> Operation:
        return msgspec.structs.replace(operation, ended=self.now(), status=status, error=error)

    @contextmanager
    def _logging_errors(self, *operations: Operation) -> Iterator[None]:
        """Log any exception in the `with` block as the result of these requests, and re-raise.

        An ordinary error does not prove that a request had no effect: it may have been sent.
        """
        try:
            yield
        except Exception as error:
            status, description = _status_after(error), describe_error(error)
            for operation in operations:
                failed = self._ended(operation, status, description)
                if isinstance(error, ReplyError):
                    failed = msgspec.structs.replace(failed, http=_as_http(error.reply))
                elif isinstance(error, AbortedError):
                    failed = msgspec.structs.replace(failed, was_aborted=True)
                self.log.complete(failed)
            raise


def describe_error(error: Exception) -> str:
    """Return a client's error as one short line without secrets."""
    words = " ".join(str(error).split()) or type(error).__name__
    return gate.mask(words)[:MAX_ERROR_LENGTH]


def _status_after(error: Exception) -> Status:
    if isinstance(error, UnmetError):
        return Status.UNMET
    return Status.REFUSED if isinstance(error, RefusedError) else Status.UNKNOWN


def _as_http(reply: Reply) -> HttpReply:
    return HttpReply(reply.status, reply.code, reply.noticed_by)


def _call(s3: S3, request: S3Request) -> Reply:
    if request.method == "GET":
        return s3.get(request.bucket, request.key)
    if request.method == "DELETE":
        return s3.delete(request.bucket, request.key)
    if request.body is None:
        return s3.create_bucket(request.bucket)
    put = s3.put_multipart if request.is_multipart else s3.put
    return put(request.bucket, request.key, request.body)


def _as_logged(request: S3Request) -> Request:
    if request.method == "GET":
        return Get(request.key)
    if request.method == "DELETE":
        return Delete(request.key)
    return Put(request.key, None if request.body is None else digest_of(request.body))


def _status_of(request: S3Request, reply: Reply) -> Status:
    if reply.ok or (request.method == "GET" and reply.status == 404):
        return Status.OK
    return Status.REFUSED if reply.is_refused else Status.UNKNOWN


def _differences(sent: bytes, read: bytes) -> tuple[tuple[int, int], ...]:
    if len(sent) != len(read):
        return ()
    pairs = set(zip(sent, read, strict=True))
    differences = sorted((before, after) for before, after in pairs if before != after)
    return tuple(differences) if len(differences) <= MAX_DIFFERENCES else ()
