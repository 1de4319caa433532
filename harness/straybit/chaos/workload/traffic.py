"""Send the transfers that generators choose, and read their objects back."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import Protocol

from straybit.chaos.checkers.confirmation import READS_AFTER_RELAPSE
from straybit.chaos.history.operations import Origin, Put, TrialStage, digest_of
from straybit.chaos.workload.generators import Batches, KeySpace, Transfer, UploadKind
from straybit.chaos.workload.recorder import OperationLog, Recorder
from straybit.chaos.workload.s3_clients import S3, Reply, S3Request
from straybit.target import Answer

MIN_READS = 30
"""How many reads to spend on a few objects, in case a balancer picks its servers at random."""


class Traffic(Protocol):
    """The interface of an object that sends requests to the tested system during a trial.

    A test can provide its own.
    """

    def step(self) -> Iterable[Answer]:
        """Send a few requests to the system under test, and return the replies to them."""

    def reread(self) -> Iterable[Answer]:
        """Read the written data back after the fault was removed."""


class GeneratedTraffic:
    """Sends a trial's S3 requests one after the other, to give its flips messages to corrupt."""

    def __init__(self, now: Callable[[], float]) -> None:
        self.log = OperationLog()
        self.generators: list[Batches] = []
        self.has_unsent_kinds = False
        """Whether some kind of upload has yet to be sent through the faulty balancer."""
        self._now = now
        self._written: dict[KeySpace, set[str]] = {}

    def add(self, space: KeySpace) -> KeySpace:
        """Start tracking the S3 uploads under a key prefix, to read them back after the fault.

        Return the given `KeySpace`.
        """
        self._written[space] = set()
        return space

    def rehearse(self, uploads: Iterable[Transfer]) -> str:
        """Send S3 uploads without a fault, and return the first failure, or an empty string.

        A kind of upload that the store does not support or allow is left out from then on.
        """
        for upload in uploads:
            space, kind = upload.space, upload.kind
            if kind is None or kind in space.left_out:
                continue
            reply = self.send(upload, TrialStage.BASELINE)
            # Without small uploads, nothing would be left to test.
            if _is_unsupported(reply) or (reply.is_denied and kind is not UploadKind.SMALL):
                space.left_out[kind] = f"{space.link} answers {reply.code}"
            elif not reply.ok:
                return f"an unchanged {kind} on {space.link} failed: {describe_reply(reply)}"
        return ""

    def leave_out_unverifiable(self, rehearsed: Iterable[Transfer], plain_client: S3) -> None:
        """Stop testing multipart uploads if boto3 rejects the checksum of an intact one.

        That happens with Garage 2.2.0. `plain_client` must not verify checksums.
        """
        for upload in rehearsed:
            space, kind = upload.space, upload.kind
            if kind is not UploadKind.MULTIPART or kind in space.left_out:
                continue
            download = self.send(Transfer(space, upload.key), TrialStage.BASELINE)
            if download.noticed_by == "client:checksum" and self._is_intact(upload, plain_client):
                space.left_out[kind] = f"boto3 rejects an unchanged download on {space.link}"
                self._written[space].discard(upload.key)

    def _is_intact(self, upload: Transfer, client: S3) -> bool:
        space = upload.space
        recorder = self.recorder(space.link, TrialStage.BASELINE, store=space.link)
        stored = recorder.send(client, S3Request("GET", space.bucket, upload.key))
        sent = [operation.request for operation in self.log.operations()]
        return Put(upload.key, digest_of(stored.body)) in sent

    def describe_left_out(self) -> list[str]:
        """Return a line for the report on each kind of S3 upload that was not tested, and why."""
        left_out = [pair for space in self._written for pair in space.left_out.items()]
        return [f"no {kind} was tested: {reason}" for kind, reason in left_out]

    def step(self) -> None:
        """Send the next batch of the S3 uploads and downloads that are planned for the trial."""
        self.has_unsent_kinds = False
        for generator in self.generators:
            for transfer in next(generator):
                self.send(transfer)

    def send(self, transfer: Transfer, stage: TrialStage = TrialStage.FAULT) -> Reply:
        """Send one planned S3 upload or download, log it, and return the reply."""
        space = transfer.space
        link = transfer.link or space.link
        request = S3Request("GET", space.bucket, transfer.key)
        if transfer.kind is not None:
            is_multipart = transfer.kind is UploadKind.MULTIPART
            body = space.new_body(transfer.kind)
            request = S3Request("PUT", space.bucket, transfer.key, body, is_multipart)
            if space in self._written:
                self._written[space].add(transfer.key)
        if transfer.reconnects:
            space.clients[link].close()
        return self.recorder(link, stage, store=space.link).send(space.clients[link], request)

    def read_back(self, stage: TrialStage, lagging: Collection[str] | None = None) -> None:
        """Read each S3 object that the trial has uploaded back through every client.

        With `lagging`, read only the objects at those paths.
        """
        for space, keys in self._written.items():
            clients = {**space.clients, **space.others}
            count = count_reads(space.read_count, len(keys), is_repeated=lagging is not None)
            for key in sorted(keys):
                request = S3Request("GET", space.bucket, key)
                if lagging is not None and request.path not in lagging:
                    continue
                for link, s3 in tuple(clients.items()):
                    is_own = link in space.clients
                    recorder = self.recorder(link, stage, store=space.link if is_own else link)
                    read = partial(recorder.for_reading().send, s3, request)
                    if not read_repeatedly(read, count) and not is_own:
                        del clients[link]

    def recorder(self, link: str, stage: TrialStage, *, store: str = "") -> Recorder:
        """Return a `Recorder` that logs the trial's S3 requests on a given link."""
        node = link.partition(":")[2]
        return Recorder(
            self.log, self._now, Origin.TRAFFIC, node=node, link=link, store=store, stage=stage
        )


def count_reads(server_count: int, object_count: int, *, is_repeated: bool = False) -> int:
    """Return how often to read each S3 object to reach every server behind a balancer."""
    if server_count == 1:
        return 1
    chances = READS_AFTER_RELAPSE if is_repeated else MIN_READS // max(1, object_count)
    return max(server_count, chances)


def read_repeatedly(read: Callable[[], Reply], count: int) -> bool:
    """Repeat an S3 read `count` times; return whether each got a reply without a server error."""
    unserved = 0
    for _ in range(count):
        reply = read()
        unserved += reply.is_lost or reply.status >= 500
        if unserved > 1:  # each may have waited for its timeout
            break
    return not unserved


def describe_reply(reply: Reply) -> str:
    """Describe a failed S3 request by its HTTP status and error code."""
    if reply.is_cut_short:
        return reply.error
    status = reply.status or ("an unreadable reply" if reply.noticed_by else "no reply")
    return f"{status} {reply.code or reply.noticed_by}"


def _is_unsupported(reply: Reply) -> bool:
    """Return whether a store refused a request as not implemented, not allowed or too large."""
    if reply.is_bad_checksum:
        return False
    return reply.status in (405, 413, 501) or reply.code in ("NotImplemented", "EntityTooLarge")
