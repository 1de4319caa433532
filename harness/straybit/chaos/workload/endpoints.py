"""The S3 endpoints of a user's system, and the bucket that straybit keeps in them."""

from __future__ import annotations

import itertools
import secrets
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from urllib.parse import unquote

import msgspec
import tenacity

from straybit.chaos.workload.object_client import object_store
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.s3_clients import (
    BAD_SIGNED_HASH,
    CHECKSUMS,
    DEFAULT_CHECKSUM,
    S3,
    Mode,
    Reply,
    S3Request,
)
from straybit.chaos.workload.session import WorkloadClock, survey
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.uploads import UploadKind, UploadProbe, Uploads
from straybit.quoting import gate
from straybit.target import Answer, Notice

CONTENT_CHECKSUM = "content-checksum"
"""The name of a server's check of an upload, whatever its algorithm."""
S3_CHECKS = (CONTENT_CHECKSUM, "md5", "crc32", "crc32c", "sha256", "client:checksum")
"""The names by which a test can ask for the checks of an S3 server and its clients."""

REQUEST_TIMEOUT_S = 5.0
PROBE_TIMEOUT_S = 2.0
"""Time limit for a probe's request. One that hangs delays the next, and so the measured time."""
PROBE_KEYS = 256
"""Number of keys that probes use in turn.

An upload that timed out may still hold its key's lock, or arrive late and replace a newer one.
"""
REMOVAL_TIMEOUT_S = 30.0
"""How long to try to remove the bucket. The server may still be recovering from the last test."""
REMOVAL_INTERVAL_S = 0.2
MAX_REJECTIONS = 10_000
"""Number of rejections that are kept until a trial asks for them."""


class S3Endpoint(msgspec.Struct, frozen=True, kw_only=True):
    """A service that speaks S3 at `url`, which leads through the proxy of `link`.

    If `uploads` is false, straybit only uses it when a test asks for that.
    For `verifies`, see `S3`.
    """

    service: str
    link: str
    url: str
    keys: tuple[str, str]
    region: str
    uploads: bool = True
    verifies: bool = True


class _ReportingS3(S3):
    """A client that reports each upload that the server refuses for its checksum."""

    def __init__(
        self, endpoint: S3Endpoint, mode: Mode, timeout_s: float, report: Callable[[Notice], None]
    ) -> None:
        super().__init__(
            endpoint.url,
            mode,
            deadline_s=timeout_s,
            keys=endpoint.keys,
            region=endpoint.region,
            verifies=endpoint.verifies,
        )
        self._service = endpoint.service
        self._report = report

    def _request(self, request: S3Request, call: Callable[[], object]) -> Reply:
        reply = super()._request(request, call)
        if request.method == "PUT" and reply.is_bad_checksum:
            notice = Notice(
                by=CONTENT_CHECKSUM,
                algorithm=_failed_algorithm(self.mode, reply),
                service=self._service,
                at=time.monotonic(),
                about=request.path,
                is_single=True,
            )
            self._report(notice)
        return reply


def _failed_algorithm(mode: Mode, reply: Reply) -> str:
    """Return the algorithm that did not match, or "" if that cannot be told.

    Servers differ in their codes, so it is only certain if the client has sent a single checksum.
    """
    if reply.code == BAD_SIGNED_HASH and mode.signed:
        return "sha256"
    for name, only_checksum in CHECKSUMS.items():
        if mode == only_checksum and name not in (DEFAULT_CHECKSUM, "none"):
            return name
    return ""


class S3Endpoints:
    """All endpoints of one system, by service. They need not lead to the same store."""

    def __init__(self) -> None:
        self.by_service: dict[str, S3Endpoint] = {}
        self.bucket = f"straybit-{secrets.token_hex(6)}"
        self.server_count = 1
        """How many requests in a row meet every server or replica, if these take turns."""
        self._rejections: deque[Notice] = deque(maxlen=MAX_REJECTIONS)
        self._probes: dict[str, UploadProbe] = {}
        self._shared_clients: dict[tuple[str, str, bool], S3] = {}
        self._quota = Quota(self.bucket)
        self._rehearsals = itertools.count()
        self._used: set[str] = set()
        self._stores: list[DataStore] = []

    def add(self, endpoint: S3Endpoint) -> None:
        """Add an endpoint, and keep its secret key out of reports."""
        gate.learn("secret_key", endpoint.keys[1])
        self.by_service[endpoint.service] = endpoint

    def count_servers(self, calls: Collection[tuple[str, str]], instances: Iterable[str]) -> None:
        """Set `server_count` to the number of instances that a request can reach.

        `calls` are pairs of caller and callee. `instances` names the service of each instance.
        """
        reached = set(self.by_service)
        while further := {callee for caller, callee in calls if caller in reached} - reached:
            reached |= further
        self.server_count = max(1, sum(service in reached for service in instances))

    @property
    def automatic(self) -> list[str]:
        """The services that get uploads in every trial and every probe."""
        return [name for name, endpoint in self.by_service.items() if endpoint.uploads]

    def connect(self, service: str, mode: Mode, timeout_s: float = REQUEST_TIMEOUT_S) -> S3:
        """Return a new client, whose rejected uploads appear in `take_rejections`."""
        return _ReportingS3(self.by_service[service], mode, timeout_s, self._rejections.append)

    def take_rejections(self) -> Iterator[Notice]:
        """Yield the uploads that were refused for their checksum since the last call."""
        while self._rejections:
            yield self._rejections.popleft()

    def probe(self, services: list[str]) -> list[str]:
        """Write and read an object through each service, and return a line for each failure."""
        failures = []
        for service in services:
            if service not in self._probes:
                s3 = self.connect(service, CHECKSUMS["md5"], PROBE_TIMEOUT_S)
                self._probes[service] = UploadProbe(
                    service, s3, self.bucket, key_count=PROBE_KEYS, quota=self._quota
                )
            if failure := self._probes[service].probe():
                failures.append(failure)
            if self._probes[service].has_bucket:
                self._used.add(service)
        return failures

    def stores(self, clock: WorkloadClock) -> list[DataStore]:
        """Return the store for the workload, if any endpoint takes uploads."""
        if self._stores or not self.automatic:
            return self._stores
        nodes = self.automatic
        self._used.update(nodes)
        connect = partial(self._shared_client, is_aside=True)
        # Each other endpoint is read by itself, so no rotation has to meet it.
        server_count = max(1, self.server_count - (len(nodes) - 1))
        store = object_store(
            nodes, connect, bucket=self.bucket, server_count=server_count, quota=self._quota
        )
        if len(nodes) > 1:
            survey(store, clock)  # if it finds a problem, so will each trial
        self._stores.append(store)
        return self._stores

    def forget_bucket(self) -> None:
        """Let the next probe create the bucket again, in case an earlier test has lost it."""
        for probe in self._probes.values():
            probe.has_bucket = False

    def uploads(self, service: str, checksum: str, *, prefix: str, seed: int) -> Uploads:
        """Return new uploads through a service. A probe must have created the bucket."""
        clients = {self.by_service[service].link: self._shared_client(service, checksum)}
        others = {
            endpoint.link: self._shared_client(name, checksum, is_aside=True)
            for name, endpoint in self.by_service.items()
            if name != service
        }
        return Uploads(
            clients,
            self.bucket,
            prefix=f"{prefix}-{service}",
            seed=seed,
            others=others,
            read_count=self.server_count,
        )

    def rehearsal(self, service: str, checksum: str) -> Uploads:
        """Return new uploads that leave the keys and connections of trials as they are."""
        s3 = self._shared_client(service, checksum, is_aside=True)
        prefix = f"unchanged-{next(self._rehearsals)}"
        return Uploads({self.by_service[service].link: s3}, self.bucket, prefix=prefix, seed=0)

    def send_baseline(self, count: int) -> None:
        """Upload without a fault, to show where uploads go and what the servers log about them.

        This reaches `count` servers that take turns, by request or by connection.
        """
        for service in self.automatic:
            uploads = self.rehearsal(service, "md5")
            for kind in (*[UploadKind.SMALL] * count, UploadKind.LARGE, UploadKind.MULTIPART):
                key = uploads.new_key()
                uploads.write(key, kind)
                if kind is not UploadKind.SMALL:
                    uploads.read(key)
            for _ in range(count):
                uploads.disconnect()
                uploads.write(uploads.new_key())

    def confirm_absent(self, paths: Iterable[str]) -> Iterator[Answer]:
        """Yield an answer for each of these objects that no server has."""
        clients = [self._shared_client(name, "md5", is_aside=True) for name in self.by_service]
        reads = [s3 for s3 in clients for _ in range(self.server_count)]
        for path in paths if clients else ():
            bucket, _, key = unquote(path.partition("?")[0]).removeprefix("/").partition("/")
            if not all(s3.get(bucket, key).status == 404 for s3 in reads):
                return  # one upload without a verdict decides the trial
            yield Answer(request=f"GET {path}")

    def remove_bucket(self) -> str:
        """Remove the bucket from every store. Return what was left behind, or an empty string."""
        retrying = tenacity.Retrying(
            retry=tenacity.retry_if_result(bool),
            wait=tenacity.wait_fixed(REMOVAL_INTERVAL_S),
            stop=tenacity.stop_after_delay(REMOVAL_TIMEOUT_S),
            retry_error_callback=lambda _: self._try_removal(),
        )
        return retrying(self._try_removal)

    def _try_removal(self) -> str:
        failure = ""
        for service in sorted(self._used):
            reply = self._shared_client(service, "none").remove_bucket(self.bucket)
            if reply.ok or reply.code == "NoSuchBucket":
                self._used.remove(service)
            else:
                failure = f"The bucket {self.bucket} may be left in {service}: {reply.code}."
        return failure

    def close(self) -> None:
        """Close the connections of straybit's own clients."""
        for probe in self._probes.values():
            probe.close()
        for client in self._shared_clients.values():
            client.close()

    def _shared_client(self, service: str, checksum: str, *, is_aside: bool = False) -> S3:
        """Return a client. One `is_aside` has other connections, since flips may count those."""
        name = (service, checksum, is_aside)
        if name not in self._shared_clients:
            self._shared_clients[name] = self.connect(service, CHECKSUMS[checksum])
        return self._shared_clients[name]
