"""The words that start straybit again."""

import sys

import psutil
import pytest

from straybit.cli._launcher import find_launcher


@pytest.mark.parametrize(
    ("parent", "expected"),
    [
        ("/bin/uv tool uvx --from ../source straybit test -x", "uvx --from ../source straybit"),
        ("uv run straybit test -x", "uv run straybit"),
        ("uv run make chaos", "/cache/bin/straybit"),
        ("bash", "/cache/bin/straybit"),
    ],
)
def test_the_launcher_is_what_the_user_has_typed(monkeypatch, tmp_path, parent, expected):
    """Otherwise it is the path of a program that is not on the PATH."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "argv", ["/cache/bin/straybit", "test", "-x"])
    monkeypatch.setattr(psutil.Process, "cmdline", lambda _: parent.split())
    assert find_launcher() == expected.split()
