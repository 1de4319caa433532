"""Campaign trials on real nodes:
stepped ones end as in the simulator, and those in requests as clients see them.
"""

import pytest

from straybit.chaos.faults.flips import BitFlip
from straybit.search.campaign.reference.agreement import agreement, choose_trials
from straybit.search.campaign.reference.player import ATTEMPTS, Player
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.spec import MessageSelector, Setup, TrialSpec
from straybit.targets.reference.stepped.on_cluster import ClusterMembers
from straybit.targets.reference.stepped.script import STEPPED
from straybit.targets.reference.stepped.system import SteppedSystem
from straybit_nodes.topology import Topology

pytestmark = pytest.mark.proof

STATE = "1/gossip-1:gossip-2/up/state/0/"
AGREED = 20


@pytest.fixture(scope="module")
def player():
    player = Player()
    yield player
    player.close()


def test_the_message_is_the_one_that_was_recorded(player):
    """Nodes send the same bytes as the simulator:
    the receipt has the same crc, also after a poisoned trial.
    """
    message = record_message(MessageSelector.parse("gossip-1:gossip-2/state"), Setup())
    control = TrialSpec(id="t1", flips=(STATE + "gossip-3.version/62/control",))
    poison = TrialSpec(id="t2", flips=(STATE + "gossip-3.generation/40",))
    for spec in (control, poison, control):
        trial = player.attempts("process", spec)[-1]
    assert str(trial.outcome) == "MASKED", trial.why
    assert trial.receipts[0].crc == message.crc


@pytest.mark.timeout(600)  # in containers, on a busy machine
def test_flips_end_as_in_the_simulator(player):
    """OneWay undefended, stratified by field: every one of them."""
    specs = choose_trials(AGREED, nodes=3, seed=5)
    played = {"sim": {}, "process": {}}
    for spec in specs:
        for backend, trials in played.items():
            trials[spec.id] = player.attempts(backend, spec)[-1]
    found = agreement(specs, played)
    assert (found.differing, found.invalid) == ((), 0)
    assert found.undefended == AGREED / 2


@pytest.fixture
def members(backend):
    with backend.start(Topology.gossip_only(3), rules=STEPPED, ticks=False) as cluster:
        yield ClusterMembers(cluster)


def test_members_are_cleared_between_trials(members):
    """A member that died is started again. A cluster with a toxic cannot be used again."""
    members.exchange("gossip-1", "gossip-3")
    members.kill("gossip-2")
    assert members.prove_clean()
    assert {name: {*view} for name, view in members.views().items()} == {
        name: {name} for name in ("gossip-1", "gossip-2", "gossip-3")
    }
    members.backend.proxy.add_toxic("gossip-1:gossip-3", "latency", {"latency": 1})
    assert not members.prove_clean()


def test_the_script_brings_everybody_to_the_same_view(members):
    """Trials rely on this: after the introductions,
    every member knows the heartbeat count of every other.
    """
    system = SteppedSystem(members)
    assert [
        *system.prepare([BitFlip("gossip-1:gossip-2", message="state", field="version", bit=3)])
    ] == []
    assert {owner: entry.version for owner, entry in members.views()["gossip-1"].items()} == {
        "gossip-1": 3,
        "gossip-2": 0,
        "gossip-3": 5,
    }
    assert members.silent() == members.backend.exits() == ()


@pytest.mark.parametrize(
    ("flip", "defences", "outcome", "why"),
    [
        (
            "1/lb-1:storage-1/up/request/0/body/9",
            (),
            "SILENT",
            "was answered with other bytes than were written",
        ),
        (
            "1/lb-1:storage-1/up/request/0/body/9",
            ("content-checksum",),
            "DETECTED",
            "detected by content-checksum",
        ),
        (
            "1/lb-1:storage-2/down/reply/1/body/9",
            (),
            "SILENT",
            "was answered with other bytes than were written",
        ),
        (
            "1/lb-1:storage-1/up/request/0/target/161",
            (),
            "SILENT",
            "was answered as if it were not there",
        ),
        (
            "1/lb-1:storage-1/up/request/0/body/9/control",
            (),
            "MASKED",
            "no check detected the flip, and nothing differs",
        ),
    ],
)
def test_a_flip_in_a_request_ends_as_it_must(player, flip, defences, outcome, why):
    """With one bit flipped in a write or a read, check what the client gets and who detects it."""
    (trial,) = player.attempts(
        "process", TrialSpec(id="a-1", flips=(flip,), setup=Setup(defences=defences))
    )
    assert str(trial.outcome) == outcome, trial.why
    assert why in trial.why
    assert trial.phases.felt_s is not None or "target" in flip
    assert "--servers 3 3 --balancers 1 1" in trial.replay


def test_a_field_that_never_came_is_invalid_after_all_tries(player):
    """No outcome is made up for it."""
    attempts = player.attempts(
        "process",
        TrialSpec(id="a-2", flips=("1/lb-1:storage-1/up/request/0/header.nobody-sends-it/0",)),
    )
    assert [str(trial.outcome) for trial in attempts] == ["INVALID"] * ATTEMPTS
    assert attempts[-1].why == "request 0: request has no field header.nobody-sends-it"
