"""Why July collapses: the mechanisms that cause the storm, that each is needed, and what ends it."""

import pytest

from straybit import BitFlip
from straybit.journal.file import Journal
from straybit.scenarios.july_2008.plan import owner_of
from straybit.scenarios.july_2008.play import PER_STORAGE, July
from straybit.scenarios.run import Run
from straybit.trial.budgets import budgets_with
from straybit_nodes.defences import DEFENCES
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology

SETTLED_S = 2.5
"""From the last flip until a collapse is complete."""
WINDOW_S = 4.0
"""36 requests in eu, 60 in us."""
ALIVE = 0.4
DOWN = 0.05

REMOVED = {
    "gossip before request": Rules(gossip_before_request=False),
    "the bound on slots": Rules(slots=None),
    "slow failure": Rules(slow_failure=False),
    "rumours and retries": Rules(tell_count=0, verify_retries=0),
    "reopening": Rules(reopen_on_news=False, reopen_on_contact=False),
    "belief about oneself": Rules(owner_refutes=True),
}


@pytest.fixture
def july(backend, tmp_path):
    """Plays July's flips under load, and returns the July, its load, and the values that are wrong afterwards."""
    opened = []

    def play(seed=1, topology=Topology(), **how):  # noqa: B008 - frozen
        journal = Journal(tmp_path / "journal.ndjson", clock=backend.clock.now)
        cluster = backend.start(topology, seed=seed, **how)
        run = Run(cluster, journal, seed=seed, budgets=budgets_with())
        opened.extend([run, cluster, journal])
        run.create_buckets()
        one = July(run)
        load = run.load(one.request, per_storage=PER_STORAGE)
        with load:
            trial = run.trial("july", *one.flips)
            trial.begin()
            assert one.bring_about(trial)
            trial.revert()
            run.wait_until(lambda: False, SETTLED_S + WINDOW_S, every_s=1.0)
        return one, load, trial.look()

    yield play
    for thing in opened:
        thing.close()


def shares(load):
    """Success in each region, in the window before the load ended."""
    until_s = max(sample.at_s for sample in load.samples())
    found = [load.success(region, until_s - WINDOW_S, until_s) for region in load.regions]
    assert min(success.total for success in found) >= 30
    return [success.share for success in found]


@pytest.mark.slow
@pytest.mark.parametrize("removed", REMOVED)
def test_without_any_one_mechanism_nothing_collapses(july, removed):
    """Each region keeps serving, although wrong values stay unless their owner refutes them."""
    _, load, wrong = july(rules=REMOVED[removed])
    assert min(shares(load)) >= ALIVE
    assert bool(wrong) is (removed != "belief about oneself")


@pytest.mark.proof
@pytest.mark.parametrize("rules", [Rules(tell_count=0), Rules(verify_retries=0)], ids=["rumours", "retries"])
def test_rumours_or_retries_alone_do_not_save_it(july, rules):
    """Removing only one of the two still ends in collapse."""
    assert max(shares(july(rules=rules)[1])) < 0.5


@pytest.mark.slow
def test_the_storm_feeds_on_gossip_and_not_on_load(july):
    """Messages about failed members occupy the slots nearly all the time, even at a tenth of the load."""
    one, load, _ = july()
    assert max(shares(load)) < DOWN
    spent = {"gossip": 0.0, "tell": 0.0, "verify": 0.0, "request": 0.0}
    for member in one.run.topology.members():
        if member.name.startswith("gossip"):
            for work in spent:
                spent[work] += one.run.cluster.control(member.name).metric("straybit_slot_seconds_total", work=work)
    assert spent["verify"] + spent["tell"] + spent["gossip"] > 3 * spent["request"]
    with one.run.load(one.request, per_storage=PER_STORAGE / 10) as shed:
        one.run.wait_until(lambda: False, 8.0, every_s=1.0)
    assert shed.best(shed.started_s, shed.settled_s()) < DOWN


@pytest.mark.slow
@pytest.mark.parametrize(
    ("defence", "alive", "poisoned"),
    [("entry-digest", 1.0, False), ("failed-peer-damping", ALIVE, True), ("value-bounds", 0.0, True)],
)
def test_what_each_defence_prevents(july, defence, alive, poisoned):
    """A digest stops the flips, damping stops the storm, and bounds stop neither: every address is possible."""
    one, load, wrong = july(defences=[defence])
    assert min(shares(load)) >= alive
    assert bool(wrong) is poisoned
    if defence == "entry-digest":
        assert len(one.run.cluster.observers.seen("refused")) == 6
    if not alive:
        assert max(shares(load)) < DOWN


@pytest.mark.slow
def test_gossip_alarm_fires_in_the_storm_and_names_a_poisoned_server(july):
    """Nearly all gossip nodes raise the alarm, the first within three seconds, and none names a healthy server."""
    one, _, _ = july(defences=["gossip-alarm"])
    alarms = one.run.cluster.observers.seen("alarm")
    assert {alarm.fields["culprit"] for alarm in alarms} <= set(map(owner_of, one.flips))
    assert len({alarm.source for alarm in alarms if alarm.source.startswith("gossip")}) >= 6
    first_flip = min(receipt.sent for receipt in one.run.cluster.proxy.receipts())
    assert min(alarm.t for alarm in alarms) - first_flip < 3.0


@pytest.mark.proof
def test_july_is_the_same_story_with_24_storage_nodes(july):
    """Three times the servers: six bits bring both regions down."""
    assert max(shares(july(topology=Topology.sized((8, 2), (16, 4)))[1])) < DOWN


@pytest.mark.slow
def test_defences_are_silent_in_a_clean_run(backend):
    """With every gossip defence on, startup, heartbeats and requests cause no alarm and no refusal."""
    defences = [d.name for d in DEFENCES.values() if d.of == "gossip"]
    with backend.start(Topology(), defences=defences) as here:
        assert here.s3("lb-1").create_bucket("box").ok
        here.clock.pause(20)
        assert {seen.kind for seen in here.observers.seen()} == {"started", "state", "request"}


REPAIRED = [
    BitFlip("gossip-1:gossip-2", message="state", field=f"gossip-1.{field}", bit=bit, repair=True)
    for field, bit in (("address", 30), ("status", 3), ("generation", 3), ("version", 40))
]


@pytest.mark.parametrize("flip", REPAIRED, ids=str)
def test_entry_digest_refuses_what_was_damaged_before_the_checksum(cluster, flip):
    """A repaired flip passes `gossip-crc` and is believed; with `entry-digest` it is refused by that name."""
    here = cluster(Topology.gossip_only(4), defences=["gossip-crc"])
    with here.trial(flip) as trial:
        trial.expect_outcome("SPREAD")
    assert trial.record.detected_by == ()
    here.close()
    with cluster(Topology.gossip_only(4), defences=["gossip-crc", "entry-digest"]).trial(flip) as trial:
        trial.expect_detected(by="entry-digest", within_s=2)
    trial.expect_contained()


def test_one_that_keeps_its_state_poisons_everyone_again(cluster):
    """If all members but one are stopped and cleared, the wrong values of that one spread everywhere again."""
    here = cluster(Topology.gossip_only(5))
    with here.trial(BitFlip("gossip-1:gossip-2", message="state", field="gossip-1.address", bit=30)) as trial:
        trial.expect_outcome("SPREAD")
    members = [here.control(member.name) for member in here.topology.members()]
    for keeper in (None, "gossip-3"):
        for control in members:
            control.stop()
        for control in members:
            if control.name != keeper:
                control.clear()
        for control in members:
            control.resume()
        here.clock.pause(3)
        if keeper is None:
            assert here.wrong() == ()
            with here.trial(BitFlip("gossip-1:gossip-2", message="state", field="gossip-1.address", bit=30)) as trial:
                trial.expect_outcome("SPREAD")
    assert {wrong.holder for wrong in here.wrong()} == {control.name for control in members}
