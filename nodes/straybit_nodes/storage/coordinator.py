"""The coordinator, which carries out a client's request on the nodes that hold its key.

Theory of operation.

A key is held by three nodes.
Every version has a stamp, and the largest stamp is the newest version.
A request has a single stamp, even if several coordinators carry it out.
The balancer creates it when the request arrives; without a balancer, the coordinator creates it.
So if a coordinator pauses during a write, and resumes after the client has written again,
it needs no check of its own: the holders refuse its version because it is older.

*Write.* The version goes to all three holders,
and the write is acknowledged when two have accepted it.
An earlier acknowledged version is also on two holders,
so at least one of them has replaced it with this version.
Therefore this version is newer, even if a clock is wrong.
If a clock was behind, the holders refuse the version.
The write may be repeated with a newer stamp (`Outdated`),
but only if no read can have returned it; otherwise the write would seem to happen twice.
This is certain
if the coordinator itself has a newer version and has sent nothing,
or if two holders never had this version.
Only the node that created the stamp may create another one, since only this node knows whether
another coordinator received the same request.
Otherwise the client is told that the outcome is unknown (503).

*Read.* Two holders are asked, plus another one for each that fails or is slow.
If both have the same version, it is the answer.
If only one has the newest version, a failed write may have left it,
and the next read might not find it. So the read copies it to a second holder before it answers.
A key is considered absent only if two holders say so.

With `replica-compare`, a read also compares the holders' data for the same version:
if it differs, the answer is the data on which two of three agree, or an error.
`on_divergence` is called for every key that differs between holders;
the mender then copies it (see `mender`).

*Buckets* are stored on every node of the region.
Changing a bucket needs a majority, and so does looking one up
that this node does not know.
If the node knows the bucket, it does not ask others, which makes writes faster;
a node that missed a deletion therefore still accepts writes.
A list of objects asks every node of the region, and one of them may fail to answer:
an acknowledged object is on two holders, so at least one of them has answered.

The coordinator answers ServiceUnavailable if two holders,
or for a list two nodes of the region, cannot be reached.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass
from functools import partial

import msgspec

from straybit_nodes import machine
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.storage.errors import Outdated, S3Error
from straybit_nodes.storage.gathering import Gathering
from straybit_nodes.storage.listing import MAX_KEYS, ListQuery, Page, Summary, cut, merge
from straybit_nodes.storage.parts import home
from straybit_nodes.storage.placement import holders, quorum
from straybit_nodes.storage.record import Record, Stamps, crc, make_stamp
from straybit_nodes.storage.replica import Replica, StaleVersionError

_STAMPS = 3
"""Maximum number of stamps for one write: one more than is needed if a clock is behind."""
_READS = 3
"""Maximum number of times that a read starts again because a newer version was being written."""
_PULLS = 11
"""Maximum number of requests for more records to fill one page: enough for all parts of an upload.

A shorter page is valid, and better than a long wait.
"""


def _full_range(record: Record) -> range:
    return range(record.size)


@dataclass(eq=False)
class Coordinator:
    """Carries out requests on `replicas`.

    `replicas` has all nodes of this region by name, including this one (`node`).
    `order` sorts replicas for reading, with those likely to answer first.
    `compare` enables `replica-compare`.
    `on_divergence` is called with (bucket, key) if holders have different versions,
    `on_conflict` with (bucket, key, why) if they have different bytes of the same version.
    To fill one page, it asks each replica at most `pulls` times for `pull_keys` records.
    Every method raises S3Error ServiceUnavailable if too few replicas answer in time.
    """

    node: str
    replicas: Mapping[str, Replica]
    compare: bool = False
    deadline_s: float = Rules().deadline_s
    order: Callable[[Sequence[str]], Sequence[str]] = tuple
    now_ns: Callable[[], int] = machine.time_ns
    on_divergence: Callable[[str, str], None] = lambda _bucket, _key: None
    on_conflict: Callable[[str, str, str], None] = lambda _bucket, _key, _why: None
    _: KW_ONLY
    pulls: int = _PULLS
    pull_keys: int = MAX_KEYS

    def __post_init__(self) -> None:
        self._own = self.replicas[self.node]
        self._stamps = Stamps(self.node, self.now_ns)
        self.legs = Gathering(self.deadline_s)

    async def write(self, record: Record, data: bytes = b"") -> Record:
        """Write a version to a quorum of its holders, and return it.

        It is a version of an object or a bucket, or a delete marker.
        A record without a stamp gets one, and a newer one if necessary.
        If a record with a stamp needs a newer one,
        and no read can have returned it, this raises Outdated.
        """
        if record.stamp:
            if (known := await self._local_stamp(record.bucket, record.key)) > record.stamp:
                raise Outdated(known)
            await self._write(record, data)
            return record
        newest = ""
        for _ in range(_STAMPS):
            known = await self._local_stamp(record.bucket, record.key)
            version = msgspec.structs.replace(record, stamp=self._stamps.make(max(newest, known)))
            try:
                await self._write(version, data)
            except Outdated as error:
                newest = error.newest
            else:
                return version
        raise S3Error("ServiceUnavailable", "Newer versions keep coming; please try again.")

    async def find(self, bucket: str, key: str) -> Record | None:
        """Return the newest record of an object, or None if it is absent or deleted."""
        got = await self.fetch(bucket, key, lambda _: None)
        return got[0] if got else None

    async def fetch(
        self, bucket: str, key: str, wanted: Callable[[Record], range | None] = _full_range
    ) -> tuple[Record, bytes] | None:
        """Return the newest version of an object, and the bytes that `wanted` selects.

        Return None if the object is absent or deleted.
        `wanted` is called with the record before any data is read;
        if it raises an error, the read ends.
        """
        holding = self.holders(bucket, key)
        for _ in range(_READS):
            found = await self._ask(bucket, key)
            newest = newest_of(found.values())
            if newest is None:
                return None
            having = [
                name
                for name in holding
                if (record := found.get(name)) and record.stamp == newest.stamp
            ]
            others = [name for name in holding if name not in having]
            if len(having) < len(found):
                self.on_divergence(bucket, key)
            missing = quorum(holding) - len(having)
            if missing > 0 and not await self.spread(newest, having, others, missing):
                continue
            if newest.deleted:
                return None
            why = _describe_conflict(newest, found) if self.compare else ""
            got = await self._read(newest, [*having, *others], wanted(newest), why)
            if got is not None:
                return got
        raise S3Error("ServiceUnavailable", "The object is being overwritten; please try again.")

    async def survey(self, bucket: str, key: str) -> dict[str, Record | None]:
        """Return the record of an object, part or bucket from each holder that answers.

        Delete markers are included.
        """
        calls = [partial(self._find_on, name, bucket, key) for name in self.holders(bucket, key)]
        return dict(await self.legs.all(calls))

    def holders(self, bucket: str, key: str) -> tuple[str, ...]:
        """Return the names of the holders of an object or part, or of a bucket if the key is empty.

        This node comes first, then the nodes that are likely to answer.
        """
        names = holders(self.replicas, *home(bucket, key)) if key else sorted(self.replicas)
        return tuple(sorted(self.order(names), key=lambda name: name != self.node))

    async def spread(
        self, record: Record, sources: Sequence[str], targets: Sequence[str], need: int
    ) -> bool:
        """Copy a version unchanged from the first of `sources` that has it to `need` of `targets`.

        Return False if there is a newer version. Raises S3Error ServiceUnavailable.
        """
        data = b""
        if record.key and not record.deleted:
            got = await self._fetch_from(sources, record, _full_range(record))
            if got is None:
                return False
            record, data = got
        try:
            await self._write(record, data, targets, need)
        except Outdated:
            return False
        return True

    async def settle(self, record: Record) -> None:
        """Resolve a conflict in favour of the data that most holders have.

        That data is written as a new version, right after the current one.
        Raises S3Error ServiceUnavailable if no two holders agree.
        """
        right, data = await self._fetch_agreed(record, "")
        await self.write(
            msgspec.structs.replace(right, stamp=make_stamp(0, self.node, right.stamp)), data
        )

    async def bucket(self, name: str) -> Record | None:
        """Return the bucket's record, None if there is no such bucket."""
        with suppress(OSError):
            own = await self._own.find(name, "")
            if own is not None and not own.deleted:
                return own
        newest = newest_of((await self._ask(name, "")).values())
        if newest is None or newest.deleted:
            return None
        with suppress(OSError):  # storing it here only saves the next request from asking again
            await self._own.put(newest, b"")
        return newest

    async def need_bucket(self, name: str) -> Record:
        """Return the bucket's record. Raises S3Error NoSuchBucket."""
        record = await self.bucket(name)
        if record is None:
            raise S3Error("NoSuchBucket", "The specified bucket does not exist")
        return record

    async def buckets(self) -> tuple[Record, ...]:
        """Return all buckets by name."""
        everyone = self.holders("", "")
        lists = await self.legs.first(
            [self.replicas[node].buckets for node in everyone], quorum(everyone)
        )
        by_stamp = sorted(itertools.chain(*lists), key=lambda record: record.stamp)
        newest = {record.bucket: record for record in by_stamp}
        return tuple(record for _, record in sorted(newest.items()) if not record.deleted)

    async def page(self, bucket: str, query: ListQuery) -> Page:
        """Return one page of objects."""
        everyone = self.holders(bucket, "")
        items: list[Summary] = []
        after, more = query.after, True
        for _ in range(self.pulls):
            calls = [
                partial(self.replicas[node].scan, bucket, query.prefix, after, self.pull_keys)
                for node in everyone
            ]
            batches = await self.legs.first(calls, max(1, len(everyone) - 1), all_at_once=True)
            merged = merge(batches)
            items += merged
            more = any(batch.more for batch in batches)
            page = cut(items, query, more=more)
            if not more or not merged or len(page.contents) + len(page.prefixes) >= query.max_keys:
                break
            after = merged[-1].key
        return page

    async def _read(
        self, newest: Record, names: Sequence[str], span: range | None, why: str
    ) -> tuple[Record, bytes] | None:
        """Return the bytes `span` of a version from the first of `names` that has it.

        Return None if the version was replaced.
        `why` says how holders differ in it, or is "" if they do not.
        """
        if not why:
            got = (newest, b"") if span is None else await self._fetch_from(names, newest, span)
            if got is None or not self.compare or span != _full_range(newest):
                return got
            why = _describe_mismatch(*got)
            if not why:
                return got
        record, data = await self._fetch_agreed(newest, why)
        return record, data[span.start : span.stop] if span else b""

    async def _fetch_agreed(self, record: Record, why: str) -> tuple[Record, bytes]:
        """Return the bytes of a version on which two holders agree.

        Raises S3Error ServiceUnavailable if no two holders agree.
        """
        if why:
            self.on_conflict(record.bucket, record.key, why)
            self.on_divergence(record.bucket, record.key)
        holding = self.holders(record.bucket, record.key)
        calls = [partial(self.replicas[name].fetch, record.bucket, record.key) for name in holding]
        found = await self.legs.all(calls, record.size)
        same = [
            got
            for got in found
            if got and got[0].stamp == record.stamp and not _describe_mismatch(*got)
        ]
        for got in same:
            if sum(other[0].contents == got[0].contents for other in same) >= quorum(holding):
                return got
        raise S3Error("ServiceUnavailable", "The replicas do not agree; please try again.")

    async def _ask(self, bucket: str, key: str) -> dict[str, Record | None]:
        """Return the record on each of as many holders as a read needs."""
        calls = [partial(self._find_on, name, bucket, key) for name in self.holders(bucket, key)]
        return dict(await self.legs.first(calls, quorum(calls)))

    async def _find_on(self, node: str, bucket: str, key: str) -> tuple[str, Record | None]:
        return node, await self.replicas[node].find(bucket, key)

    async def _fetch_from(
        self, names: Sequence[str], newest: Record, span: range
    ) -> tuple[Record, bytes] | None:
        """Return the bytes `span` of a version from the first of `names` that has it.

        Return None if the version was replaced.
        """
        wanted = None if span == _full_range(newest) else span
        for name in names:
            call = self.replicas[name].fetch(newest.bucket, newest.key, wanted)
            try:
                got = await self.legs.await_in_time(call, len(span))
            except OSError:
                continue
            if got is not None and got[0].stamp >= newest.stamp:
                return got if got[0].stamp == newest.stamp else None
        raise S3Error("ServiceUnavailable", "No replica could give the data.")

    async def _local_stamp(self, bucket: str, key: str) -> str:
        """Return the stamp of the newest version on this node, or "" if there is none."""
        with suppress(OSError):
            record = await self.legs.await_in_time(self._own.find(bucket, key), 0)
            return record.stamp if record else ""
        return ""

    async def _write(
        self, record: Record, data: bytes, nodes: Sequence[str] = (), need: int = 0
    ) -> None:
        """Write a version to `need` of `nodes`, by default its holders.

        Raises Outdated, as described above.
        """
        nodes = nodes or self.holders(record.bucket, record.key)
        need = need or quorum(nodes)
        newer: list[str] = []
        calls = [partial(self._put, name, record, data, newer) for name in nodes]
        try:
            await self.legs.first(calls, need, all_at_once=True, size=len(data))
        except S3Error:
            if len(newer) > len(nodes) - need:
                raise Outdated(max(newer)) from None
            raise

    async def _put(self, node: str, record: Record, data: bytes, newer: list[str]) -> None:
        """Write a version to one holder; report a failure even if the result is no longer needed.

        If the holder refuses the version, the stamp of its newer version is added to `newer`.
        """
        try:
            await self.replicas[node].put(record, data)
        except StaleVersionError as error:
            newer.append(error.stamp)
            raise
        except (OSError, asyncio.CancelledError):
            self.on_divergence(record.bucket, record.key)
            raise


def newest_of(records: Iterable[Record | None]) -> Record | None:
    """Return the record with the largest stamp, or None if there is none."""
    return max(filter(None, records), key=lambda record: record.stamp, default=None)


def _describe_conflict(record: Record, found: Mapping[str, Record | None]) -> str:
    """Return how holders of the same version differ, or "" if they do not."""
    for node, other in found.items():
        if other is not None and other.stamp == record.stamp and other.contents != record.contents:
            here, there = (f"CRC32C {r.crc:08x}, {r.size} bytes" for r in (record, other))
            return f"{node} has {there} of the version that is {here} elsewhere"
    return ""


def _describe_mismatch(record: Record, data: bytes) -> str:
    """Return how the data differs from its record, or "" if it does not."""
    found = crc(data)
    if record.deleted or (found, len(data)) == (record.crc, record.size):
        return ""
    return (
        f"the data has CRC32C {found:08x} and {len(data)} bytes, "
        f"its record says {record.crc:08x} and {record.size}"
    )
