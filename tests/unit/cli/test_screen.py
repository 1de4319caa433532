"""What a person sees while a run lasts."""

from importlib import import_module

from click.testing import CliRunner

from straybit.cli._screen import Screen, busy


def test_a_phase_is_shown_with_its_budget_where_it_has_one(capsys):
    """Without a terminal, each phase is one plain line, with its budget if it has one."""
    with Screen(as_json=False).live("july-2008", {"staged": 15.0, "recovered": 5.0}) as line:
        for phase in ("flips", "staged restore", "recovered"):
            line(phase)
    said = [
        "july-2008: flips",
        "july-2008: staged restore, budget 15 s",
        "july-2008: recovered, budget 5 s",
    ]
    assert capsys.readouterr().out.splitlines() == said


def test_standard_output_is_left_to_programs(capsys):
    """With --json, text for people goes to standard error."""
    with Screen(as_json=True).live("run", {}) as line:
        line("flips")
    said = capsys.readouterr()
    assert (said.out, said.err) == ("", "run: flips\n")


def test_a_terminal_has_one_live_line(monkeypatch, capsys):
    """It names the phase and its budget, and is gone at the end."""
    monkeypatch.setenv("FORCE_COLOR", "1")
    with Screen(as_json=False).live("july-2008", {"staged": 15.0}) as line:
        line("staged restore")
    assert "july-2008: staged restore, budget 15 s" in capsys.readouterr().out


def test_a_terminal_shows_that_something_is_under_way(monkeypatch, capsys):
    """Nothing is printed without a terminal, so logs stay short."""
    for variable in ("FORCE_COLOR", "TTY_COMPATIBLE", "TTY_INTERACTIVE"):
        monkeypatch.delenv(variable, raising=False)
    with busy("starting the cluster"):
        pass
    assert capsys.readouterr() == ("", "")
    monkeypatch.setenv("FORCE_COLOR", "1")
    with busy("starting the cluster"):
        pass
    assert "starting the cluster" in capsys.readouterr().err


def test_a_terminal_wraps_long_texts_in_their_column():
    """A pipe gets whole lines, for programs that read them."""
    command = import_module("straybit.cli.list").command
    wide = CliRunner().invoke(command, ["faults"]).output.splitlines()
    shown = (
        CliRunner()
        .invoke(command, ["faults"], env={"FORCE_COLOR": "1", "COLUMNS": "80"})
        .output.splitlines()
    )
    assert max(map(len, wide)) > 80 >= max(map(len, shown))
    assert len(shown) > len(wide)
