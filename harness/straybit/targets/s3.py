"""A target for any S3 server that a command starts, tested with boto3."""

from __future__ import annotations

import itertools
import shlex
from collections.abc import Iterable, Iterator

import msgspec

from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.probes import BUCKET_EXISTS_CODES
from straybit.chaos.workload.s3_clients import MODES, S3
from straybit.target import Answer, Host, System
from straybit.targets.command import filled

BUCKET = "straybit"
BODY_BYTES = 512
REQUEST_TIMEOUT_S = 5.0


class S3Server(msgspec.Struct, frozen=True, kw_only=True):
    """An S3 server that `command` starts. Its only link is `client:s3`.

    In the command, {port} is replaced by the server's port,
    and {folder} by a folder that is removed afterwards.
    `mode` selects the checksums that boto3 sends.
    `keys` are the access key and secret key that the server expects.
    """

    command: str
    mode: str = "today-default"
    keys: tuple[str, str] = ("straybit", "straybit-secret")

    def start(self, backend: Host) -> System:
        """Start the server and connect boto3 to it through the proxy."""
        port = backend.port()
        backend.run("s3", filled(shlex.split(self.command), port=port, folder=backend.folder))
        host, proxy_port = backend.link("client:s3", ("127.0.0.1", port), "http1")
        backend.s3("client:s3", keys=self.keys, uploads=False)
        s3 = S3(
            f"http://{host}:{proxy_port}",
            MODES[self.mode],
            deadline_s=REQUEST_TIMEOUT_S,
            keys=self.keys,
        )
        return _S3System(s3, backend.seed)


class _S3System(System):
    def __init__(self, s3: S3, seed: int) -> None:
        self._s3 = s3
        self._seed = seed
        self._numbers = itertools.count()
        self._written: dict[str, bytes] = {}

    def steady(self) -> Iterable[str]:
        """Create the bucket, unless it exists already."""
        reply = self._s3.create_bucket(BUCKET)
        if reply.ok or reply.code in BUCKET_EXISTS_CODES:
            return []
        return [f"the bucket could not be created: {reply.status or 'no reply'} {reply.code}"]

    def drive(self, link: str) -> Iterator[Answer]:
        """Write an object and read it."""
        key = f"k{next(self._numbers)}"
        body = payload(self._seed, key, BODY_BYTES)
        put = self._s3.put(BUCKET, key, body)
        yield Answer(request=f"PUT /{BUCKET}/{key}", noticed_by=put.refusal, lost=put.is_lost)
        if put.ok:  # a rejected object is not expected to exist
            self._written[key] = body
            yield self._get(key)

    def reread(self) -> Iterator[Answer]:
        """Read every object again."""
        yield from map(self._get, self._written)

    def _get(self, key: str) -> Answer:
        reply = self._s3.get(BUCKET, key)
        wrong = ""
        if reply.ok and reply.body != self._written[key]:
            wrong = "was answered with other bytes than were written"
        return Answer(
            request=f"GET /{BUCKET}/{key}",
            wrong=wrong,
            noticed_by=reply.refusal,
            lost=reply.is_lost,
        )

    def close(self) -> None:
        """Close the client's connections."""
        self._s3.close()
