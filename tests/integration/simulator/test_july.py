"""Why July collapses: the mechanisms that cause the storm, that each is needed,
and what ends it.
"""

from contextlib import ExitStack, closing, contextmanager
from types import SimpleNamespace

import pytest

from straybit import BitFlip
from straybit.chaos.trial.budgets import budgets_with
from straybit.journal.file import Journal
from straybit.search.scenarios.july_2008.plan import owner_of
from straybit.search.scenarios.july_2008.play import REQUESTS_PER_STORAGE_NODE, July
from straybit.search.scenarios.run import Run
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.defences import DEFENCES
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology

SETTLED_S = 3.0
"""From the last flip until a collapse is complete.

One that takes 3.5 s still fails most of the window.
"""
LONG_S = 10.0
"""Without rumours, a collapse takes 6 s."""
WINDOW_S = 2.0
"""18 requests in eu, 30 in us."""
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


@contextmanager
def flipped(folder, topology=Topology(), *, settled_s=SETTLED_S, **how):  # noqa: B008 - frozen
    """Play July's flips under load, and yield the July, its load,
    and the values that are wrong afterwards.
    """
    with (
        SimBackend() as backend,
        closing(Journal(folder / "journal.ndjson", clock=backend.clock.now)) as journal,
        backend.start(topology, seed=1, **how) as cluster,
        closing(Run(cluster, journal, seed=1, budgets=budgets_with())) as run,
    ):
        run.create_buckets()
        one = July(run)
        with run.load(one.request, per_storage=REQUESTS_PER_STORAGE_NODE) as load:
            trial = run.trial("july", *one.flips)
            trial.begin()
            assert one.deliver_flips(trial)
            trial.revert()
            run.wait_until(lambda: False, settled_s + WINDOW_S, every_s=1.0)
        yield one, load, trial.look()


@pytest.fixture
def july(tmp_path):
    """Returns what `flipped` yields; its cluster runs until the end of the test."""
    with ExitStack() as stack:
        yield lambda **how: stack.enter_context(flipped(tmp_path, **how))


def shares(load):
    """Success in each region, in the window before the load ended."""
    until_s = max(sample.at_s for sample in load.samples())
    found = [load.success(region, until_s - WINDOW_S, until_s) for region in load.regions]
    assert min(success.total for success in found) >= 15
    return [success.share for success in found]


@pytest.mark.slow
@pytest.mark.parametrize("removed", REMOVED)
def test_without_any_one_mechanism_nothing_collapses(july, removed):
    """Each region keeps serving, although wrong values stay unless their owner refutes them."""
    _, load, wrong = july(rules=REMOVED[removed])
    assert min(shares(load)) >= ALIVE
    assert bool(wrong) is (removed != "belief about oneself")


@pytest.mark.proof
@pytest.mark.parametrize(
    "rules", [Rules(tell_count=0), Rules(verify_retries=0)], ids=["rumours", "retries"]
)
def test_rumours_or_retries_alone_do_not_save_it(july, rules):
    """Removing only one of the two still ends in collapse, although that takes longer."""
    assert max(shares(july(rules=rules, settled_s=LONG_S)[1])) < DOWN


@pytest.mark.proof
@pytest.mark.parametrize("removed", REMOVED)
def test_without_any_one_mechanism_nothing_collapses_later(july, removed):
    """The collapse is not merely delayed."""
    assert min(shares(july(rules=REMOVED[removed], settled_s=LONG_S)[1])) >= ALIVE


@pytest.fixture(scope="module")
def storm(tmp_path_factory):
    """What was measured in one July, with the two defences that do not prevent it."""
    with flipped(tmp_path_factory.mktemp("storm"), defences=["value-bounds", "gossip-alarm"]) as (
        one,
        load,
        wrong,
    ):
        cluster = one.run.cluster
        nodes = [
            cluster.control(m.name)
            for m in cluster.topology.members()
            if m.name.startswith("gossip")
        ]
        found = SimpleNamespace(
            shares=shares(load),
            wrong=wrong,
            poisoned=set(map(owner_of, one.flips)),
            first_flip=min(receipt.sent for receipt in cluster.proxy.receipts()),
            alarms=cluster.observers.seen("alarm"),
            spent={
                work: sum(node.metric("straybit_slot_seconds_total", work=work) for node in nodes)
                for work in ("gossip", "tell", "verify", "request")
            },
        )
        with one.run.load(one.request, per_storage=REQUESTS_PER_STORAGE_NODE / 10) as shed:
            one.run.wait_until(lambda: False, 8.0, every_s=1.0)
        found.share_at_a_tenth = shed.best(shed.started_s, shed.settled_s())
    return found


@pytest.mark.slow
def test_the_storm_feeds_on_gossip_and_not_on_load(storm):
    """Messages about failed members occupy the slots nearly all the time,
    even at a tenth of the load.
    """
    assert (
        storm.spent["verify"] + storm.spent["tell"] + storm.spent["gossip"]
        > 3 * storm.spent["request"]
    )
    assert storm.share_at_a_tenth < DOWN


@pytest.mark.slow
def test_bounds_stop_neither_the_flips_nor_the_storm(storm):
    """Every address is possible."""
    assert storm.wrong
    assert max(storm.shares) < DOWN


@pytest.mark.slow
def test_gossip_alarm_fires_in_the_storm_and_names_a_poisoned_server(storm):
    """Nearly all gossip nodes raise the alarm, the first within three seconds,
    and none names a healthy server.
    """
    assert {alarm.fields["culprit"] for alarm in storm.alarms} <= storm.poisoned
    assert len({alarm.source for alarm in storm.alarms if alarm.source.startswith("gossip")}) >= 6
    assert min(alarm.t for alarm in storm.alarms) - storm.first_flip < 3.0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("defence", "alive", "poisoned"),
    [("entry-digest", 1.0, False), ("failed-peer-damping", ALIVE, True)],
)
def test_what_each_defence_prevents(july, defence, alive, poisoned):
    """A digest stops the flips, and damping stops the storm."""
    one, load, wrong = july(defences=[defence])
    assert min(shares(load)) >= alive
    assert bool(wrong) is poisoned
    if defence == "entry-digest":
        assert len(one.run.cluster.observers.seen("refused")) == 6


@pytest.mark.proof
def test_july_is_the_same_story_with_24_storage_nodes(july):
    """Three times the servers: six bits bring both regions down."""
    assert max(shares(july(topology=Topology.sized((8, 2), (16, 4)))[1])) < DOWN


@pytest.mark.slow
def test_defences_are_silent_in_a_clean_run(backend):
    """With every gossip defence on, startup,
    heartbeats and requests cause no alarm and no refusal.
    """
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
    """A repaired flip passes `gossip-crc` and is believed.

    With `entry-digest` it is refused by that name.
    """
    here = cluster(Topology.gossip_only(4), defences=["gossip-crc"], recovered_s=0.5)
    with here.trial(flip) as trial:
        trial.expect_outcome("SPREAD")
    assert trial.record.detected_by == ()
    here.close()
    with cluster(Topology.gossip_only(4), defences=["gossip-crc", "entry-digest"]).trial(
        flip
    ) as trial:
        trial.expect_detected(by="entry-digest", within_s=2)
    trial.expect_contained()


def test_one_that_keeps_its_state_poisons_everyone_again(cluster):
    """If all members but one are stopped and cleared,
    the wrong values of that one spread everywhere again.
    """
    here = cluster(Topology.gossip_only(5))
    with here.trial(
        BitFlip("gossip-1:gossip-2", message="state", field="gossip-1.address", bit=30)
    ) as trial:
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
            with here.trial(
                BitFlip("gossip-1:gossip-2", message="state", field="gossip-1.address", bit=30)
            ) as trial:
                trial.expect_outcome("SPREAD")
    assert {wrong.holder for wrong in here.wrong()} == {control.name for control in members}
