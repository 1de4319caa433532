"""The parts of private disks that need no privileges."""

import pytest

from straybit_faults.disk.files import regular_files
from straybit_faults.disk.private.agent import MAX_ROOM_BYTES, choose_sizes
from straybit_faults.disk.private.pages import FilePages
from straybit_faults.disk.private.protocol import FileLoss
from straybit_faults.disk.protocol import DiskError

pytestmark = pytest.mark.linux("the agent runs in a container")

GB = 10**9
PAGE = b"x" * 4096


def test_full_disks_cannot_fill_the_engine():
    """Only a lack of room limits the data."""
    used = {"a": GB, "b": 0}
    assert choose_sizes(used, free=100 * GB)["b"] == MAX_ROOM_BYTES
    assert sum(choose_sizes(used, free=2 * GB).values()) < 1.8 * GB
    with pytest.raises(DiskError, match="only 1,500 MB free"):
        choose_sizes(used, free=3 * GB // 2)
    assert choose_sizes({"a": 80 * GB}, free=100 * GB)["a"] > 80 * GB


def test_a_store_gets_more_room_only_if_the_engine_has_it():
    """The other disks keep their size."""
    used, wishes = {"a": 0, "b": 0}, {"a": 32 * GB}
    sizes = choose_sizes(used, free=100 * GB, wishes=wishes)
    assert sizes == {"a": 32 * GB, "b": MAX_ROOM_BYTES}
    assert sum(choose_sizes(used, free=10 * GB, wishes=wishes).values()) < 10 * GB


@pytest.mark.parametrize(
    ("after", "loss"),
    [
        (PAGE * 2 + b"tail", None),
        (PAGE * 2 + b"t", FileLoss("/log", 3)),
        (bytes(4096) + PAGE + b"tail", FileLoss("/log", 4096)),
        (b"", FileLoss("/log", 8196, is_empty=True)),
        (None, FileLoss("/log", 8196, is_gone=True)),
    ],
    ids=["same", "shorter", "torn", "empty", "gone"],
)
def test_a_loss_is_measured_by_content(tmp_path, after, loss):
    """A file may keep its size."""

    def stored(data):
        (tmp_path / "log").write_bytes(data)
        return next(regular_files(tmp_path, {"": "."}))

    pages = FilePages(stored(PAGE * 2 + b"tail"))
    assert pages.loss_in(None if after is None else stored(after)) == loss
