"""Control trials change no bit,
so nothing may be detected, whatever happens to other nodes meanwhile.

The test suite runs a few; `make controls` runs 10,000 simulated ones and 500 on processes.
"""

import itertools
import os
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from straybit import BitFlip, Outcome
from straybit.chaos.trial.trial import Trial
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import CLIENT, Topology

TRIALS = int(os.environ.get("STRAYBIT_TRIALS", "50"))
SIMULATED = int(os.environ.get("STRAYBIT_SIMULATED_TRIALS", "50"))
ATTEMPTS = 3
CLUSTERS = 2
"""So many play at once where other nodes are struck: most of such a trial is waiting."""

GOSSIP = [
    ("state", "version", 64),
    ("state", "address", 32),
    ("state", "generation", 64),
    ("digest", "length", 32),
]
LATER_S = 2.5
"""In so many seconds after the flip was armed another node is struck:
through all phases of a trial.
"""


def control(link, rng):
    """Return a control flip in a message that is sent on that link."""
    message, field, bits = rng.choice(GOSSIP)
    return BitFlip(
        link, message=message, field=field, bit=rng.randrange(min(bits, 32)), control=True
    )


def controls(topology, seed):
    """Control flips, spread evenly over all links: gossip between members, and client writes."""
    rng = random.Random(seed)
    links = [
        s.name
        for s in topology.links()
        if s.wire == "gossip" and not s.caller.startswith("storage-")
    ]
    rng.shuffle(links)
    yield from (control(link, rng) for link in itertools.islice(itertools.cycle(links), TRIALS - 3))
    for link in [s.name for s in topology.links() if s.caller == CLIENT]:
        yield BitFlip(link, message="request", field="body", bit=rng.randrange(512), control=True)


def played(system, flip, name):
    """Return a trial's record.

    If the machine was too busy to prove anything, play it again, at most twice.
    """
    for attempt in range(ATTEMPTS):
        with Trial(system, flip, id=f"{name}-{attempt}", raises=False) as trial:
            pass
        if not trial.record.host:
            break
    return trial.record


@pytest.mark.alone
@pytest.mark.proof
def test_controls_raise_nothing(backend):
    """With every defence on, each control is delivered, and ends MASKED:
    nothing noticed, nothing different.
    """
    with backend.start(Topology(), defences=parse_defences("all")) as cluster:
        flips = controls(cluster.topology, 1)
        records = [
            played(cluster.system, flip, f"control{number}") for number, flip in enumerate(flips)
        ]
        assert len(records) == TRIALS
        assert [(r.id, r.why) for r in records if r.outcome is not Outcome.MASKED] == []
        assert {(r.detected_by, r.kind) for r in records} == {((), "control")}
        assert all(r.receipts[0].before == r.receipts[0].after for r in records)
        assert cluster.observers.seen("alarm") == []
        assert cluster.observers.seen("refused") == []


def strike(cluster, rng, others):
    """Kill, pause or restart another node, or none, at a random moment,
    and bring it back at a later one.
    """
    name, what = rng.choice(others), rng.choice(["nothing", "kill", "pause", "restart"])
    cluster.clock.pause(rng.random() * LATER_S)
    if what != "nothing":
        getattr(cluster, what)(name)
    cluster.clock.pause(rng.random() * LATER_S)
    if what == "kill":
        cluster.restart(name)
    if what == "pause":
        cluster.unpause(name)
    return f"{what} {name}"


def beside_faults(cluster, rng):
    """Play one control while another node fails. Return what was done, and the trial's record."""
    names = [member.name for member in cluster.topology.members()]
    caller, callee, *others = rng.sample(names, len(names))
    trial = Trial(cluster.system, control(f"{caller}:{callee}", rng))
    trial.begin()

    def play():
        trial.settle()
        trial.revert()
        trial.recover()
        return trial.finish()

    done, record = cluster.clock.together([lambda: strike(cluster, rng, others), play])
    assert cluster.clock.wait_until(cluster.prove_clean, 20), (*cluster.doubts(), *cluster.traces())
    return done, record


def raised(cluster, trials, seed=1):
    """Return the controls that did not end MASKED, each with the fault that accompanied it."""
    rng = random.Random(seed)
    found = (beside_faults(cluster, rng) for _ in range(trials))
    return [
        (done, record.outcome, record.why)
        for done, record in found
        if record.outcome is not Outcome.MASKED
    ]


@pytest.mark.slow
def test_simulated_controls_raise_nothing_beside_faults():
    """A flip that changes nothing is not blamed for nodes that die, freeze or return meanwhile."""
    with (
        SimBackend() as backend,
        backend.start(Topology.gossip_only(4), defences=parse_defences("all")) as cluster,
    ):
        assert raised(cluster, SIMULATED) == []


@pytest.mark.alone
@pytest.mark.proof
def test_controls_raise_nothing_beside_faults(backend):
    """The same on real services."""

    def play(seed):
        with backend.start(Topology.gossip_only(4), defences=parse_defences("all")) as cluster:
            return raised(cluster, TRIALS // CLUSTERS, seed)

    with ThreadPoolExecutor(CLUSTERS) as pool:
        assert [found for lane in pool.map(play, range(CLUSTERS)) for found in lane] == []
