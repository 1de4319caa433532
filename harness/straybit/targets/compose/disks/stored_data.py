"""The data that bit rot aims at: how to find it in a file, and how to read it through a node."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.rot import ReadResult, RotRead
from straybit.chaos.trial.workloads import SEED_TIMEOUT_S
from straybit.chaos.workload.connections.broker import ChecksumError
from straybit.chaos.workload.connections.s3_errors import require_success
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import seed
from straybit.chaos.workload.protocol import NotReadyError
from straybit.chaos.workload.recorder import describe_error
from straybit.chaos.workload.s3_clients import S3Route
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.values import PADDING_BYTES, body_of, text_of, value_of
from straybit.targets.compose.containers.services import ComposeServices
from straybit_faults.disk.protocol import Needle
from straybit_faults.flip import FlipIdError

PIECE_BYTES = 24
"""The size of the pieces of data that a search in a file looks for.

A store may cut long data into blocks or shards.
"""
PIECES = 8
MAX_REFILLS = 6
MAX_IDS = 200
"""How many of the workload's first ids to search files for. It may write thousands."""
_FIRST_DIGIT_OF_NUMBER = -6
"""The position of a byte in a workload's value that is always `0`.

A flip of it makes an id that was never written.
"""


@dataclass(frozen=True)
class DataReader:
    """Reads stored data back through one node, to see whether bit rot has changed it.

    `compare` gets the damaged bytes, and may raise anything.
    """

    node: str
    compare: Callable[[bytes], ReadResult]
    body: bytes | None = None
    """The expected body of the workload's S3 object, if this reader reads only that one."""

    def read(self, rotten: bytes) -> RotRead:
        """Read data through one node after bit rot; return how it came back, or why it did not."""
        try:
            return RotRead(self.node, self.compare(rotten))
        except ChecksumError as error:
            return RotRead(self.node, ReadResult.REJECTED, describe_error(error))
        except Exception as error:
            result = ReadResult.UNANSWERED if isinstance(error, TimeoutError) else ReadResult.FAILED
            return RotRead(self.node, result, describe_error(error))


@dataclass
class StoredData:
    """The stored data that bit rot should damage, with the means to find it and to read it back.

    `needles` are byte strings to search files for, and each of the `readers` reads through one
    node.
    """

    needles: list[Needle] = field(default_factory=list)
    readers: list[DataReader] = field(default_factory=list)


def needles_in(data: bytes, offset: int | None) -> list[Needle]:
    """Return short byte strings from stored data, to search a node's files for that data.

    They come from around `offset`, or else from all over the data.
    """
    last_start = max(0, len(data) - PIECE_BYTES)
    if not 0 <= (offset or 0) < len(data):
        raise FlipIdError(f"the data has {len(data)} bytes, so it has no offset {offset or 0}")
    if offset is None:
        starts = [last_start * step // (PIECES - 1) for step in range(PIECES)]
        aims = [(start, start) for start in starts]
    else:
        starts = [offset - PIECE_BYTES // 2, offset, offset - PIECE_BYTES + 1]
        aims = [(min(max(0, start), last_start), offset) for start in starts]
    needles = [Needle(data[start : start + PIECE_BYTES], aim - start) for start, aim in aims]
    return list(dict.fromkeys(needles))


# -- the workload ----------------------------------------------------------------------------------


def await_every_size(unique: UniqueKeys, is_on_disk: Callable[[bytes], bool]) -> None:
    """Upload S3 objects until a node's disk has one of each size that the workload writes.

    Give up after a few tries. A quorum may acknowledge a write without that node. Without every
    size, bit rot would hit another kind of file, or find nothing in the file that the test names.
    """
    sizes: set[int] = set()
    for _ in range(MAX_REFILLS if unique.store.stores_objects else 0):
        for key in unique.acknowledged:
            size = len(body_of(key))
            if size not in sizes and is_on_disk(value_of(key)):
                sizes.add(size)
        if len(sizes) == len(set(PADDING_BYTES)):
            return
        for _size in PADDING_BYTES:
            unique.write_through(unique.layout.writers)
        with suppress(NotReadyError):  # the audit reports that
            seed(unique, SEED_TIMEOUT_S)  # waits until reads show them


def await_write_on_shard(unique: UniqueKeys, node: str) -> None:
    """Write to a sharded store until a given node holds some data for bit rot to damage."""

    def shows_one() -> bool:
        reading = unique.read_everywhere(TrialStage.BASELINE, unique.acknowledged).get(node)
        return reading is None or len(reading.missing) < len(unique.acknowledged)

    if node in unique.path.shards and not unique.store.stores_objects:
        unique.write_until(shows_one, SEED_TIMEOUT_S)


def workload_data(written: Sequence[UniqueValues]) -> StoredData:
    """Return the workload's writes so far, as candidates for the data that bit rot damages.

    Large objects come first, since small ones may be metadata.
    """
    data = StoredData()
    for unique in written:
        keys = unique.keys_for_rot()
        has_objects = unique.store.stores_objects
        if has_objects:
            keys.sort(key=lambda key: -len(body_of(key)))
        for key in keys if has_objects else keys[:MAX_IDS]:
            value = value_of(key)
            data.needles.append(Needle(value, len(value) + _FIRST_DIGIT_OF_NUMBER))
            if has_objects:
                data.needles += needles_in(body_of(key).removeprefix(value), None)
        if isinstance(unique, UniqueKeys) and unique.store.takes_long_values and not has_objects:
            data.needles += _needles_in_padding(keys[:MAX_IDS])
        batches = [[key] for key in keys] if has_objects else [keys]
        for node in unique.layout.readers:
            for batch in batches:
                compare = partial(_compare_writes, unique, node, batch)
                body = body_of(batch[0]) if has_objects else None
                data.readers.append(DataReader(node, compare, body))
    return data


def _needles_in_padding(keys: Sequence[str]) -> Iterator[Needle]:
    """Yield a piece of each workload value's random padding, to search a node's files for it.

    The ids in the values resemble each other, so LZ4 compression makes them unrecognisable. Random
    padding stays as it is.
    """
    for key in keys:
        padding = text_of(key).removeprefix(value_of(key))
        if len(padding) >= PIECE_BYTES:
            yield needles_in(padding, len(padding) // 2)[0]


def why_unreadable(written: Sequence[UniqueValues], node: str) -> str:
    """Return why the workload could not read from a node even before bit rot was applied, or ""."""
    for unique in written:
        reading = unique.so_far().holdings(0, TrialStage.BASELINE).get(node)
        if reading is not None and reading.error:
            return reading.error
    return ""


def _compare_writes(
    unique: UniqueValues, node: str, keys: Sequence[str], rotten: bytes
) -> ReadResult:
    reading, listed = unique.probe(node, keys)
    if reading.changed or (rotten and rotten in listed.values()):
        return ReadResult.WRONG
    if reading.missing and node in unique.layout.replicas:
        return ReadResult.MISSING
    return ReadResult.RIGHT


# -- objects ---------------------------------------------------------------------------------------


def download(
    routes: Mapping[str, S3Route], bucket: str, key: str
) -> Iterator[tuple[bytes, DataReader]]:
    """Download an S3 object from each endpoint that has it, before bit rot damages it.

    Yield each downloaded body, with an object that later downloads it again to compare the two.
    """
    for node, route in routes.items():
        with closing(route.connect()) as s3:
            reply = s3.get(bucket, key)
        if reply.ok:
            compare = partial(_compare_object, route, bucket, key, reply.body)
            yield reply.body, DataReader(node, compare)


def _compare_object(route: S3Route, bucket: str, key: str, body: bytes, _: bytes) -> ReadResult:
    with closing(route.connect()) as s3:
        replies = [s3.get(bucket, key) for _server in range(route.read_count)]
    if any(reply.ok and reply.body != body for reply in replies):
        return ReadResult.WRONG
    if any(reply.status == 404 for reply in replies):
        return ReadResult.MISSING
    for reply in replies:
        require_success(reply)
    return ReadResult.RIGHT


# -- values in the state ---------------------------------------------------------------------------


def state_readers(services: ComposeServices, value: bytes) -> Iterator[DataReader]:
    """Yield an object to detect bit rot for each node whose `state` output has a given value.

    That object later runs the command again, to see whether the value has changed or is gone.
    """
    for node in services.baseline_states:
        print_state = partial(services.shell, node, services.description.state[service_of(node)])
        try:
            before = print_state().encode()
        except BackendError:
            continue  # the trial reports that
        if value in before:
            yield DataReader(node, partial(_compare_state, print_state, value, before))


def _compare_state(
    print_state: Callable[[], str], value: bytes, before: bytes, rotten: bytes
) -> ReadResult:
    output = print_state().encode()
    if rotten and rotten in output and rotten not in before:
        return ReadResult.WRONG
    return ReadResult.RIGHT if value in output else ReadResult.MISSING
