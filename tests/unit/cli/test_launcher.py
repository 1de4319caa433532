"""The words that start straybit again."""

import sys

import psutil
import pytest

from straybit.cli._launcher import find_launcher
from straybit.quoting.patterns import MASK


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


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        ("git+https://t0ken@example.test/s@v1", f"git+https://{MASK}@example.test/s@v1"),
        ("git+http://ada:p@ss@example.test/s", f"git+http://{MASK}@example.test/s"),
        ("git+https://example.test/s@v1", "git+https://example.test/s@v1"),
        ("git+ssh://git@example.test/s", "git+ssh://git@example.test/s"),
    ],
)
def test_a_login_in_a_url_is_masked(monkeypatch, source, shown):
    """The launcher goes into every report, and a token may stand in place of the user's name."""
    monkeypatch.setattr(sys, "argv", ["/cache/bin/straybit", "test"])
    parent = ["uv", "tool", "uvx", "--from", source, "straybit", "test"]
    monkeypatch.setattr(psutil.Process, "cmdline", lambda _: parent)
    assert find_launcher() == ["uvx", "--from", shown, "straybit"]
