"""Log the requests that a test sends with `cluster.s3`, and read their objects back."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from contextvars import ContextVar
from functools import partial

import msgspec

from straybit.chaos.history.operations import Operation, Origin, TrialStage
from straybit.chaos.workload.recorder import OperationLog, Recorder, next_event
from straybit.chaos.workload.s3_clients import S3, Reply, S3Request, S3Route
from straybit.chaos.workload.traffic import count_reads, read_repeatedly

MAX_UNANSWERED = 3
"""The number of unanswered reads in a row after which reading back skips an endpoint."""

_ORIGIN: ContextVar[Origin] = ContextVar("origin", default=Origin.TEST)


@contextmanager
def not_the_tests_own() -> Iterator[None]:
    """Attribute the S3 requests that this thread sends in the `with` block to a probe.

    Unlike the test's own requests, they then get no verdict,
    since a user's probe or traffic reports its own results.
    """
    token = _ORIGIN.set(Origin.PROBE)
    try:
        yield
    finally:
        _ORIGIN.reset(token)


class ClientTap:
    """Logs the S3 requests that one test sends, so that trials can judge their results.

    The test's clients may run in several threads.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self.log = OperationLog()
        self.routes: Mapping[str, S3Route] = {}
        """The routes for reading back, by service."""
        self._now = now
        self._failed_uploads: dict[str, bytes] = {}
        """For each S3 path, the body of its last failed upload; empty once one has succeeded."""
        self._forgotten_until: dict[str, int] = {}

    def send(self, service: str, request: S3Request, send: Callable[[], Reply]) -> Reply:
        """Send one of the test's S3 requests to a service, log it, and return the reply."""
        origin = _ORIGIN.get()
        reply = self._recorder(service, origin).record(request, send)
        if request.method != "GET" and request.key and origin is Origin.TEST:
            has_succeeded = reply.ok or self._failed_uploads.get(request.path) == b""
            self._failed_uploads[request.path] = b"" if has_succeeded else request.body or b""
        return reply

    def baseline(self, *, until: int) -> list[Operation]:
        """Return the S3 requests that a test sent before a trial, labelled as sent without a fault.

        `until` is the trial's first event number. A trial only needs them to judge later requests.
        """
        return [
            msgspec.structs.replace(operation, stage=TrialStage.BASELINE)
            for operation in self.log.operations()
            if self._forgotten_until.get(operation.path, 0) < operation.invoked < until
        ]

    def objects(self, *, after: int = 0) -> list[tuple[str, str]]:
        """Return the bucket and key of each S3 object that the test has sent a request for.

        Only the requests that began after the event number `after` count.
        """
        sent = [one for one in self.log.operations(after=after) if one.origin is Origin.TEST]
        return sorted({(operation.bucket, operation.key) for operation in sent if operation.key})

    def forget(self, paths: Iterable[str]) -> None:
        """Make trials ignore the test's earlier requests for the given S3 objects.

        They judge such an object again once the test has rewritten it.
        """
        self._forgotten_until.update(dict.fromkeys(paths, next_event()))

    def read_back(
        self, stage: TrialStage, lagging: Collection[str] | None = None, *, after: int = 0
    ) -> None:
        """Read the S3 objects that the test has written back through every endpoint.

        Only those count that it has used since the event number `after`.
        """
        paths = self._failed_uploads if lagging is None else lagging
        used = [S3Request("GET", bucket, key) for bucket, key in self.objects(after=after)]
        reads = [request for request in used if request.path in paths]
        for service, route in self.routes.items() if reads else ():
            recorder = self._recorder(service, Origin.TEST).during(stage)
            count = count_reads(route.read_count, len(reads), is_repeated=lagging is not None)
            with closing(route.connect()) as s3:
                self._read_each(recorder, s3, reads, count)

    def _read_each(
        self, recorder: Recorder, s3: S3, reads: Iterable[S3Request], count: int
    ) -> None:
        unanswered = 0
        for request in reads:
            get = partial(s3.get, request.bucket, request.key)
            failed_upload = self._failed_uploads.get(request.path, b"")
            read = partial(recorder.for_reading().record, request, get, failed_upload=failed_upload)
            unanswered = 0 if read_repeatedly(read, count) else unanswered + 1
            if unanswered == MAX_UNANSWERED:
                return

    def _recorder(self, service: str, origin: Origin) -> Recorder:
        link = self.routes[service].link
        return Recorder(self.log, self._now, origin, node=service, link=link, store=link)
