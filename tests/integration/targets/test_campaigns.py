"""Campaigns, replays and shrinking on a target that straybit did not build."""

import json
import re
import socket
import sys
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from straybit import BitFlip
from straybit.cli import main
from straybit.search.campaign.record import record_message
from straybit.search.campaign.reference.player import Player
from straybit.search.campaign.spec import MessageSelector, Setup, TrialSpec
from straybit.search.campaign.target_player import TargetPlayer
from straybit.targets.start import find_target, start_reusable


@pytest.fixture
def straybit(monkeypatch, capsys):
    """Run a command beside the targets, and return its exit code and what it said."""
    monkeypatch.chdir(Path(__file__).parent)

    def run(*words):
        monkeypatch.setattr(sys, "argv", ["straybit", *map(str, words)])
        with pytest.raises(SystemExit) as ended:
            main()
        return SimpleNamespace(exit_code=ended.value.code, output="".join(capsys.readouterr()))

    return run


@pytest.mark.slow
def test_the_bits_of_a_message_to_ones_own_server(straybit, tmp_path):
    """A campaign stops at the first unnoticed bit.

    That trial can be replayed by its id and turned into a test.
    """
    folder = tmp_path / "campaign"
    aim = (
        "--census",
        "client:server/command",
        "--field",
        "arg2",
        "--stop-at",
        "SILENT",
        "--out",
        folder,
    )
    campaign = straybit("campaign", "price:PRICE", *aim)
    assert campaign.exit_code == 1, campaign.output
    found = json.loads((folder / "map.json").read_text())
    assert (found["bits"], found["nodes"], found["outcomes"]["SILENT"]) == (40, 0, 1)
    (cell,) = [
        cell for row in found["fields"] for cell in row["cells"] if cell["outcome"] == "SILENT"
    ]
    again = straybit("replay", cell["trial"], "--run", folder)
    assert again.exit_code == 0, again.output
    assert 'the same: "nobody noticed" then, "nobody noticed" now' in again.output
    pasted = straybit("shrink", cell["trial"], "--run", folder)
    assert re.search(
        r"def test_command_arg2_\d+\(cluster\):  # pytest --straybit-target=price:PRICE",
        pasted.output,
    )


def test_a_message_that_never_comes(straybit, tmp_path):
    """If the message never comes,
    the campaign stops before any trial and says what came instead.
    """
    ended = straybit(
        "campaign", "price:Impatient", "--census", "client:server/push", "--out", tmp_path / "none"
    )
    assert ended.exit_code == 2
    assert "was not seen. Messages seen on that link, in that direction: command" in ended.output


@pytest.mark.parametrize(
    "words",
    [
        ("campaign", "price:PRICE", "--census", "client:server/command"),
        ("replay", "1/gossip-1:gossip-2/up/state/0/version/1"),
    ],
)
def test_only_a_compose_file_can_be_provoked(straybit, words):
    """Any other target would ignore the event."""
    ended = straybit(*words, "--provoke", "traffic")
    assert ended.exit_code == 2
    assert "--provoke is for the nodes of a compose file" in ended.output


def test_a_recording_begins_with_new_connections_and_leaves_no_toxic(start_target):
    """A recording closes open connections, whose history is unknown,
    and removes its toxic afterwards.
    """
    with start_target(find_target("price:PRICE")) as system:
        host, _, port = system.backend.proxy.proxies()["client:server"].listen.rpartition(":")
        old = socket.create_connection((host, int(port)), timeout=5)
        message = record_message(system, MessageSelector.parse("client:server/command"))
        assert [field.name for field in message.fields][-1] == "arg2"
        with old:
            assert old.recv(1) == b""
        assert [proxy.toxics for proxy in system.backend.proxy.proxies().values()] == [[]]


def test_a_recording_sends_traffic_until_the_message_has_come(start_target, monkeypatch):
    """A recording keeps sending traffic until the message appears, here in the third round."""
    with start_target(find_target("price:PRICE")) as system:
        rounds, drive = iter([False, False, True]), system.drive
        monkeypatch.setattr(system, "drive", lambda link: drive(link) if next(rounds) else ())
        record_message(system, MessageSelector.parse("client:server/command"))
        assert next(rounds, None) is None


def test_a_recording_ignores_other_links_that_are_observed(start_target):
    """A recording ignores an earlier message of the same kind on another link."""
    with (
        start_target(find_target("price:PRICE")) as system,
        socket.create_server(("127.0.0.1", 0)) as server,
    ):
        address = system.backend.link("client:other", server.getsockname(), "resp")
        system.backend.proxy.add_toxic("client:other", "observe", {}, stream="upstream")
        with socket.create_connection(address, timeout=5) as client, server.accept()[0] as other:
            client.sendall(b"*1\r\n$4\r\nPING\r\n")
            assert other.recv(1) == b"*"
            message = record_message(system, MessageSelector.parse("client:server/command"))
        assert [field.name for field in message.fields][-1] == "arg2"


@pytest.mark.slow
def test_a_system_that_a_trial_damaged_is_not_used_again():
    """A system that a trial damaged is replaced,
    since `state` may not show damage that would affect the next.
    """
    flip = BitFlip("client:server", message="reply", field="value", bit=1, direction="down")
    spec = TrialSpec(id="t1", flips=(str(flip),), setup=Setup(target="price:PRICE"))
    with closing(TargetPlayer()) as player:
        first = player.system("price:PRICE", 0)
        assert player.system("price:PRICE", 0) is first
        fork_server = psutil.Process(first.backend.pid("server")).parent()
        assert player.play(spec).outcome == "SILENT"
        second = player.system("price:PRICE", 0)
        assert second is not first
        assert psutil.Process(second.backend.pid("server")).parent() == fork_server
    assert not fork_server.is_running()


@pytest.mark.slow
def test_late_damage_is_blamed_on_the_flip_that_did_it(monkeypatch):
    """The second flip is harmless on a new system.

    The first one has stored a price that crashes the shop later.
    Each of the two is repeated on a system of its own.
    """
    started = []
    monkeypatch.setattr(
        "straybit.search.campaign.target_player.start_reusable",
        lambda *target, **how: started.append(how) or start_reusable(*target, **how),
    )

    def spec(number, bit):
        flip = BitFlip("client:till", message="data", field="payload", bit=bit)
        return TrialSpec(id=f"a-{number}", flips=(str(flip),), setup=Setup(target="late:Late"))

    with closing(Player()) as player:
        found = [
            player.attempts("sim", spec(number, bit)) for number, bit in enumerate((1, 8 * 10))
        ]
    assert [[(trial.id, trial.outcome) for trial in trials] for trials in found] == [
        [("a-0", "MASKED")],
        [("a-1", "CRASH"), ("a-0", "CRASH"), ("a-1", "MASKED")],
    ]
    assert len(started) == 3


@pytest.mark.slow
def test_a_campaign_restarts_servers_to_find_latent_damage():
    """A campaign finds latent damage by restarting servers.

    Without the aftershock the bit seems harmless.
    """
    flip = str(BitFlip("client:till", message="data", field="payload", bit=1))
    with closing(Player()) as player:
        found = [
            player.attempts(
                "sim",
                TrialSpec(
                    id="a-1", flips=(flip,), setup=Setup(target="late:Forgetful", aftershock=on)
                ),
            )
            for on in (False, True)
        ]
    assert [tries[-1].outcome for tries in found] == ["MASKED", "LATENT"]
    assert found[1][-1].replay.startswith(
        f"straybit replay {flip} --target late:Forgetful --aftershock"
    )
