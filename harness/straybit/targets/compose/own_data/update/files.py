"""Hash the application's files around an update, and find where their bytes are afterwards."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from posixpath import basename

from straybit.chaos.history.own_data import Place
from straybit.stores.own_data.values.cells import digest_file
from straybit.stores.own_data.values.inventory import NEW_FILES, Inventory
from straybit.targets.compose.own_data.census import Census, choose_fitting
from straybit.targets.compose.own_data.reader import FileReader
from straybit_faults.disk.conventions import Conventions

MAX_HASHED_BYTES = 5 * 10**9
"""The most bytes that are hashed in one container, the smallest files first.

The others are known by their names and sizes.
"""
REQUEST_BYTES = 200 * 10**6
REQUEST_FILES = 10_000


def study_before(reader: FileReader, census: Census) -> Census:
    """Hash a container's files before the application is updated; mark copies from its image."""
    digests = _hash_all(reader, census, census.files)
    by_likeness = defaultdict(list)
    for path in digests:
        by_likeness[basename(path), census.files[path].size].append(path)
    in_image = reader.list_image(census) if digests else {}
    alike = [path for path, one in in_image.items() if (basename(path), one.size) in by_likeness]
    originals = set(reader.hash(alike).values()) - {None}
    shipped = {path for path, digest in digests.items() if digest in originals}
    return replace(census, digests=digests, shipped=shipped)


def study_after(reader: FileReader, census: Census, before: Census | None) -> Census:
    """Hash a container's files after the application's update, reusing hashes of unchanged files.

    A file counts as unchanged if its size and time are.
    """
    digests = {}
    if before is not None:
        unchanged = (path for path, now in census.files.items() if before.files.get(path) == now)
        digests = {path: before.digests.get(path) for path in unchanged}
    digests |= _hash_all(reader, census, census.files.keys() - digests.keys())
    return replace(census, digests=digests)


def _hash_all(reader: FileReader, census: Census, paths: Iterable[str]) -> dict[str, str | None]:
    files = census.files
    smallest_first = sorted(paths, key=lambda path: files[path].size)
    digests: dict[str, str | None] = {}
    for request in _split(choose_fitting(smallest_first, files, MAX_HASHED_BYTES), census):
        digests |= reader.hash(request)
    return digests


def _split(paths: Iterable[str], census: Census) -> Iterator[list[str]]:
    request: list[str] = []
    size = 0
    for path in paths:
        request.append(path)
        size += census.files[path].size
        if size >= REQUEST_BYTES or len(request) >= REQUEST_FILES:
            yield request
            request, size = [], 0
    yield request


def list_new_digests(before: Iterable[Census], after: Iterable[Census]) -> set[str]:
    """Return the content hashes of the files that only exist after the application's update."""
    old = {digest for census in before for digest in census.digests.values()}
    return {one for census in after for one in census.digests.values() if one and one not in old}


def locate_digests(
    before: Iterable[Census], after: Iterable[Census], inventory: Inventory
) -> Mapping[str, Place]:
    """Return where each file's content is stored after an application's update, by its hash.

    Of several places, the most durable one counts, such as a volume. A copy in a cache does not
    count.
    """
    places: dict[str, Place] = {}
    for census in after:
        conventions = Conventions(census.files)
        for path, digest in census.digests.items():
            is_settled = places.get(digest or "") is Place.MOUNT
            if digest and not (is_settled or conventions.why_disposable(path)):
                places[digest] = census.place_of(path)

    old = (digest for census in before for digest in census.digests.values())
    wanted = {digest_file(digest): digest for digest in old if digest and digest not in places}
    for address, values in inventory.values.items():
        if address.table != NEW_FILES and values.are_distinctive:
            places.update((wanted[one], Place.MOUNT) for one in values.bag.select(wanted))
    return places
