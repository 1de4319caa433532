"""The campaign commands: their output, and a one-line error for each kind of wrong input."""

import json
import sqlite3
import sys
from types import SimpleNamespace

import pytest

from straybit.cli import main
from straybit.journal.result import exit_code
from straybit.search.campaign import files
from straybit.search.campaign.reference.player import Player
from straybit.search.campaign.store import DATABASE
from straybit.targets.reference.cluster import ReferenceCluster

STATE = "gossip-1:gossip-2/state"
FLIP = "1/gossip-1:gossip-2/up/state/0/gossip-3.version/62"
REPORTS = ("result.json", "summary.md", "junit.xml", "report.html")


@pytest.fixture
def straybit(tmp_path, monkeypatch, capsys):
    """Run the command line in an empty folder.

    Return the exit code, standard output and standard error.
    """
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "200")

    def run(*args):
        monkeypatch.setattr(sys, "argv", ["straybit", *args])
        with pytest.raises(SystemExit) as ended:
            main()
        said = capsys.readouterr()
        return SimpleNamespace(returncode=ended.value.code, stdout=said.out, stderr=said.err)

    return run


@pytest.mark.parametrize("command", ["campaign", "diff", "agree", "shrink"])
def test_every_command_has_a_help_text(straybit, command):
    """Each command explains itself."""
    done = straybit(command, "--help")
    assert done.returncode == 0
    assert "exit code is 1" in done.stdout or command == "shrink"


@pytest.mark.parametrize(
    ("args", "says"),
    [
        (
            ["campaign"],
            "use --census LINK/KIND for every bit of a message, or --sample LINK/KIND for some",
        ),
        (["campaign", "--census", STATE, "--sample", STATE], "use --census LINK/KIND"),
        (["campaign", "--census", "state"], "is not CALLER:CALLEE"),
        (["campaign", "--census", "gossip-1:gossip-2"], "is not a message: use LINK/KIND"),
        (["campaign", "--census", "gossip-1:gossip-9/state"], "there is no link gossip-1:gossip-9"),
        (
            ["campaign", "--census", "gossip-1:gossip-2/place"],
            "was not seen. Messages seen on that link, in that direction",
        ),
        (
            ["campaign", "--census", STATE, "--field", "colour"],
            "has no field 'colour'; it has magic",
        ),
        (
            ["campaign", "--sample", STATE, "--margin", "0%"],
            "'0%' is not a share between 0 and 1, such as 5% or 0.05",
        ),
        (["campaign", "--sample", STATE, "--confidence", "sure"], "'sure' is not a share"),
        (
            ["campaign", "--census", STATE, "--stop-at", "DOOM"],
            "'DOOM' is not an outcome; choose from INVALID, SPREAD",
        ),
        (
            ["campaign", "--census", STATE, "--time", "soon"],
            "'soon' is not a duration",
        ),
        (["campaign", "--census", STATE, "--nodes", "1"], "1 is not in the range"),
        (["campaign", "--census", STATE, "--lanes", "0"], "0 is not in the range"),
        (["campaign", "--census", STATE, "--backend", "moon"], "'moon' is not one of"),
        (["campaign", "--resume", "nowhere"], "nowhere has no journal of a campaign"),
        (["campaign", "--census", STATE, "--out", "/dev/null/nope/c"], "/dev/null/nope"),
        (["campaign", "moon", "--census", STATE], "there is no target 'moon'; pass MODULE:ATTR"),
        (["diff", "a", "b"], "a cannot be read (No such file or directory)"),
        (["agree", "--backends", "sim"], "expected at least two backends"),
        (["agree", "--backends", "sim,moon"], "there are"),
        (["agree", "--backends", "sim,sim", "--sample", "2"], "a sample of 2 cannot cover"),
        (["shrink", "1/gossip-1:gossip-2"], "is too short"),
        (
            ["shrink", FLIP.replace("up/state/0", "up/state/7")],
            "shrinking it proves nothing: no message matched",
        ),
        (["shrink", "abcdef-12"], "no campaign in straybit-out has a trial 'abcdef-12'"),
        (["replay", "abcdef-12"], "no campaign in straybit-out has a trial 'abcdef-12'"),
        (["replay", "abcdef-12", "--run", "nowhere"], "nowhere has no journal of a campaign"),
        (
            ["replay", "--stepped", "1/gossip-1:gossip-9/up/state/0/load/1"],
            "there is no link gossip-1:gossip-9",
        ),
    ],
)
def test_a_wrong_word_is_one_clear_line_and_exit_2(straybit, args, says):
    """Bad input says what, why and what to do, and is no verdict."""
    done = straybit(*args)
    assert done.returncode == 2
    assert done.stdout == ""
    assert says in done.stderr.splitlines()[-1]
    assert "Traceback" not in done.stderr


def census(straybit, out, *more, field="status"):
    return straybit(
        "campaign", "--census", STATE, "--field", field, "--defences", "none", "--out", out, *more
    )


def test_a_census_ends_in_a_map_that_can_be_compared(straybit, tmp_path):
    """A census exits with 1 if bits are dangerous,
    and so does `diff` if more are dangerous than before.
    """
    done = census(straybit, "none")
    assert done.returncode == 1
    assert "16 of 16 bits are dangerous, no defences" in done.stdout
    files = {path.name for path in (tmp_path / "none").iterdir()}
    assert files >= {"map.html", "map.json", "map.txt", "campaign.sqlite"}

    done = straybit(
        "campaign", "--census", STATE, "--field", "status", "--defences", "2008", "--out", "crc"
    )
    assert (done.returncode, "0 of 16 bits are dangerous" in done.stdout) == (0, True)

    worse, better = straybit("diff", "crc", "none"), straybit("diff", "none", "crc")
    assert (worse.returncode, "+16 dangerous bits in `status`" in worse.stdout) == (1, True)
    assert (better.returncode, "-16 dangerous bits in `status`" in better.stdout) == (0, True)
    assert straybit("diff", "none", "none").stdout.splitlines()[-1] == "no bit changed"


def test_a_baseline_forgives_what_it_has(straybit):
    """Bits that are dangerous in the baseline do not fail the campaign; new ones do."""
    assert census(straybit, "old", field="gossip-3.status").returncode == 1
    assert census(straybit, "same", "--baseline", "old", field="gossip-3.status").returncode == 0
    assert census(straybit, "new", "--baseline", "old", field="status").returncode == 1


def test_a_baseline_that_ended_early_gives_no_verdict(straybit):
    """`diff` says the same of the two maps.

    A baseline of another message is refused before anything is played.
    """
    census(straybit, "old", "--stop-at", "SPREAD")
    assert census(straybit, "new", "--baseline", "old").returncode == 2
    assert straybit("diff", "old", "new").returncode == 2
    refused = straybit(
        "campaign", "--census", "gossip-1:gossip-2/digest", "--baseline", "old", "--out", "other"
    )
    assert (refused.returncode, "different kinds of message" in refused.stderr) == (2, True)


def test_json_is_the_map_and_nothing_else(straybit):
    """Text for people goes to standard error."""
    done = census(straybit, "c", "--json")
    assert json.loads(done.stdout)["dangerous"]["count"] == 16
    assert "map: c/map.html" in done.stderr


def test_a_campaign_stops_at_the_first_of_a_kind_and_goes_on(straybit):
    """Finished trials are kept,
    and a resumed campaign has the same result as an uninterrupted one.
    """
    done = census(straybit, "c", "--stop-at", "SPREAD")
    assert "stopped: 1 SPREAD, as asked for; " in done.stdout
    again = straybit("campaign", "--resume", "c")
    assert "16 of 16 bits are dangerous" in again.stdout
    assert "16 of 16 bits are dangerous" in straybit("campaign", "--resume", "c").stdout


def test_a_campaign_that_ended_early_cannot_tell(straybit):
    """A partial campaign without dangerous bits has no verdict,
    and a comparison says that it is partial.
    """
    done = census(straybit, "part", "--stop-at", "MASKED", field="load")
    assert done.returncode == 2
    assert done.stdout.splitlines()[-1].startswith("no verdict: ")
    assert "trials are missing, and their bits may be dangerous" in done.stdout.splitlines()[-1]
    assert census(straybit, "whole", field="load").returncode == 0
    compared = straybit("diff", "part", "whole")
    assert compared.returncode == 2
    assert compared.stdout.splitlines()[-1].startswith("old is partial: it tried 1 of ")


def test_a_folder_with_a_campaign_is_not_written_over(straybit):
    """The message says how to continue."""
    census(straybit, "c", "--stop-at", "SPREAD")
    done = census(straybit, "c")
    assert done.returncode == 2
    assert "continue it with --resume c" in done.stderr.splitlines()[-1]


def test_a_sample_larger_than_the_space_is_a_census(straybit):
    """16 bits at 1%: all of them."""
    done = straybit(
        "campaign", "--sample", STATE, "--field", "status", "--margin", "1%", "--out", "c"
    )
    assert "census: 16 of 16 bits tried" in done.stdout


def test_a_damaged_database_is_written_again(straybit, tmp_path):
    """Finished trials are read from the journals alone."""
    before = census(straybit, "c").stdout
    (tmp_path / "c" / DATABASE).write_bytes(b"half")
    assert straybit("campaign", "--resume", "c").stdout.splitlines()[0] in before
    with sqlite3.connect(tmp_path / "c" / DATABASE) as db:
        assert db.execute("SELECT count(*) FROM trials").fetchone() == (18,)
    db.close()


def test_a_trial_is_played_again_by_its_id(straybit, tmp_path):
    """A trial id is replayed with its own setup, and has the same outcome."""
    census(straybit, "straybit-out/c", field="gossip-3.status")
    cell = json.loads((tmp_path / "straybit-out" / "c" / "map.json").read_bytes())["fields"][0][
        "cells"
    ][3]
    done = straybit("replay", cell["trial"])
    assert done.returncode == 0
    assert f'trial {cell["trial"]}: the same: "spread" then, "spread" now' in done.stdout
    assert straybit("shrink", cell["trial"]).stdout.startswith(
        "from straybit import DANGEROUS, stepped\n"
    )


def test_a_replay_line_of_a_trial_plays_it(straybit, tmp_path):
    """The replay line of a record is a complete command."""
    done = straybit("replay", "--stepped", FLIP, "--defences", "none", "--json")
    assert done.returncode == 1
    trial = json.loads(done.stdout)
    words = trial["replay"].split()
    assert words[:2] == ["straybit", "replay"]
    assert json.loads(straybit(*words[1:], "--json").stdout) == trial


def test_a_backend_agrees_with_itself(straybit, tmp_path):
    """All flips agree, each backend gets a journal, and the agreement is written as JSON."""
    done = straybit("agree", "--backends", "sim,sim", "--sample", "20", "--out", "a", "--json")
    assert done.returncode in {0, 2}
    found = json.loads(done.stdout)
    assert (found["overall"]["same"], found["differing"]) == (20, [])
    assert (tmp_path / "a" / "sim-2" / "journal.ndjson").is_file()
    assert json.loads((tmp_path / "a" / "agreement.json").read_bytes()) == found


@pytest.mark.parametrize("flags", [(), ("--no-aftershock",), ("--aftershock",)])
def test_a_replay_restarts_the_cluster_only_if_asked_to(straybit, monkeypatch, flags):
    """`--aftershock` restarts every node, and the replay line keeps the option."""
    restarted, restart = [], ReferenceCluster.restart
    monkeypatch.setattr(
        ReferenceCluster,
        "restart",
        lambda cluster, name: restarted.append(name) or restart(cluster, name),
    )
    done = straybit(
        "replay", f"{FLIP}/control", "--backend", "sim", "--gossip-only", "3", "--json", *flags
    )
    (trial,) = json.loads(done.stdout)["trials"]
    is_asked = "--aftershock" in flags
    assert (done.returncode, trial["outcome"]) == (0, "MASKED")
    assert restarted == (["gossip-1", "gossip-2", "gossip-3"] if is_asked else [])
    assert trial["replay"].endswith(" --aftershock") is is_asked


@pytest.mark.parametrize(
    ("flags", "is_on"), [((), True), (("--aftershock",), True), (("--no-aftershock",), False)]
)
def test_a_stepped_replay_has_an_aftershock_by_default(straybit, flags, is_on):
    """A stepped replay has the same default as a campaign."""
    trial = json.loads(straybit("replay", FLIP, "--stepped", "--json", *flags).stdout)
    assert ("--no-aftershock" not in trial["replay"]) is is_on


def read_result(folder):
    return json.loads((folder / "result.json").read_bytes())


@pytest.mark.parametrize(
    ("resumed_with", "code"), [((), 1), (("--baseline", "old"), 0), (("--stop-at", "SPREAD"), 1)]
)
def test_all_files_are_made_again_from_the_journals(straybit, tmp_path, resumed_with, code):
    """The reports cover all sessions, and have the verdict of the last one."""
    census(straybit, "old")
    census(straybit, "c", "--stop-at", "SPREAD")
    assert straybit("campaign", "--resume", "c", *resumed_with).returncode == code
    paths = [tmp_path / "c" / name for name in (*REPORTS, "map.json", "map.txt")]
    written = [path.read_bytes() for path in paths]
    for path in (*paths, tmp_path / "c" / DATABASE):
        path.unlink()
    assert files.is_campaign(tmp_path / "c")
    assert exit_code(files.rewrite(tmp_path / "c").verdict) == code
    assert [path.read_bytes() for path in paths] == written
    assert straybit("report", "c").returncode == code


def test_a_large_campaign_reports_its_worst_trials(straybit, tmp_path, monkeypatch):
    """The counts still cover all trials, and the report says what it leaves out."""
    monkeypatch.setattr(files, "MAX_REPORTED_TRIALS", 5)
    census(straybit, "c")
    result = read_result(tmp_path / "c")
    assert [trial["kind"] for trial in result["trials"]] == ["fault"] * 5
    assert sum(result["outcomes"].values()) == 16
    assert "only the worst 5 of 18 trials" in result["not_tested"][-1]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_map_is_read_in_the_encodings_of_windows(straybit, tmp_path, encoding):
    """Both `diff` and `--baseline` accept it."""
    (tmp_path / "saved.json").write_text(census(straybit, "c", "--json").stdout, encoding=encoding)
    assert straybit("diff", "saved.json", "c").returncode == 0
    assert census(straybit, "new", "--baseline", "saved.json").returncode == 0


@pytest.mark.parametrize(
    ("words", "trials", "printed"),
    [
        (("campaign", "--census", STATE, "--field", "load"), 6, "continue with --resume out"),
        (("agree", "--backends", "sim,sim", "--sample", "20"), 24, "4 of 4, 100.0%"),
        (("shrink", FLIP, "--defences", "none"), 1, "def test_state_version_62"),
    ],
)
def test_what_was_finished_is_reported_after_ctrl_c(
    straybit, tmp_path, monkeypatch, words, trials, printed
):
    """The run has all its files, but no verdict."""
    attempts = Player.attempts
    allowed = [None] * trials

    def interrupt_in_the_end(*arguments):
        if not allowed:
            raise KeyboardInterrupt
        allowed.pop()
        return attempts(*arguments)

    monkeypatch.setattr(Player, "attempts", interrupt_in_the_end)
    assert printed in straybit(*words, "--out", "out").stdout
    assert read_result(tmp_path / "out")["verdict"] == "no-verdict"
    assert all((tmp_path / "out" / name).is_file() for name in REPORTS)


@pytest.mark.parametrize(
    ("words", "untried"),
    [
        (("campaign", "--census", STATE, "--field", "load"), "may be dangerous: gossip-1.load"),
        (("agree", "--backends", "sim,sim"), "not tried on every backend: 1/gossip-1:gossip-2/"),
        (("shrink", FLIP), "the next candidate was 1/gossip-1:gossip-2/"),
    ],
)
def test_a_time_limit_names_what_was_not_tried(straybit, tmp_path, words, untried):
    """It is never an all-clear."""
    done = straybit(*words, "--time", "0.001ms", "--out", "out")
    assert done.returncode == 2
    assert untried in done.stdout + done.stderr
    assert untried in read_result(tmp_path / "out")["reasons"][0]


@pytest.mark.parametrize(
    "words",
    [("shrink", FLIP, "--defences", "none"), ("agree", "--backends", "sim,sim", "--sample", "20")],
)
def test_report_repeats_the_result_of_agree_and_shrink(straybit, tmp_path, words):
    """It has the same exit code, and writes the same file."""
    assert straybit(*words, "--out", "out").returncode == 0
    result = read_result(tmp_path / "out")
    (tmp_path / "out" / "result.json").unlink()
    assert straybit("report", "out").returncode == 0
    assert read_result(tmp_path / "out") == result
