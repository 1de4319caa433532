"""The agent that reads a container's files tells how a program writes to one."""

import pytest

from straybit_faults.disk.census_agent import CensusAgent
from straybit_faults.disk.census_protocol import ExamineFiles, FileTraits, WatchFiles, WriteStyle

pytestmark = pytest.mark.linux("a truncation that discards private pages")

OLD, NEW = "apple\n", "birch\n"


def append(path):
    with path.open("a") as file:
        file.write(NEW)


def rewrite(path):
    path.write_text(OLD + NEW)


def edit(path):
    with path.open("r+") as file:
        file.write(NEW)


def rename_twice(path):
    for _ in range(2):
        path.with_suffix(".new").write_text(OLD + NEW)
        path.with_suffix(".new").replace(path)


def examine(folder, write, old=OLD):
    (folder / "notes").write_text(old)
    agent = CensusAgent(str(folder), {})
    agent.perform(WatchFiles(["/notes", "/missing"]))
    assert (folder / "notes").read_text() == old
    write(folder / "notes")
    return agent.perform(ExamineFiles(NEW))


@pytest.mark.parametrize(
    ("write", "style"),
    [
        (append, WriteStyle.APPENDED),
        (rewrite, WriteStyle.REWRITTEN),
        (edit, WriteStyle.EDITED),
        (rename_twice, WriteStyle.REPLACED),
    ],
)
def test_each_way_to_write_is_recognised(tmp_path, write, style):
    """Three of them leave the same bytes."""
    assert examine(tmp_path, write) == {"/notes": FileTraits(style, has_text=True)}


def test_a_file_may_be_caught_while_it_is_empty(tmp_path):
    """Its mapping has no page then, which must not kill the agent."""
    traits = examine(tmp_path, lambda path: path.write_text(""))
    assert traits == {"/notes": FileTraits(WriteStyle.REWRITTEN, has_text=False)}


def test_a_file_that_was_empty_is_left_out(tmp_path):
    """Nothing shows how it was written."""
    assert examine(tmp_path, append, old="") == {}
