"""The requests that a test sends with `cluster.s3`, judged by a ledger.

Unlike straybit's keys, a test's may be in use already. So a read is only judged once the test has
written or deleted the object, or has found it missing. Until then, only a body with the very bytes
that a fault has changed is wrong.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial

import msgspec

from straybit.chaos.workload.answers import as_answer, first_failure, reads_per_object
from straybit.chaos.workload.checked_client import judge_read, record_write
from straybit.chaos.workload.ledger import Ledger, ReadVerdict
from straybit.chaos.workload.s3_clients import S3, Reply, S3Request
from straybit.target import Answer

MAX_UNANSWERED = 3
"""After this many reads in a row without an answer, reading back gives up on an endpoint."""

_IS_FOR_HARNESS: ContextVar[bool] = ContextVar("is_for_harness", default=False)


@contextmanager
def not_the_tests_own() -> Iterator[None]:
    """Ignore this thread's requests. A user's probe or workload reports its results by itself."""
    token = _IS_FOR_HARNESS.set(True)
    try:
        yield
    finally:
        _IS_FOR_HARNESS.reset(token)


@dataclass(frozen=True)
class S3Route:
    """The way to one endpoint. `read_count` reads in a row meet every server behind it."""

    link: str
    connect: Callable[[], S3]
    read_count: int = 1


@dataclass
class _OwnObject:
    bucket: str
    key: str
    ledger: Ledger = field(default_factory=Ledger)
    is_known: bool = False
    written_through: set[str] = field(default_factory=set)
    failed_body: bytes | None = None
    """The body of the last upload, if none has succeeded."""

    def is_damaged_upload(self, body: bytes, changes: Collection[tuple[int, int]]) -> bool:
        """Return whether a body differs from the failed upload by just these changes of bytes."""
        if self.failed_body is None or len(body) != len(self.failed_body):
            return False
        pairs = set(zip(self.failed_body, body, strict=True))
        differences = {(sent, read) for sent, read in pairs if sent != read}
        return bool(differences) and differences.issubset(changes)


class OwnRequests:
    """The requests of one test. Its clients may run in several threads."""

    def __init__(self) -> None:
        self.answers: list[Answer] = []
        self.routes: Mapping[str, S3Route] = {}
        """The routes for reading back, by service."""
        self._objects: dict[str, _OwnObject] = {}

    def send(
        self,
        request: S3Request,
        send: Callable[[], Reply],
        *,
        link: str,
        now: Callable[[], float],
        may_lag: bool = False,
    ) -> Reply:
        """Send a request and keep its answer. With `may_lag`, an outdated read is not wrong."""
        if _IS_FOR_HARNESS.get():
            if request.method != "GET":
                self._forget_target(request)
            return send()
        verdict = ""
        if request.method == "GET":
            reply, verdict = self._read(self._object_of(request), send, link, may_lag=may_lag)
        else:
            reply = self._write(request, send, link)
        is_expected = reply.is_bad_checksum or reply.status == 404
        answer = _as_answer(request, reply, verdict, link, ignores_error=is_expected)
        self.answers.append(msgspec.structs.replace(answer, at=now()))
        return reply

    def reread(self, paths: Iterable[str]) -> Iterator[Answer]:
        """Read back those of these objects that the test has written, through every endpoint."""
        used = filter(None, map(self._objects.get, sorted(set(paths))))
        written = [stored for stored in used if stored.is_known and stored.written_through]
        for route in self.routes.values() if written else ():
            with closing(route.connect()) as s3:
                yield from self._reread_through(route, s3, written)

    def find_damaged_uploads(
        self, paths: Iterable[str], changes: Collection[tuple[int, int]]
    ) -> Iterator[Answer]:
        """Yield each read that shows a failed first upload with a fault's changes.

        A change is a byte before and after the fault.
        """
        used = filter(None, map(self._objects.get, sorted(set(paths))))
        failed = [stored for stored in used if stored.failed_body and not stored.is_known]
        for route in self.routes.values() if failed and changes else ():
            count = reads_per_object(route.read_count, len(failed))
            with closing(route.connect()) as s3:
                for stored, _ in itertools.product(failed, range(count)):
                    reply = s3.get(stored.bucket, stored.key)
                    if reply.is_lost:
                        break
                    if reply.ok and stored.is_damaged_upload(reply.body, changes):
                        request = S3Request("GET", stored.bucket, stored.key)
                        yield _as_answer(
                            request, reply, ReadVerdict.WRONG, route.link, ignores_error=True
                        )

    def objects(self) -> list[tuple[str, str]]:
        """Return the bucket and the key of each object that the test has used."""
        return [(stored.bucket, stored.key) for stored in tuple(self._objects.values())]

    def forget(self, paths: Iterable[str]) -> None:
        """Stop judging these objects until they are written again."""
        for path in paths:
            self._objects.pop(path, None)

    def _reread_through(
        self, route: S3Route, s3: S3, objects: list[_OwnObject]
    ) -> Iterator[Answer]:
        def read(stored: _OwnObject) -> Answer:
            get = partial(s3.get, stored.bucket, stored.key)
            reply, verdict = self._read(stored, get, route.link)
            request = S3Request("GET", stored.bucket, stored.key)
            return _as_answer(request, reply, verdict, route.link, ignores_error=True)

        count = reads_per_object(route.read_count, len(objects))
        unanswered = 0
        for stored in objects:
            answer = first_failure(partial(read, stored), count)
            if route.link in stored.written_through or answer.wrong or answer.noticed_by:
                yield answer
            unanswered = unanswered + 1 if answer.lost else 0
            if unanswered == MAX_UNANSWERED:
                return

    def _object_of(self, request: S3Request) -> _OwnObject:
        return self._objects.setdefault(request.path, _OwnObject(request.bucket, request.key))

    def _write(self, request: S3Request, send: Callable[[], Reply], link: str) -> Reply:
        is_file = request.method == "PUT" and request.body is None
        if not request.key or is_file:
            self._forget_target(request)
            return send()
        stored = self._object_of(request)
        stored.written_through.add(link)
        reply = record_write(stored.ledger, stored.key, request.body, send)
        if reply.ok:
            stored.is_known = True
        stored.failed_body = None if stored.is_known else request.body
        return reply

    def _read(
        self, stored: _OwnObject, send: Callable[[], Reply], link: str, *, may_lag: bool = False
    ) -> tuple[Reply, str]:
        if not (stored.is_known and stored.written_through):
            reply = send()
            if reply.status == 404:
                stored.is_known = True
            return reply, ""
        # Two endpoints may lead to two stores, each with its own version.
        may_lag = may_lag or stored.written_through != {link}
        read = judge_read(stored.ledger, stored.key, send, may_lag=may_lag)
        return read.reply, read.verdict

    def _forget_target(self, request: S3Request) -> None:
        self.forget([request.path])
        if request.method == "DELETE" and not request.key:
            objects = tuple(self._objects.items())
            self.forget(path for path, stored in objects if stored.bucket == request.bucket)


def _as_answer(
    request: S3Request, reply: Reply, verdict: str, link: str, *, ignores_error: bool
) -> Answer:
    name = f"{request.method} {request.path}"
    return as_answer(
        name,
        reply,
        verdict,
        link=link,
        is_unserved=reply.status >= 500,
        ignores_error=ignores_error,
    )
