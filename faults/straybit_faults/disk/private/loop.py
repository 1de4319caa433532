"""An ext4 on a loop device that this process has made.

On any other file system, a shutdown or a fill would hit the machine's own disk.
So each harmful call goes through `LoopDisk.opened`, which refuses all others.
The format takes no device at all: it writes to the image, before that becomes one.
"""

from __future__ import annotations

import errno
import fcntl
import os
import stat
import struct
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from straybit_faults.disk.private import kernel
from straybit_faults.disk.protocol import DiskError

BLOCK_BYTES = 4096
FULL_BELOW_BYTES = 4 * 2**20
ATTACH_ATTEMPTS = 20
RELEASE_TIMEOUT_S = 10.0
RELEASE_POLL_S = 0.05

_MOUNT_OPTIONS = "noinit_itable,noauto_da_alloc,commit=600"
"""ext4's defaults would sync a file that replaces another, and the journal every 5 s."""
_FORMAT = (
    *("mkfs.ext4", "-q", "-F", "-m0", f"-b{BLOCK_BYTES}", f"-i{BLOCK_BYTES}", "-Jsize=32"),
    "-Elazy_itable_init=1,lazy_journal_init=1,nodiscard",
)

# From linux/loop.h and linux/ext4.h
_LOOP_CONTROL = os.makedev(10, 237)
_LOOP_GET_STATUS64, _LOOP_CONFIGURE, _LOOP_CTL_GET_FREE = 0x4C05, 0x4C0A, 0x4C82
_LOOP_CONFIG = struct.Struct("=I56xI240x")  # the image's descriptor, and the flags
_LOOP_INFO = struct.Struct("=QQ216x")  # the image's device and inode
_LO_FLAGS_AUTOCLEAR = 4
_EXT4_IOC_SHUTDOWN = 0x8004587D
_NO_LOG_FLUSH = struct.pack("I", 2)


class LoopDisk:
    """A new disk, mounted at `root`. Its image is a file without a name in `images`.

    Methods raise DiskError and OSError.
    """

    def __init__(self, images: Path, size: int, root: Path) -> None:
        self.root = root
        self.size = size
        self._is_filled = False
        self._image = os.open(images, os.O_TMPFILE | os.O_RDWR, 0o600)
        os.ftruncate(self._image, size - size % BLOCK_BYTES)
        _format(self._image)
        self.device, self._loop = _attach(self._image)
        root.mkdir()
        self.mount()

    def mount(self) -> None:
        """Mount the disk. After a shutdown, this replays its journal."""
        kernel.mount(self.device, self.root, "ext4", kernel.MS_RELATIME, _MOUNT_OPTIONS)

    def unmount(self) -> None:
        """Wait until nobody has the file system, since a new mount would only share it."""
        kernel.unmount(self.root)
        deadline = time.monotonic() + RELEASE_TIMEOUT_S
        while time.monotonic() < deadline:
            with suppress(OSError):
                os.close(os.open(self.device, os.O_RDONLY | os.O_EXCL))
                return
            time.sleep(RELEASE_POLL_S)
        raise OSError(errno.EBUSY, "another container or program still uses the disk")

    @contextmanager
    def opened(self, name: str = ".", flags: int = os.O_RDONLY) -> Iterator[int]:
        """Yield a descriptor of an entry in `root`. Raises DiskError unless it is on this disk."""
        with _opened(self.root, os.O_DIRECTORY) as root:
            self._require_own(root)
            with _opened(name, flags | os.O_NOFOLLOW, folder=root) as fd:
                self._require_own(fd)
                yield fd

    def _require_own(self, fd: int) -> None:
        image = os.fstat(self._image)
        status = fcntl.ioctl(self._loop, _LOOP_GET_STATUS64, bytes(_LOOP_INFO.size))
        has_own_image = _LOOP_INFO.unpack(status) == (image.st_dev, image.st_ino)
        if not has_own_image or os.fstat(fd).st_dev != os.fstat(self._loop).st_rdev:
            raise DiskError(f"{self.root} is not on straybit's own loop device")

    def shut_down(self) -> None:
        """Let nothing more reach the disk: neither cached pages nor the journal."""
        with self.opened() as root:
            fcntl.ioctl(root, _EXT4_IOC_SHUTDOWN, _NO_LOG_FLUSH)

    def commit(self) -> None:
        """Commit the journal, as any fsync does."""
        with self.opened("commit", os.O_WRONLY | os.O_CREAT) as fd:
            os.utime(fd)
            os.fsync(fd)

    def fill(self, free: int) -> int:
        """Reserve all but `free` bytes, and return how many are left. The image does not grow."""
        self._is_filled = True
        self.commit()  # blocks that were freed count only after that
        with self.opened("ballast", os.O_WRONLY | os.O_CREAT) as ballast:
            blocks = os.fstatvfs(ballast).f_bavail
            while blocks := min(blocks, max(0, _free_bytes(ballast) - free) // BLOCK_BYTES):
                try:
                    os.posix_fallocate(ballast, os.fstat(ballast).st_size, blocks * BLOCK_BYTES)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    blocks //= 2
            os.fsync(ballast)  # the disk stays full after a power failure
            return _free_bytes(ballast)

    def make_room(self) -> None:
        """Undo `fill`."""
        with self.opened("ballast", os.O_WRONLY) as ballast:
            os.ftruncate(ballast, 0)
            os.fsync(ballast)
        self._is_filled = False

    def has_run_full(self) -> bool:
        """Return whether it is full without `fill`."""
        with self.opened() as root:
            return not self._is_filled and _free_bytes(root) < FULL_BELOW_BYTES


def _free_bytes(fd: int) -> int:
    return os.fstatvfs(fd).f_bavail * BLOCK_BYTES


@contextmanager
def _opened(path: str | Path, flags: int, *, folder: int | None = None) -> Iterator[int]:
    fd = os.open(path, flags, 0o600, dir_fd=folder)
    try:
        yield fd
    finally:
        os.close(fd)


def _format(image: int) -> None:
    status = os.fstat(image)
    if not stat.S_ISREG(status.st_mode) or status.st_nlink:
        raise DiskError("straybit formats only an image of its own")
    words = [*_FORMAT, f"/proc/self/fd/{image}"]
    done = subprocess.run(words, pass_fds=[image], capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(f"mkfs.ext4 failed: {done.stderr.strip()}")


def _attach(image: int) -> tuple[Path, int]:
    """Return a loop device for an image, and a descriptor that keeps it attached."""
    control_path = _device_file("loop-control", stat.S_IFCHR, _LOOP_CONTROL)
    for _ in range(ATTACH_ATTEMPTS):
        with _opened(control_path, os.O_RDWR) as control:
            name = f"loop{fcntl.ioctl(control, _LOOP_CTL_GET_FREE)}"
        major, minor = Path("/sys/block", name, "dev").read_text().split(":")
        device = _device_file(name, stat.S_IFBLK, os.makedev(int(major), int(minor)))
        with _opened(device, os.O_RDWR) as loop:
            try:
                fcntl.ioctl(loop, _LOOP_CONFIGURE, _LOOP_CONFIG.pack(image, _LO_FLAGS_AUTOCLEAR))
            except OSError as error:
                if error.errno != errno.EBUSY:  # otherwise, another program has just taken it
                    raise
            else:
                return device, os.dup(loop)
    raise OSError(errno.EBUSY, "there is no free loop device")


def _device_file(name: str, kind: int, number: int) -> Path:
    """A container has only the device files that it makes."""
    path = Path("/dev", name)
    with suppress(FileExistsError):
        os.mknod(path, kind | 0o600, number)
    return path
