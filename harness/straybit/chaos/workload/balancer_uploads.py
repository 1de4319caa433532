"""The traffic for a faulty balancer: every kind of upload, and some for each server behind it."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator

import msgspec

from straybit.chaos.workload.uploads import UploadKind, Uploads
from straybit.target import Answer
from straybit_faults.draw import draw
from straybit_faults.flip import Flip, ToxicAim
from straybit_faults.wire import Direction

S3_UPLOAD = "PUT /*/*"
"""The identity of a request that uploads an object."""
S3_DOWNLOAD = "GET /*/*"
MIN_RATE = 0.0001
"""The lowest rate. Finding a key that it selects takes `1 / rate` hashes."""
AIMED_STEPS = 8
"""How many steps use keys that a rate selects. Later ones show the system the true rate."""


class ChangedBodies(msgspec.Struct, frozen=True):
    """The links on which faulty balancers change S3 objects in one direction, and how often."""

    links: tuple[str, ...] = ()
    rate: float = 1.0


def find_changed_bodies(flips: Iterable[Flip], direction: Direction) -> ChangedBodies:
    """Recognize the toxics of faulty balancers. A replay command lists nothing but these."""
    expected = {"message": "request", "identity": S3_UPLOAD, "field": "body"}
    if direction is Direction.DOWN:
        expected |= {"message": "reply", "identity": S3_DOWNLOAD}
    rates = {}
    for flip in flips:
        if not isinstance(flip.aim, ToxicAim) or flip.aim.toxic != "setbyte":
            continue
        attributes = dict(flip.aim.attributes)
        if attributes == {**expected, "every": "1"}:
            rates[str(flip.link)] = 1.0
        elif (rate := float(attributes.pop("rate", 0))) >= MIN_RATE and attributes == expected:
            rates[str(flip.link)] = rate
    return ChangedBodies(tuple(rates), min(rates.values(), default=1.0))


class BalancerUploads:
    """Sends `uploads` through the faulty balancers among `flips`. Call `rehearse` before arming.

    Requests of one kind follow each other, so that servers that take turns all get one.
    There is one server for each link, or `min_servers`, since replicas may share a link.
    If keys choose the server instead, `server_of` returns the number of a key's server.
    Those servers are taken to be alike, so only one of them gets each special kind.
    """

    def __init__(
        self,
        uploads: Uploads,
        flips: Iterable[Flip],
        *,
        server_of: Callable[[str], int] | None = None,
        min_servers: int = 1,
    ) -> None:
        flips = tuple(flips)
        self._uploads = uploads
        self._changed = {way: find_changed_bodies(flips, way) for way in Direction}
        self._server_of = server_of
        link_count = max(len(changed.links) for changed in self._changed.values())
        self.has_faulty_balancer = link_count > 0
        self._server_count = max(link_count, min_servers)
        self._step_count = 0
        self._special: list[tuple[str, UploadKind]] = []
        self._downloads: list[str] = []

    def rehearse(self) -> str:
        """Send each kind unchanged, and store what the steps need. Return any failure."""
        return next(filter(None, self._rehearsals()), "")

    def _rehearsals(self) -> Iterator[str]:
        uploads = self._uploads
        if self._changed[Direction.UP].links:
            yield from self._rehearse_uploads()
        if self._changed[Direction.DOWN].links:
            # No multipart object: clients cannot verify the checksum of its parts' checksums.
            for kind in (UploadKind.SMALL, UploadKind.LARGE):
                for key in self._new_keys(self._server_count, Direction.DOWN):
                    yield uploads.rehearse(key, kind)
                    if kind not in uploads.left_out:
                        self._downloads.append(key)

    def _rehearse_uploads(self) -> Iterator[str]:
        uploads = self._uploads
        if self._changed[Direction.UP].rate < 1:
            uploads.left_out[UploadKind.MULTIPART] = (
                "a rate selects by path, which the server chooses"
            )
        rehearsed_key = uploads.new_key()
        yield uploads.rehearse(rehearsed_key, UploadKind.SMALL)
        count = 1 if self._server_of else self._server_count
        for kind in (UploadKind.OVERWRITE, UploadKind.LARGE, UploadKind.MULTIPART):
            is_overwrite = kind is UploadKind.OVERWRITE
            yield uploads.rehearse(rehearsed_key if is_overwrite else uploads.new_key(), kind)
            for key in self._new_keys(count, Direction.UP):
                if is_overwrite:
                    yield uploads.rehearse(key, UploadKind.SMALL)
                self._special.append((key, kind))

    def step(self) -> Iterator[Answer]:
        """Write and read an object for each server. The first step adds the special kinds."""
        uploads = self._uploads
        direction = Direction.UP if self._changed[Direction.UP].links else Direction.DOWN
        # Vary the steps, for balancers that have weights, or choose a server for each connection.
        is_varied = self._step_count % 2 == 1
        keys = self._new_keys(self._server_count + is_varied, direction)
        planned = [*((key, UploadKind.SMALL) for key in keys), *self._special]
        self._special = []
        self._step_count += 1

        written = []
        for key, kind in planned:
            if kind not in uploads.left_out:
                if is_varied:
                    uploads.disconnect()
                yield uploads.write(key, kind)
                written.append(key)
        if self._downloads and direction is Direction.UP:
            written = []  # the fault would change the error that a refused upload's key gets
        for key in (*written, *self._downloads):
            if is_varied and self._downloads:
                uploads.disconnect()
            yield uploads.read(key)

    def _new_keys(self, count: int, direction: Direction) -> list[str]:
        """Return keys for one server after the other, whose transfer the fault will change."""
        keys = []
        for server in itertools.islice(itertools.cycle(range(self._server_count)), count):
            key = self._uploads.new_key()
            while not (self._is_selected(key, direction) and self._leads_to(key, server)):
                key = self._uploads.new_key()
            keys.append(key)
        return keys

    def _leads_to(self, key: str, server: int) -> bool:
        return self._server_of is None or self._server_of(key) == server

    def _is_selected(self, key: str, direction: Direction) -> bool:
        if self._step_count >= AIMED_STEPS:
            return True
        request = self._uploads.request("PUT" if direction is Direction.UP else "GET", key)
        return draw(0, direction, request).verdict(self._changed[direction].rate) == "hit"
