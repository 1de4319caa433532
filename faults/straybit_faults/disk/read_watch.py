"""Find out whether another process reads certain pages of a file. Linux only.

Theory of operation.
The pages are dropped from the page cache, and their neighbours are loaded, so that reading those
starts no read-ahead. If `mincore` later finds one of the pages in the cache, somebody asked for it.
A write to a part of a page loads it, too. But a write first changes the file's modification time,
so a page only counts while that time is unchanged.

This misses O_DIRECT, and pages that a running server keeps mapped.
inotify sees the former, but only says that some part of the file was read.
"""

from __future__ import annotations

import ctypes
import mmap
import os
import struct
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from straybit_faults.disk.files import CHUNK_BYTES

PAGE_BYTES = mmap.PAGESIZE
READ_AHEAD_BYTES = 32 << 20
"""How much is loaded on each side of a page. Kernels read ahead by far less."""
POLL_INTERVAL_S = 0.01
"""A server may write to the file, or drop it from the cache, soon after reading it."""
CLOCK_TICK_S = 0.02
"""Two writes that are this far apart have different modification times."""

_IN_ACCESS = 0x1
_IN_OPEN = 0x20
_EVENT = struct.Struct("4xI8x")
"""The mask of an inotify event. Those of a watched file have no name."""
_LIBC = ctypes.CDLL(None, use_errno=True)


class ReadWatch:
    """Watches the pages at `offsets` of an open file until `close`."""

    def __init__(self, fd: int, offsets: Iterable[int]) -> None:
        self.page_was_read = False
        self.file_was_read = False
        self.is_untouched = True
        """Whether it is certain that nobody has read the pages."""
        self._fd = os.dup(fd)
        self._pages = sorted({offset - offset % PAGE_BYTES for offset in offsets})
        self._lock = threading.RLock()
        self._stopped = threading.Event()
        self._evict()
        self._events = _LIBC.inotify_init1(os.O_NONBLOCK)
        path = f"/proc/self/fd/{self._fd}".encode()
        if _LIBC.inotify_add_watch(self._events, path, _IN_ACCESS | _IN_OPEN) < 0:
            raise OSError(ctypes.get_errno(), "inotify cannot watch the file")
        self._thread = threading.Thread(target=self._poll_until_stopped, daemon=True)
        self._thread.start()

    @property
    def was_written(self) -> bool:
        """Whether the file has changed since the watch began or was last suspended."""
        return self._version() != self._evicted_version

    def poll(self) -> None:
        """Update the attributes."""
        with self._lock:
            if self._stopped.is_set():
                return
            mask = self._take_events()
            is_cached = any(map(self._is_cached, self._evicted))
            self.file_was_read |= bool(mask & _IN_ACCESS)
            self.page_was_read |= is_cached and not self.was_written
            if mask or is_cached or self._evicted != self._pages:
                self.is_untouched = False

    @contextmanager
    def suspended(self) -> Iterator[None]:
        """Ignore the reads during the block, which are the caller's own."""
        with self._lock:
            self.poll()
            version = self._version()
            yield
            self._evict()
            self._evicted_version = version  # the caller has not seen any later write
            self._take_events()
            self.is_untouched = False

    def stop(self) -> None:
        """Stop watching, but keep the file open, so that no other one gets its inode."""
        self._stopped.set()
        self._thread.join()

    def close(self) -> None:
        """Stop watching, and close the file."""
        self.stop()
        os.close(self._events)
        os.close(self._fd)

    def _poll_until_stopped(self) -> None:
        while not self.page_was_read and not self._stopped.wait(POLL_INTERVAL_S):
            self.poll()

    def _version(self) -> tuple[int, int]:
        status = os.fstat(self._fd)
        return status.st_mtime_ns, status.st_size

    def _evict(self) -> None:
        self._evicted_version = self._version()
        time.sleep(CLOCK_TICK_S)
        os.fsync(self._fd)  # a dirty page would stay
        os.posix_fadvise(self._fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.posix_fadvise(self._fd, 0, 0, os.POSIX_FADV_RANDOM)
        starts = [max(0, self._pages[0] - READ_AHEAD_BYTES)]
        starts += [page + PAGE_BYTES for page in self._pages]
        ends = [*self._pages, self._pages[-1] + READ_AHEAD_BYTES]
        for start, end in zip(starts, ends, strict=True):
            for offset in range(start, end, CHUNK_BYTES):
                os.pread(self._fd, min(CHUNK_BYTES, end - offset), offset)
        self._evicted = [page for page in self._pages if not self._is_cached(page)]

    def _is_cached(self, page: int) -> bool:
        try:
            view = mmap.mmap(self._fd, 1, offset=page, access=mmap.ACCESS_COPY)
        except ValueError:  # the file is shorter now
            return False
        with view:
            address = ctypes.c_void_p(ctypes.addressof(ctypes.c_char.from_buffer(view)))
            flags = ctypes.c_ubyte()
            _LIBC.mincore(address, ctypes.c_size_t(1), ctypes.byref(flags))
        return bool(flags.value & 1)

    def _take_events(self) -> int:
        combined = 0
        with suppress(BlockingIOError):
            for (mask,) in _EVENT.iter_unpack(os.read(self._events, CHUNK_BYTES)):
                combined |= mask
        return combined
