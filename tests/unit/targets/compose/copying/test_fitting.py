"""Only the largest files are left out of a copy, and they are named."""

import pytest

from straybit.targets.compose.copying.fitting import (
    Load,
    NoRoomError,
    describe_omitted,
    omit_largest,
)

LOADS = {
    "uploads": Load(size=100, copies=2, largest={"video": 60, "song": 20, "photo": 5}),
    "cloned": Load(size=60, copies=1, largest={"model": 50}),
    "store": Load(size=200, copies=2),
}


@pytest.mark.parametrize(
    ("room", "expected"),
    [(660, []), (659, ["video"]), (540, ["video"]), (539, ["video", "model"])],
)
def test_as_few_files_as_possible_are_left_out(room, expected):
    """A file that is cloned saves less room."""
    loads = omit_largest(LOADS, room).values()
    assert [path for load in loads for path in load.omitted] == expected
    assert sum(load.size * load.copies for load in loads) <= room


def test_a_store_that_does_not_fit_is_not_thinned():
    """It offers no files."""
    with pytest.raises(NoRoomError):
        omit_largest(LOADS, 400)


def test_a_gap_names_the_file_or_the_folder_of_several():
    """So accepting one video accepts no other file."""
    gap = describe_omitted("web", "/data", {"videos/a.mp4": 9 * 10**9})
    assert gap.name == "data:web:/data/videos/a.mp4"
    assert "lacks /data/videos/a.mp4 of web (9,000 MB)" in gap.sentence

    gap = describe_omitted("web", "/", {"srv/videos/a": 10**9, "srv/videos/2/b": 2 * 10**9})
    assert gap.name == "data:web:/srv/videos"
    assert "2 large files of web (3,000 MB), such as /srv/videos/2/b" in gap.sentence
