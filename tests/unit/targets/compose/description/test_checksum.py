"""The checksum by which a merged report tells whether its parts have tested the same files."""

import zlib

import pytest

from straybit.targets.compose.description.checksum import checksum_files

FILES = {
    "chaos-tests/straybit.yaml": 'x-straybit-for: "../compose.yaml"\nx-straybit: {copy: true}\n',
    "compose.yaml": "include: [db/compose.yaml]\n",
    "compose.override.yaml": "services: {}\n",
    "db/compose.yaml": "services: {db: {image: redis}}\n",
}


def write_project(folder):
    for name, text in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder / "chaos-tests/straybit.yaml"


@pytest.mark.parametrize("changed", FILES)
def test_each_file_behind_a_description_counts(tmp_path, changed):
    """The folder of a job does not."""
    first, second = write_project(tmp_path / "first"), write_project(tmp_path / "second")
    assert checksum_files(first) == checksum_files(second)
    (tmp_path / "second" / changed).write_text(f"{FILES[changed]}x-other: 1\n")
    assert checksum_files(first) != checksum_files(second)


def test_a_single_file_has_the_checksum_that_earlier_versions_stored(tmp_path):
    """So their parts can be merged with today's."""
    (tmp_path / "compose.yaml").write_text("services: {}")
    assert checksum_files(tmp_path / "compose.yaml") == zlib.crc32(b"services: {}")
