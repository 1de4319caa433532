"""The facts of a version are stored as its difference from the one before."""

import lists
import pytest

VERSIONS = {
    "0.9": {"python": {"a", "b"}},
    "0.10": {"python": {"b", "- c"}, "files": {"a"}},
    "1.0": {"python": {"a", "b", "- c"}, "files": {"a"}},
}


@pytest.fixture
def folder(tmp_path):
    for version, facts in VERSIONS.items():
        lists.record(version, facts, tmp_path)
    return tmp_path


def test_each_version_is_rebuilt_from_the_differences(folder):
    """A fact may go and come back, and 0.10 follows 0.9."""
    assert (folder / "0.10.txt").read_text() == "# python\n- a\n+ - c\n# files\n+ a\n"
    assert lists.read_versions(folder) == VERSIONS


def test_only_the_newest_version_can_be_recorded_again(folder):
    """A change to an earlier one would change all that follow it."""
    lists.record("1.0", VERSIONS["1.0"], folder)
    with pytest.raises(ValueError, match="0.9 must not change"):
        lists.record("0.9", {"python": set()}, folder)
    assert lists.read_versions(folder) == VERSIONS
