"""Where an application keeps its data, in sentences and as JSON. This module does no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from posixpath import dirname
from typing import Literal

import msgspec

from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.faults.disk_outage import format_size
from straybit.chaos.history.own_data import Place
from straybit.quoting import gate

FORMAT = 1
MAX_OTHER_FOLDERS = 3
"""How many folders of a service are printed among those with neither data nor a volume."""


class DataPlace(msgspec.Struct, frozen=True, kw_only=True):
    """A place where an application keeps data: a store's folder, an SQLite file, or another folder.

    `is_data` is false for a folder whose files may all be lost, such as caches.
    """

    service: str
    kind: Literal["store", "sqlite", "folder"]
    path: str
    place: Place
    files: int
    size: int
    is_data: bool = True
    point: str = ""
    """Where the volume of a store is mounted, if it has one."""
    why_disposable: str = ""
    is_single_file: bool = False
    """Whether the folder is only the mount of one file."""

    @property
    def survives(self) -> bool:
        """Whether a folder or file of data is still there after `docker compose down` and `up`."""
        return self.place is Place.MOUNT

    @property
    def folder(self) -> str:
        """The path in a container at which to mount a volume, to keep a folder or file of data."""
        return dirname(self.path) if self.kind == "sqlite" else self.point or self.path

    def __str__(self) -> str:
        what = {
            "store": f"its store in {self.path}",
            "sqlite": f"the SQLite file {self.path}",
            "folder": f"{count_of(self.files, 'file')} in {self.path}",
        }[self.kind]
        return f"{self.service} keeps {what} ({format_size(self.size)})"


def describe_places(places: Sequence[DataPlace]) -> Iterator[str]:
    """Yield a sentence for each data folder or file on whether `docker compose down` loses it.

    Of a service's folders that hold no data, only the first few get a sentence.
    """
    others = Counter[str]()
    for one in places:
        if one.survives:
            yield f"{one}. That survives `down` and `up`."
        elif one.is_data:
            yield f"{one}, {one.place}. `down` and `up` lose that."
        else:
            others[one.service] += 1
            if others[one.service] <= MAX_OTHER_FOLDERS:
                why = one.why_disposable
                remark = f"it is disposable ({why})" if why else "it may be no data"
                yield f"{one}, {one.place}. `down` and `up` lose that; {remark}."
    for service, count in others.items():
        if (more := count - MAX_OTHER_FOLDERS) > 0:
            yield f"{service} has {count_of(more, 'smaller folder')} without data or a volume."


def as_json(places: Sequence[DataPlace]) -> bytes:
    """Return the folders and files of an application's data as JSON, for `init --data-json`."""
    entries = []
    for one in gate.mask_data(list(places)):
        entry = msgspec.structs.asdict(one)
        del entry["point"], entry["why_disposable"], entry["is_single_file"]
        entries.append(entry | {"place": one.place.name.lower(), "survives": one.survives})
    return msgspec.json.format(msgspec.json.encode({"format": FORMAT, "data": entries})) + b"\n"
