"""The program that makes private disks. It answers requests until its input ends.

It leaves the covers in place when it exits. Otherwise, a node that restarted would return to its
old data, and its peers would not.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Mapping
from pathlib import Path

import msgspec

from straybit_faults.disk.private import protocol
from straybit_faults.disk.private.cover import uncover
from straybit_faults.disk.private.disk import PrivateDisk
from straybit_faults.disk.private.loop import LoopDisk
from straybit_faults.disk.protocol import VOLUMES, DiskError
from straybit_faults.disk.serving import serve
from straybit_faults.disk.snapshot import SPARE_BYTES, megabytes, used_bytes

MAX_ROOM_BYTES = 2 * 10**9
MIN_ROOM_BYTES = 256 * 10**6
"""How much larger than its data a disk is. All of them can fill up without filling the engine's."""
OVERHEAD = 1.1
"""ext4 takes a part of a disk for its inodes."""
ROOTS = Path("/dev/shm")


class PrivateDiskAgent:
    """Works on the volumes in these folders."""

    def __init__(self, folders: dict[str, Path]) -> None:
        self._folders = folders
        self._disks: dict[str, PrivateDisk] = {}

    def perform(self, request: protocol.PrivateRequest) -> object:
        """Return the result of a request. Raises DiskError and OSError."""
        match request:
            case protocol.CreateDisks():
                return self._create(request)
            case protocol.CoverVolumes():
                for disk in self._disks.values():
                    disk.cover()
            case protocol.UncoverVolumes():
                for folder in self._folders.values():
                    uncover(folder)
            case protocol.Sync():
                for disk in self._disks.values():
                    disk.sync()
            case protocol.ListFull():
                return [volume for volume, disk in self._disks.items() if disk.loop.has_run_full()]
            case protocol.MeasureCapacity():
                return sum(disk.loop.size for disk in self._disks.values())
            case protocol.CutPower(volumes, tear_seed, is_control):
                for volume in volumes:
                    self._disks[volume].cut_power(tear_seed=tear_seed, is_control=is_control)
                return {volume: self._disks[volume].power_on() for volume in volumes}
            case _:
                return _perform_on(self._disks[request.volume], request)
        return None

    def _create(self, request: protocol.CreateDisks) -> dict[str, str]:
        images = Path(protocol.IMAGES)
        used = {
            volume: used_bytes(folder) + request.coming_bytes.get(volume, 0)
            for volume, folder in self._folders.items()
        }
        needs = {volume: request.needs.get(volume, protocol.DiskNeeds()) for volume in used}
        wishes = {volume: needs[volume].room_bytes for volume in used}
        free = shutil.disk_usage(images).free
        sizes = choose_sizes(used, free=free, wishes=wishes)
        for volume, folder in self._folders.items():
            loop = LoopDisk(images, sizes[volume], ROOTS / volume)
            self._disks[volume] = PrivateDisk(
                loop, folder, request.links.get(volume, ""), ignored=needs[volume].ignored
            )
        return {volume: str(disk.loop.device) for volume, disk in self._disks.items()}


def _perform_on(disk: PrivateDisk, request: protocol.VolumeRequest) -> object:
    match request:
        case protocol.Fill(free=free):
            return disk.loop.fill(free)
        case protocol.MakeRoom():
            disk.loop.make_room()
        case protocol.Erase():
            disk.erase()
        case protocol.Measure():
            return disk.usage()
        case protocol.Search(pattern=pattern, only_changed=only_changed):
            return disk.search(pattern, only_changed=only_changed)
    return None


def choose_sizes(
    used: dict[str, int], *, free: int, wishes: Mapping[str, int] = {}
) -> dict[str, int]:
    """Return the size of each disk. Raises DiskError if the engine's disk is too full.

    The disks with `wishes` for more room share what the others leave free.
    """
    fixed = int(sum(used.values()) * OVERHEAD) + SPARE_BYTES
    room = min(MAX_ROOM_BYTES, (free - fixed) // len(used))
    if room < MIN_ROOM_BYTES:
        raise DiskError(
            f"the private disks need {megabytes(fixed + MIN_ROOM_BYTES * len(used))}, "
            f"and the engine's disk has only {megabytes(free)} free. Make room"
        )
    rooms = dict.fromkeys(used, room)
    wishing = [volume for volume, wish in wishes.items() if wish > room]
    for volume in wishing:
        share = (free - fixed - room * len(used)) // len(wishing)
        rooms[volume] = min(wishes[volume], room + share)
    return {volume: int(size * OVERHEAD) + rooms[volume] for volume, size in used.items()}


def main() -> None:
    """Answer each request on standard input, or remove the covers."""
    folders = {volume.name: volume / protocol.DATA for volume in Path(VOLUMES).iterdir()}
    if sys.argv[1:] == [protocol.UNCOVER]:
        for folder in folders.values():
            uncover(folder)
    else:
        serve(msgspec.json.Decoder(protocol.PrivateRequest), PrivateDiskAgent(folders).perform)


if __name__ == "__main__":
    main()
