"""Generators of the S3 requests that carry a trial's flips. They send nothing themselves.

Flip ids count requests and connections, so the order of these requests is part of their format.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import StrEnum
from functools import cached_property

from straybit.chaos.workload.changed_bodies import ChangedBodies, find_changed_bodies
from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.s3_clients import S3
from straybit_faults.draw import draw
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction

OBJECT_BYTES = 512
"""Size of the objects that a trial writes, in bytes.

This size leaves enough bits to flip, and keeps a hexdump short.
"""
LARGE_BYTES = 300_000
"""Size of a large object: several buffers of 64 KiB, but below nginx's default limit of 1 MiB."""

AIMED_STEPS = 8
"""How many batches use only keys that a fault with a `rate` will hit.

Later batches use any keys, so that the system sees the true rate.
"""


class UploadKind(StrEnum):
    """A kind of S3 upload, such as multipart. Servers tend to have separate code for each."""

    SMALL = "small upload"
    OVERWRITE = "overwrite"
    LARGE = "large upload"
    MULTIPART = "multipart upload"


@dataclass(eq=False)
class KeySpace:
    """Generates the keys and bodies of a trial's S3 objects, and holds the clients to send them.

    `clients` maps each link to its client.
    `prefix` must be used only once in the life of the bucket.
    The objects' bodies do not depend on the prefix, so a replay flips the same bit of the same
    body.

    Reading an object back takes `read_count` reads in a row, and also uses the clients in `others`,
    which may lead to another store.
    """

    clients: Mapping[str, S3]
    bucket: str
    _: KW_ONLY
    prefix: str
    seed: int = 0
    others: Mapping[str, S3] = field(default_factory=dict)
    read_count: int = 1
    left_out: dict[UploadKind, str] = field(default_factory=dict)
    """The kinds of upload that are not sent, each with the reason."""

    def __post_init__(self) -> None:
        self._key_numbers = itertools.count()
        self._body_numbers = itertools.count()

    @property
    def link(self) -> str:
        """The link on which a trial's S3 requests are sent, unless a request names another one."""
        return next(iter(self.clients))

    def new_key(self) -> str:
        """Return an S3 object key under this prefix that was never used."""
        return f"{self.prefix}/{next(self._key_numbers)}"

    def new_body(self, kind: UploadKind) -> bytes:
        """Return the pseudo-random body for the next S3 upload of a given kind."""
        size = LARGE_BYTES if kind is UploadKind.LARGE else OBJECT_BYTES
        return payload(self.seed, "", size, next(self._body_numbers))


@dataclass(frozen=True)
class Transfer:
    """One planned upload or download of an S3 object.

    `kind` is the kind of upload, or None for a download.
    `link` defaults to that of the first client in the `KeySpace`.
    """

    space: KeySpace
    key: str
    kind: UploadKind | None = None
    _: KW_ONLY
    link: str = ""
    reconnects: bool = False


Batches = Iterator[Sequence[Transfer]]
"""The transfers for each step of a trial's traffic, without end."""


def small_objects(space: KeySpace, *, up_to: int = 1) -> Batches:
    """Yield batches of requests that write and read small S3 objects, through each client.

    The clients take turns. The first batch has one object, the next two, and so on, up to `up_to`.
    """
    for count, link in enumerate(itertools.cycle(space.clients), 1):
        if UploadKind.SMALL in space.left_out:
            yield []
            continue
        keys = [space.new_key() for _ in range(min(count, up_to))]
        uploads = [Transfer(space, key, UploadKind.SMALL, link=link) for key in keys]
        yield uploads + [Transfer(space, key, link=link) for key in keys]


def every_kind(space: KeySpace, server_count: int) -> Iterator[Transfer]:
    """Yield small, large and multipart S3 uploads, enough to reach `server_count` servers.

    A balancer may rotate those servers by request or by connection.
    """
    for _ in range(server_count):
        yield Transfer(space, space.new_key(), UploadKind.SMALL)
    for kind in (UploadKind.LARGE, UploadKind.MULTIPART):
        key = space.new_key()
        yield Transfer(space, key, kind)
        yield Transfer(space, key)
    for _ in range(server_count):
        yield Transfer(space, space.new_key(), UploadKind.SMALL, reconnects=True)


@dataclass(frozen=True)
class BalancerAim:
    """Chooses S3 object keys so that a simulated faulty balancer corrupts their requests.

    The keys are spread over all servers behind the balancer.
    It has one server for each link, but at least `min_servers`: replicas may share a link.
    If an object's key decides the server instead, `server_of` returns the number of a key's server.
    """

    flips: Sequence[Flip]
    _: KW_ONLY
    server_of: Callable[[str], int] | None = None
    min_servers: int = 1

    @cached_property
    def changed(self) -> dict[Direction, ChangedBodies]:
        """The links on which a faulty balancer corrupts S3 bodies, and how often, by direction."""
        bodies = {way: find_changed_bodies(self.flips, way) for way in Direction}
        return {way: changed for way, changed in bodies.items() if changed.links}

    @property
    def server_count(self) -> int:
        """The number of servers behind the balancer."""
        return max(self.min_servers, *(len(changed.links) for changed in self.changed.values()))

    def new_keys(self, space: KeySpace, count: int, hit_in: Direction | None) -> list[str]:
        """Return new S3 object keys whose requests reach each server behind a balancer in turn.

        With `hit_in`, choose only keys whose bodies the fault corrupts in that direction.
        """
        keys = []
        for server in itertools.islice(itertools.cycle(range(self.server_count)), count):
            key = space.new_key()
            while not (self._is_hit(space, key, hit_in) and self._leads_to(key, server)):
                key = space.new_key()
            keys.append(key)
        return keys

    def _leads_to(self, key: str, server: int) -> bool:
        return self.server_of is None or self.server_of(key) == server

    def _is_hit(self, space: KeySpace, key: str, direction: Direction | None) -> bool:
        if direction is None:
            return True
        request = f"{'PUT' if direction is Direction.UP else 'GET'} /{space.bucket}/{key}"
        return draw(0, direction, request).verdict(self.changed[direction].rate) == "hit"


def through_balancer(space: KeySpace, aim: BalancerAim) -> tuple[list[Transfer], Batches]:
    """Plan the S3 requests that test a faulty balancer, before its fault and during it.

    Return the uploads to send before the fault, and the batches of requests to send during it.
    Each kind of upload is first sent intact. If the server rejects even that, its rejection of a
    corrupted upload proves nothing.
    """
    rehearsal, special = _special_uploads(space, aim) if Direction.UP in aim.changed else ([], [])
    stored = []
    if Direction.DOWN in aim.changed:
        # No multipart object: clients cannot verify the checksum of its parts' checksums.
        for kind in (UploadKind.SMALL, UploadKind.LARGE):
            keys = aim.new_keys(space, aim.server_count, Direction.DOWN)
            stored += [Transfer(space, key, kind) for key in keys]
    return rehearsal + stored, _balancer_steps(space, aim, special=special, stored=stored)


def _special_uploads(space: KeySpace, aim: BalancerAim) -> tuple[list[Transfer], list[Transfer]]:
    """Plan the S3 overwrites, large uploads and multipart uploads that test a faulty balancer.

    Return those to send before the fault, and those to send during it.
    Uploads of one kind follow each other, so that each server in a balancer's rotation gets one.
    Servers that are chosen by key are assumed to be alike, so only one of them gets each kind.
    """
    if aim.changed[Direction.UP].rate < 1:
        space.left_out[UploadKind.MULTIPART] = "a rate selects by path, which the server chooses"
    first_key = space.new_key()
    rehearsal = [Transfer(space, first_key, UploadKind.SMALL)]
    special = []
    for kind in (UploadKind.OVERWRITE, UploadKind.LARGE, UploadKind.MULTIPART):
        is_overwrite = kind is UploadKind.OVERWRITE
        rehearsal.append(Transfer(space, first_key if is_overwrite else space.new_key(), kind))
        for key in aim.new_keys(space, 1 if aim.server_of else aim.server_count, Direction.UP):
            if is_overwrite:
                rehearsal.append(Transfer(space, key, UploadKind.SMALL))
            special.append(Transfer(space, key, kind))
    return rehearsal, special


def _balancer_steps(
    space: KeySpace, aim: BalancerAim, *, special: Sequence[Transfer], stored: Sequence[Transfer]
) -> Batches:
    """Yield batches of S3 requests that write and read an object on each server of a balancer.

    The first batch also has the `special` uploads, such as multipart ones.
    """
    direction = Direction.UP if Direction.UP in aim.changed else Direction.DOWN
    downloads = [upload.key for upload in stored if upload.kind not in space.left_out]
    for number in itertools.count():
        # Vary the steps, for balancers that have weights, or choose a server for each connection.
        is_varied = number % 2 == 1
        hit_in = direction if number < AIMED_STEPS else None
        keys = aim.new_keys(space, aim.server_count + is_varied, hit_in)
        planned = [Transfer(space, key, UploadKind.SMALL, reconnects=is_varied) for key in keys]
        if number == 0:
            planned += special
        uploads = [upload for upload in planned if upload.kind not in space.left_out]
        written = [upload.key for upload in uploads]
        if downloads and direction is Direction.UP:
            written = []  # the fault would change the error that a refused upload's key gets
        reconnects = is_varied and bool(downloads)
        yield uploads + [Transfer(space, key, reconnects=reconnects) for key in written + downloads]
