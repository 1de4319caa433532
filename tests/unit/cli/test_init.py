"""`straybit init`."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from straybit.cli import cli

SUITE = Path(__file__).parents[3] / "examples" / "chaos"


def init(folder):
    return CliRunner().invoke(cli, ["init", "--model", str(folder)])


def read_files(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.is_file()}


def test_the_suite_is_copied(tmp_path):
    """A new folder gets examples/chaos and a storm, and the output says how to run them."""
    folder = tmp_path / "tests" / "chaos"
    done = init(folder)
    assert done.exit_code == 0, done.output
    written = read_files(folder)
    assert b"Storm(" in written.pop("test_storm.py")
    assert written == read_files(SUITE)
    assert any(name.startswith("test_") for name in read_files(folder))
    assert f"pytest {folder} --straybit-backend=docker" in done.output


def test_other_files_may_be_there(tmp_path):
    """The suite is added to a folder that has unrelated files."""
    (tmp_path / "notes.txt").write_text("mine")
    assert init(tmp_path).exit_code == 0
    assert read_files(tmp_path).items() > (read_files(SUITE) | {"notes.txt": b"mine"}).items()


@pytest.mark.parametrize("is_link", [False, True])
def test_nothing_is_overwritten(tmp_path, is_link):
    """If one file of the suite exists, even as a dangling link,
    it is named and nothing is written.
    """
    taken = tmp_path / max(path.name for path in SUITE.glob("test_*.py"))
    if is_link:
        taken.symlink_to("elsewhere")
    else:
        taken.write_text("mine")
    done = init(tmp_path)
    assert done.exit_code == 2
    assert f"already has {taken.name}; nothing was written" in done.output
    assert list(tmp_path.iterdir()) == [taken]
    assert is_link or taken.read_text() == "mine"


def test_a_suite_for_a_compose_file_overwrites_nothing(tmp_path):
    """It is refused before any container is touched."""
    for name in ("compose.yaml", "pytest.ini"):
        (tmp_path / name).write_text("mine")
    done = CliRunner().invoke(
        cli, ["init", "--file", str(tmp_path / "compose.yaml"), str(tmp_path)]
    )
    assert done.exit_code == 2
    assert "already has pytest.ini; nothing was written" in done.output
    assert set(read_files(tmp_path).values()) == {b"mine"}


def test_without_a_compose_file_the_model_is_named(tmp_path, monkeypatch):
    """Nobody may take that suite for one of an application."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("COMPOSE_FILE", raising=False)
    done = CliRunner().invoke(cli, ["init"])
    assert "There is no compose file" in done.output
    assert "This suite tests straybit's model of S3" in done.output
    assert (tmp_path / "chaos-tests/test_gossip.py").exists()
