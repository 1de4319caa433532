"""Runs the command line in this process."""

import sys
from types import SimpleNamespace

import pytest

from straybit.cli import main


@pytest.fixture
def straybit(tmp_path, monkeypatch, capsys):
    """Run the command line in an empty folder; return its exit code and its output."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "200")

    def run(*args):
        monkeypatch.setattr(sys, "argv", ["straybit", *args])
        with pytest.raises(SystemExit) as exit_:
            main()
        stdout, stderr = capsys.readouterr()
        return SimpleNamespace(returncode=exit_.value.code, stdout=stdout, stderr=stderr)

    return run
