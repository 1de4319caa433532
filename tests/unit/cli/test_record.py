"""What `straybit record` refuses before it starts a copy."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from straybit.cli.record import command


def refusal_of(*arguments):
    result = CliRunner().invoke(command, arguments)
    assert result.exit_code == 2
    return result.output


def test_it_needs_a_description(tmp_path, monkeypatch):
    """The message names the command that writes one."""
    monkeypatch.chdir(tmp_path)
    assert "Run `straybit init` first" in refusal_of()


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["--", "curl -u ann:sesame localhost"], "For a line of the shell, use: -- bash -c 'LINE'"),
        (["--browser=no-such-browser"], "no-such-browser is not a program"),
        (["--browser=none", "--", "true"], "either --browser or a command"),
        (["--host=http://wiki.test"], "--host takes only a name"),
        (["--name=../notes"], "--name takes letters"),
        (["--name=notes"], "visit-notes.yaml exists"),
    ],
)
def test_a_slip_is_named(tmp_path, monkeypatch, arguments, reason):
    """No visit is replaced, and no password is quoted."""
    monkeypatch.chdir(tmp_path)
    Path("chaos-tests").mkdir()
    for name in ("straybit.yaml", "visit-notes.yaml"):
        Path("chaos-tests", name).touch()
    output = refusal_of(*arguments)
    assert reason in output
    assert "sesame" not in output
