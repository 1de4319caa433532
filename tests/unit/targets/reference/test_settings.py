"""Replay lines: each is read back by the command it names, and means what was played."""

import shlex
from contextlib import closing
from types import SimpleNamespace

import click
import pytest

from straybit.chaos.trial.budgets import BUDGETS
from straybit.cli import cli
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.search.campaign.reference import player as campaigns
from straybit.search.campaign.spec import Setup, TrialSpec
from straybit.targets.reference.settings import Settings, format_defences, sizes_of
from straybit_nodes.defences import GROUPS
from straybit_nodes.topology import Region, Topology

FLIPS = ("1/gossip-1:gossip-2/up/state/0/version/62", "1/lb-1:storage-2/up/request/0/body/9+10")
TOPOLOGIES = [
    Topology(),
    Topology.sized((4, 1), (6, 2)),
    Topology.sized((3, 2), (5, 3)),
    Topology.gossip_only(6),
]


def parsed(line):
    """The parameters that click reads from a line; a line it cannot read raises."""
    name, command, *words = shlex.split(line)
    assert name == "straybit"
    found = cli.get_command(click.Context(cli), command)
    with found.make_context(command, words) as context:
        return context.params


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_a_line_of_flips_is_read_back(topology):
    """Flips, defences, seed, budgets and sizes all come back as they were played."""
    names = frozenset({"value-bounds", "gossip-crc"})
    budgets = {"detected": 2.0, "recovered": 0.25}
    line = Settings(defences=names, seed=7, topology=topology, budgets=budgets).replay_command(
        FLIPS
    )
    read = parsed(line)
    assert read["ids"] == FLIPS
    assert read["defences"] == names
    assert (read["backend"], read["seed"], read["budgets"]) == ("process", 7, BUDGETS | budgets)
    if topology.storage:
        sized = zip(read["servers"], read["balancers"], strict=True)
        assert dict(zip(("eu", "us"), sized, strict=True)) == sizes_of(topology)
    else:
        assert read["gossip_only"] == 6


@pytest.mark.parametrize("topology", [t for t in TOPOLOGIES if t.storage])
def test_a_line_of_a_scenario_is_read_back(topology, tmp_path):
    """A user's file is named by its path, spaces and all."""
    file = tmp_path / "my scenario.py"
    file.write_text("from straybit import scenario\n@scenario('mine')\ndef mine(run): pass\n")
    read = parsed(Settings(recovery="rolling", topology=topology, seed=3).run_command(str(file)))
    assert (read["scenario"].name, read["scenario"].source) == ("mine", str(file))
    assert (read["recovery"], read["seed"]) == ("rolling", 3)
    assert read["servers"] == tuple(region.servers for region in topology.regions)


def test_a_line_is_short_where_nothing_is_unusual():
    """Defaults of size and budget are not repeated."""
    line = f"straybit replay {FLIPS[0]} --defences none --backend process --seed 0"
    assert Settings().replay_command(FLIPS[:1]) == line


def test_a_cluster_that_no_option_stands_for_has_no_line():
    """There is no replay line for a topology that the options cannot express."""
    odd = Topology((Region("mars", 3, 1), Region("us", 5, 2)))
    assert (
        Settings(topology=odd).replay_command(FLIPS)
        == Settings(topology=odd).run_command("june-2008")
        == ""
    )


def test_a_group_of_defences_goes_by_its_name():
    """`2008` is easier to read than five names, and means the same."""
    for word, names in GROUPS.items():
        assert format_defences(names) == word
    assert format_defences(["value-bounds", "gossip-crc"]) == "gossip-crc,value-bounds"


@pytest.mark.parametrize("aftershock", [True, False])
def test_the_line_of_a_campaigns_flip_in_a_request_has_its_aftershock(monkeypatch, aftershock):
    """Latent damage shows only in the aftershock, so the line has to ask for it."""

    def unplayed(*_, id, replay, **__):
        return SimpleNamespace(play=lambda: Trial(id=id, outcome=Outcome.MASKED, replay=replay))

    monkeypatch.setattr(campaigns, "Trial", unplayed)
    with closing(campaigns.Player()) as player:
        (trial,) = player.attempts(
            "sim", TrialSpec(id="a-7", flips=FLIPS[1:], setup=Setup(aftershock=aftershock))
        )
    assert parsed(trial.replay)["ids"] == FLIPS[1:]
    assert ("--aftershock" in shlex.split(trial.replay)) is aftershock
