"""Campaign trials on a storage link, on virtual time: which are retried, and with what result."""

import pytest

from straybit.backends import BackendError
from straybit.search.campaign.reference.player import ATTEMPTS, Player
from straybit.search.campaign.spec import Setup, TrialSpec
from straybit.targets.reference.system import ClusterSystem
from straybit.targets.reference.traffic import BUCKET
from straybit_nodes.defences import GROUPS
from straybit_nodes.gossip.rules import Rules

BODY = "1/lb-1:storage-1/up/request/0/body/9"


@pytest.fixture
def player():
    """Keeps its clusters between trials."""
    player = Player()
    yield player
    player.close()


def spec(flip, defences="none"):
    """A trial of one flip."""
    return TrialSpec(id="a-7", flips=(flip,), setup=Setup(defences=tuple(sorted(GROUPS[defences]))))


@pytest.mark.parametrize(("defences", "outcome"), [("none", "SILENT"), ("2008", "DETECTED")])
@pytest.mark.slow
def test_a_dangerous_end_is_a_record_and_no_error(player, defences, outcome):
    """A damaged body is stored undefended and refused defended;
    either way there is one try, with its replay line.
    """
    (trial,) = player.attempts("sim", spec(BODY, defences))
    assert (trial.id, trial.outcome, trial.flips) == ("a-7", outcome, (BODY,))
    assert trial.replay.startswith(
        f"straybit replay {BODY} --defences {defences} --backend sim --seed 0 --servers 3 3"
    )


@pytest.mark.parametrize("link", ["client:lb-1", "lb-1:storage-1", "storage-1:storage-2"])
def test_a_request_that_cannot_be_read_is_detected_by_luck(player, link):
    """The node reports an unknown method, although the request never reaches its own code."""
    (trial,) = player.attempts("sim", spec(f"1/{link}/up/request/0/method/0"))
    assert (trial.outcome, trial.detected_by, trial.by_luck) == ("DETECTED", ("parse",), True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "why"),
    [
        ("999/body/9", "no message matched 1/lb-1:storage-1/up/request/999/body/9"),
        ("0/header.x-none/1", "request 0: request has no field header.x-none"),
    ],
)
def test_what_proved_nothing_is_played_again(player, monkeypatch, place, why):
    """If the message never comes or lacks the field, every attempt is INVALID and says which."""
    monkeypatch.setattr(ClusterSystem, "sent_within_s", 0.2)
    found = player.attempts("sim", spec(f"1/lb-1:storage-1/up/request/{place}"))
    assert [(trial.outcome, trial.why) for trial in found] == [("INVALID", why)] * ATTEMPTS


@pytest.fixture
def started(player, monkeypatch):
    """Every cluster that the player has started."""
    clusters, launch = [], player.clusters.launch
    monkeypatch.setattr(
        player.clusters, "launch", lambda wanted: clusters.append(launch(wanted)) or clusters[-1]
    )
    return clusters


@pytest.mark.slow
def test_a_cluster_that_is_not_clean_is_replaced(player, started):
    """Leftovers of an earlier trial must not become evidence,
    so the old cluster is closed and a new one started.
    """
    player.attempts("sim", spec(BODY, "2008"))
    (old,) = started
    old.kill("gossip-2")
    (trial,) = player.attempts("sim", spec(BODY, "2008"))
    assert trial.outcome == "DETECTED"
    assert [cluster.closed for cluster in started] == [True, False]


@pytest.mark.slow
def test_a_trial_that_is_repeated_gets_a_new_cluster(player, started):
    """A repeated trial writes the same keys,
    and would otherwise read the objects of its first run.
    """
    for _ in range(2):
        (trial,) = player.attempts("sim", spec(BODY, "2008"))
        assert trial.outcome == "DETECTED"
    assert [cluster.closed for cluster in started] == [True, False]


def test_a_trial_writes_its_own_keys_on_every_backend(player, started):
    """They decide which nodes store an object, and so on which links its messages are."""
    (trial,) = player.attempts("sim", spec(BODY, "2008"))
    assert (trial.id, trial.outcome) == ("a-7", "DETECTED")
    assert trial.replay.startswith(
        f"straybit replay {BODY} --defences 2008 --backend sim --seed 0 --servers 3 3"
    )
    objects = started[0].control("storage-1").objects()
    assert {each.key.split("/")[0] for each in objects if each.key and each.bucket == BUCKET} == {
        "000007-0"
    }


def test_a_cluster_that_cannot_start_is_the_hosts_failure(player, monkeypatch):
    """No exception ends the campaign: each try says what the host did."""

    def fails(_):
        raise BackendError("no memory")

    monkeypatch.setattr(player.clusters, "launch", fails)
    found = player.attempts("sim", spec(BODY))
    assert [(trial.outcome, trial.why) for trial in found] == [
        ("INVALID", "the host failed: no memory")
    ] * ATTEMPTS


def test_a_cluster_has_the_trials_seed_and_long_timeouts(player, monkeypatch):
    """The seed decides the bytes of a message.

    With short timeouts, a late replica would be replaced by another.
    """
    asked = []

    def launch(wanted):
        asked.append(wanted[1])
        raise BackendError("no memory")

    monkeypatch.setattr(player.clusters, "launch", launch)
    player.attempts(
        "sim", TrialSpec(id="a-7", flips=(BODY,), setup=Setup(defences=("gossip-crc",), seed=5))
    )
    assert (asked[0].seed, asked[0].defences) == (5, {"gossip-crc"})
    assert asked[0].rules.deadline_s > Rules().deadline_s
