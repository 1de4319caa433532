"""The S3 endpoints of a user's system, and the bucket that straybit keeps in them."""

from __future__ import annotations

import itertools
import secrets
import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from functools import partial
from urllib.parse import unquote

import msgspec
import tenacity

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.operations import Origin, Put, Status, TrialStage
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.connections.quota import Quota
from straybit.chaos.workload.connections.s3 import Boto3Connection, object_store
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.generators import KeySpace, every_kind
from straybit.chaos.workload.probes import (
    MAX_LOGGED_PROBES,
    ensure_bucket,
    find_failures,
    making_room,
    probe_objects,
    put,
    put_and_get,
)
from straybit.chaos.workload.recorder import OperationLog, Recorder
from straybit.chaos.workload.s3_clients import (
    BAD_SIGNED_HASH,
    CHECKSUMS,
    DEFAULT_CHECKSUM,
    S3,
    Mode,
    Reply,
    S3Request,
    S3Route,
)
from straybit.chaos.workload.traffic import GeneratedTraffic
from straybit.quoting import gate
from straybit.target import Notice
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives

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
LATE_UPLOAD_S = 15.0
"""How long a server may go on with an upload after its client has given up.

SeaweedFS retries such an upload while it starts, and then creates a deleted bucket again.
"""
MAX_REJECTIONS = 10_000
"""Number of rejections that are kept until a trial asks for them."""


class S3Endpoint(msgspec.Struct, frozen=True, kw_only=True):
    """An S3 service under test, with the URL and the credentials for reaching it.

    The `url` leads through straybit's proxy for `link`.
    If `uploads` is false, straybit only uses the service when a test asks for that.
    The class `S3` documents `keys` and `verifies`.
    """

    service: str
    link: str
    url: str
    keys: tuple[str, str] | None
    region: str
    uploads: bool = True
    verifies: bool = True


class _ReportingS3(S3):
    """An S3 client that reports each upload that the server refuses for a wrong checksum."""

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
    """Return the checksum algorithm for which S3 refused an upload, or "" if that is unknown.

    Servers differ in their error codes, so it is only certain if the client sent a single checksum.
    """
    if reply.code == BAD_SIGNED_HASH and mode.signed:
        return "sha256"
    for name, only_checksum in CHECKSUMS.items():
        if mode == only_checksum and name not in (DEFAULT_CHECKSUM, "none"):
            return name
    return ""


def _find_upstreams(service: str, calls: Collection[tuple[str, str]]) -> list[str]:
    """Return the other services that a given service calls, directly or through others."""
    reached = {service}
    while further := {callee for caller, callee in calls if caller in reached} - reached:
        reached |= further
    return sorted(reached - {service})


class S3Endpoints:
    """All S3 endpoints of the system under test. They need not lead to the same store."""

    def __init__(self, how_to_add: str = "") -> None:
        self.how_to_add = how_to_add
        self.by_service: dict[str, S3Endpoint] = {}
        self.bucket = f"straybit-{secrets.token_hex(6)}"
        self.server_count = 1
        """How many requests in a row it takes to reach every server, if the servers take turns."""
        self.upstreams: dict[str, list[str]] = {}
        """The other services that a request can reach, by the service of its endpoint."""
        self._rejections: deque[Notice] = deque(maxlen=MAX_REJECTIONS)
        self.probe_log = OperationLog(limit=MAX_LOGGED_PROBES)
        self._probes: dict[str, tuple[S3, Iterator[S3Request]]] = {}
        self._probing = threading.Lock()
        self._with_bucket: set[str] = set()
        self._shared_clients: dict[tuple[str, str, bool], S3] = {}
        self._quota = Quota()
        self._rehearsals = itertools.count()
        self._used: set[str] = set()
        self._store: Store | None = None

    def add(self, endpoint: S3Endpoint) -> None:
        """Register an S3 endpoint, and keep its secret key out of reports."""
        if endpoint.keys is not None:
            gate.learn("secret_key", endpoint.keys[1])
        self.by_service[endpoint.service] = endpoint

    def count_servers(self, calls: Collection[tuple[str, str]], instances: Iterable[str]) -> None:
        """Work out which services, and how many servers, a request to an S3 endpoint can reach.

        The results are stored in `upstreams` and `server_count`.
        `calls` are pairs of caller and callee. `instances` names the service of each instance.
        """
        self.upstreams = {service: _find_upstreams(service, calls) for service in self.by_service}
        reached = set(self.by_service).union(*self.upstreams.values())
        self.server_count = max(1, sum(service in reached for service in instances))

    @property
    def automatic(self) -> list[str]:
        """The S3 services to which straybit uploads objects in every trial and every probe."""
        return [name for name, endpoint in self.by_service.items() if endpoint.uploads]

    def endpoint(self, service: str) -> str:
        """Return the URL that leads to an S3 service through straybit's proxy.

        Raises UnsupportedError if no service speaks S3, and FlipIdError for an unknown one.
        """
        if not self.by_service:
            raise UnsupportedError(f"no service is known to speak S3; {self.how_to_add}")
        if service not in self.by_service:
            suggestion = suggest_alternatives(service, self.by_service, "there are")
            raise FlipIdError(f"there is no S3 endpoint {service!r}; {suggestion}")
        return self.by_service[service].url

    def endpoints(self) -> dict[str, str]:
        """Return the URL of each service that speaks S3."""
        return {name: endpoint.url for name, endpoint in self.by_service.items()}

    def routes(self, mode: Mode) -> dict[str, S3Route]:
        """Return the link and a client factory for each S3 service, for one checksum mode."""
        return {
            name: S3Route(endpoint.link, partial(self.connect, name, mode), self.server_count)
            for name, endpoint in self.by_service.items()
        }

    def connect(self, service: str, mode: Mode, timeout_s: float = REQUEST_TIMEOUT_S) -> S3:
        """Return a new S3 client for a service, which records uploads refused for a checksum."""
        return _ReportingS3(self.by_service[service], mode, timeout_s, self._rejections.append)

    def take_rejections(self) -> Iterator[Notice]:
        """Yield the S3 uploads that were refused for a wrong checksum since the last call."""
        while self._rejections:
            yield self._rejections.popleft()

    def probe(self, services: list[str]) -> list[Problem]:
        """Write and read an object through each S3 service, and return the failures."""
        with self._probing:
            return find_failures({service: self._probe(service) for service in services})

    def probe_every_server(self, services: list[str]) -> list[Problem]:
        """Probe each S3 service with one upload per server, in case a balancer rotates them.

        Uploads that alternate with reads would miss a server that refuses only writes,
        as one of MinIO can after a restart, even while it reports that it is ready.
        """
        probe = partial(self._probe, upload_count=self.servers_in_turn(services))
        with self._probing:
            return find_failures({service: probe(service) for service in services})

    def servers_in_turn(self, services: Collection[str]) -> int:
        """Return how many requests each S3 endpoint needs so that they reach all servers behind it.

        This assumes that a balancer uses the servers in turn,
        and that each of the other given endpoints gets its own requests.
        """
        return max(1, self.server_count - (len(services) - 1))

    def _probe(self, service: str, *, upload_count: int = 1) -> str:
        if service not in self._probes:
            s3 = self.connect(service, CHECKSUMS["md5"], PROBE_TIMEOUT_S)
            self._probes[service] = s3, probe_objects(service, self.bucket, key_count=PROBE_KEYS)
        s3, uploads = self._probes[service]
        recorder = Recorder(self.probe_log, time.monotonic, Origin.PROBE, node=service)
        send = making_room(
            partial(recorder.send, s3), self._quota, Boto3Connection(s3, self.bucket)
        )
        if service not in self._with_bucket:
            if failure := ensure_bucket(service, send, self.bucket):
                return failure
            self._with_bucket.add(service)
        self._used.add(service)
        upload = next(uploads)
        for _ in range(upload_count - 1):
            if failure := put(service, send, upload):
                return failure
        return put_and_get(service, send, upload)

    def store(self) -> Store | None:
        """Return a `Store` for workloads on the S3 endpoints, or None if none takes uploads."""
        if self._store is None and (nodes := self.automatic):
            self._used.update(nodes)
            client_of = partial(self._shared_client, is_aside=True)
            self._store = object_store(
                "S3", nodes, client_of, bucket=self.bucket, timeout_s=REQUEST_TIMEOUT_S
            )
            self._store.server_count = self.servers_in_turn(nodes)
            self._store.quota = self._quota
        return self._store

    def forget_bucket(self) -> None:
        """Make the next probe create the S3 bucket again, in case an earlier test has lost it."""
        self._with_bucket.clear()

    def key_space(self, service: str, checksum: str, *, prefix: str, seed: int) -> KeySpace:
        """Return a fresh prefix of S3 object keys for a trial, with the clients that upload there.

        A probe must have created the bucket.
        """
        clients = {self.by_service[service].link: self._shared_client(service, checksum)}
        others = {
            endpoint.link: self._shared_client(name, checksum, is_aside=True)
            for name, endpoint in self.by_service.items()
            if name != service
        }
        return KeySpace(
            clients,
            self.bucket,
            prefix=f"{prefix}-{service}",
            seed=seed,
            others=others,
            read_count=self.server_count,
        )

    def rehearsal(self, service: str, checksum: str) -> KeySpace:
        """Return S3 object keys and a client for uploads that check a service before any fault.

        They share no key and no connection with the uploads of a trial.
        """
        s3 = self._shared_client(service, checksum, is_aside=True)
        prefix = f"unchanged-{next(self._rehearsals)}"
        return KeySpace({self.by_service[service].link: s3}, self.bucket, prefix=prefix, seed=0)

    def plain_client(self, service: str) -> S3:
        """Return an S3 client that verifies no download, and shares no connection with trials."""
        return self._shared_client(service, "md5", is_aside=True)

    def send_baseline(self, count: int) -> None:
        """Upload S3 objects without a fault, to learn the normal traffic and server log output.

        This reaches `count` servers behind a balancer that rotates by request or by connection.
        """
        traffic = GeneratedTraffic(time.monotonic)
        for service in self.automatic:
            for transfer in every_kind(self.rehearsal(service, "md5"), count):
                traffic.send(transfer, TrialStage.BASELINE)

    def look_for(self, paths: Iterable[str], recorder: Recorder) -> None:
        """Check whether any S3 server has stored one of the given objects, and log each reply.

        This stops at the first reply other than 404.
        """
        for path, service, _ in itertools.product(paths, self.by_service, range(self.server_count)):
            bucket, _slash, key = unquote(path.partition("?")[0]).removeprefix("/").partition("/")
            s3 = self.plain_client(service)
            reply = replace(recorder, node=service).send(s3, S3Request("GET", bucket, key))
            if reply.status != 404:
                return  # one upload without a verdict decides the trial

    def late_uploads_for_s(self) -> float:
        """Return how many more seconds an S3 server may need to finish uploads that timed out.

        Only the uploads of probes count.
        """
        given_up_at = [
            probe.ended
            for probe in self.probe_log.operations()
            if isinstance(probe.request, Put)
            and probe.status is Status.UNKNOWN
            and probe.ended - probe.began >= PROBE_TIMEOUT_S
        ]
        if not given_up_at:
            return 0.0
        return max(0.0, max(given_up_at) + LATE_UPLOAD_S - time.monotonic())

    def remove_bucket(self) -> str:
        """Remove straybit's bucket from every S3 store. Return what was left behind, or ""."""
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
        """Close the connections of straybit's own S3 clients."""
        for client, _ in self._probes.values():
            client.close()
        for client in self._shared_clients.values():
            client.close()
        if self._store is not None:
            self._store.close()

    def _shared_client(self, service: str, checksum: str, *, is_aside: bool = False) -> S3:
        """Return the shared S3 client for a service and a checksum algorithm.

        With `is_aside`, return one with separate connections, since a flip may pick its connection
        by number.
        """
        name = (service, checksum, is_aside)
        if name not in self._shared_clients:
            self._shared_clients[name] = self.connect(service, CHECKSUMS[checksum])
        return self._shared_clients[name]
