"""What a reference cluster tells a trial, by its control ports and logs."""

import math
from types import SimpleNamespace

import pytest

from straybit import BitFlip
from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.history.operations import Origin, TrialStage, digest_of
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.recorder import OperationLog, Recorder
from straybit.chaos.workload.s3_clients import Reply
from straybit.target import Notice
from straybit.targets.reference.object_rot import RottenCopy
from straybit.targets.reference.system import ClusterSystem
from straybit_nodes.topology import Topology

from ..conftest import CRC, receipt_of

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
LINK = str(FLIP.link)


@pytest.fixture
def system(cluster):
    """The system of that cluster, ready for a trial."""
    found = ClusterSystem(cluster)
    assert [*found.prepare([FLIP])] == []
    return found


def test_the_traffic_of_a_test_may_have_checks_of_its_own(cluster):
    """A system with custom traffic lists no checks, so no check is refused as unknown."""
    assert "client:checksum" in ClusterSystem(cluster).checks
    assert ClusterSystem(cluster, traffic=SimpleNamespace()).checks == ()


def test_only_what_is_wrong_is_state(cluster, system):
    """The state holds only wrong values, and is unknown for a service that does not answer."""
    assert system.state() == system.golden() == {"gossip-1": {}, "gossip-2": {}, "gossip-3": {}}
    cluster.believe("gossip-2")
    cluster.dead = {"gossip-3"}
    wrong = {"gossip-3.address": "0.0.0.99, which gossip-3 never announced"}
    assert system.state() == {"gossip-1": {}, "gossip-2": wrong, "gossip-3": None}


def test_a_notice_is_reported_once(cluster, system):
    """Each refusal is returned once, and other log lines are ignored."""
    cluster.log("started")
    cluster.log("refused", defence="value-bounds", crc=7)
    cluster.log("parse-error", crc=8)
    told = [*system.notices()]
    assert [(n.by, n.service, n.about, n.is_damage) for n in told] == [
        ("value-bounds", "gossip-2", "crc 00000007", False),
        ("parse", "gossip-2", "crc 00000008", True),
    ]
    assert isinstance(told[0], Notice)
    assert [*system.notices()] == []
    cluster.log("refused", defence="gossip-crc", crc=9)
    assert [notice.by for notice in system.notices()] == [
        "gossip-crc"
    ]  # a line that was just written counts


def test_notices_of_an_earlier_trial_are_not_repeated(cluster, system):
    """Each trial has its own copy of the system,
    which only reads log lines written after it began.
    """
    for crc in (7, 8):
        trial = system.apart()
        trial.prepare([FLIP])
        cluster.log("refused", defence="gossip-crc", crc=crc)
        assert [notice.about for notice in trial.notices()] == [f"crc {crc:08x}"]


@pytest.mark.parametrize(("direction", "receiver"), [("up", "gossip-2"), ("down", "gossip-1")])
def test_a_member_shows_which_frames_it_read(cluster, system, direction, receiver):
    """A member shows when it read a frame.

    One that has not read it or does not answer shows nothing.
    """
    receipt = receipt_of(proxy=LINK, crc=f"{CRC:08x}", direction=direction)
    assert system.felt(receipt) == math.inf
    cluster.proxy.book.append(receipt)
    assert system.felt(receipt) == pytest.approx(12.001)
    cluster.dead = {receiver}
    assert system.felt(receipt) == math.inf


def test_a_request_is_read_when_a_log_says_so(cluster):
    """A request counts as read once it is logged, since storage nodes list no frames."""
    cluster.topology = Topology()
    system = ClusterSystem(cluster)
    receipt = receipt_of(proxy="lb-1:gossip-2", identity="PUT /b/k")
    system._wires = {"lb-1:gossip-2": "http1"}
    assert system.felt(receipt) is None
    cluster.log("refused", defence="content-checksum", method="PUT", target="/b/k")
    assert system.felt(receipt) == cluster.lines[0].t


def test_what_came_instead_is_counted(cluster, system):
    """Frames that the receiver read from the other end of the link since the trial was prepared."""
    assert system.came(LINK) == ""
    cluster.proxy.book += [receipt_of(), receipt_of(1)]
    assert system.came(LINK) == "2 state"
    assert system.came("gossip-3:gossip-2") == ""
    assert system.came("gossip-1:gossip-3") == ""


def test_lines_that_were_lost_before_are_no_gap(cluster):
    """Only log lines that were lost after the trial was prepared count as a gap."""
    cluster.unwritten = 3
    system = ClusterSystem(cluster)
    system.prepare([FLIP])
    assert [*system.lost()] == []
    cluster.unwritten = 5
    assert next(iter(system.lost())) == "gossip-1: 2 log lines are missing"
    cluster.unwritten = 1  # a restarted node counts from 0
    assert next(iter(system.lost())) == "gossip-1: 1 log lines are missing"


def test_lines_of_a_node_that_did_not_answer_before_are_a_gap(cluster):
    """Lost log lines are a gap if the node did not answer before the trial,
    since their time is unknown.
    """
    system, cluster.dead = ClusterSystem(cluster), {"gossip-1"}
    system.prepare([FLIP])
    cluster.dead, cluster.unwritten = set(), 1
    assert next(iter(system.lost())) == "gossip-1: 1 log lines are missing"


def test_the_aftershock_restarts_everybody(cluster, system):
    """The aftershock restarts all nodes one at a time, with a look after each."""
    restarted = []
    cluster.restart = restarted.append
    assert [(step, len(restarted)) for step in system.aftershock()] == [
        (None, 1),
        (None, 2),
        (None, 3),
    ]
    assert restarted == ["gossip-1", "gossip-2", "gossip-3"]


def test_a_trial_with_traffic_of_its_own_cannot_be_replayed(cluster, system):
    """A trial with custom traffic or a custom probe has no replay command,
    and other trials have one.
    """
    cluster.backend = "sim"
    cluster.spec = SimpleNamespace(
        defences=frozenset({"gossip-crc"}), seed=4, topology=cluster.topology
    )
    line = f"straybit replay {FLIP} --defences gossip-crc --backend sim --seed 4"
    assert (
        system.replay_command([FLIP], {"recovered": 1.5})
        == f"{line} --budget recovered=1.5s --gossip-only 3"
    )
    for own in ({"traffic": SimpleNamespace()}, {"steady": lambda _: ()}):
        assert ClusterSystem(cluster, **own).replay_command([FLIP], {}) == ""


def test_trials_on_one_cluster_may_overlap(system):
    """A second trial can begin and end while the first one runs."""
    other = BitFlip("gossip-1:gossip-3", message="state", field="version", bit=62)
    system.backend.spec = SimpleNamespace(
        defences=frozenset(), seed=0, topology=system.backend.topology
    )
    system.backend.backend = "sim"
    with system.trial(FLIP) as first, system.trial(other) as second:
        pass
    assert (first.record.outcome, second.record.outcome) == ("MASKED", "MASKED")


def test_a_probe_of_the_test_decides_whether_a_trial_can_begin(cluster):
    """A custom probe replaces the cluster's doubts, but a wrong value still prevents a trial."""
    cluster.doubt = ("gossip-1 has marked gossip-3 as failed",)
    assert ClusterSystem(cluster).prepare([FLIP]) == cluster.doubt
    system = ClusterSystem(cluster, steady=lambda _: ["the till is closed"])
    assert [*system.prepare([FLIP])] == ["the till is closed"]
    cluster.believe("gossip-2")
    assert "which gossip-3 never announced" in system.prepare([FLIP])[1]


def test_a_service_that_a_test_stopped_does_not_prevent_recovery(cluster, system):
    """The cluster is steady if nothing is wrong with the services that still run."""
    cluster.disagreements = lambda _, *, tolerate_away: (
        () if tolerate_away else ("gossip-3 is not in service",)
    )
    assert [*system.steady()] == []


class FakeS3:
    """A client of one store; `objects` has the bodies by bucket and key."""

    def __init__(self, objects):
        self.objects = objects

    def create_bucket(self, bucket):
        self.objects.setdefault(bucket, {})
        return Reply(ok=True)

    def put(self, bucket, key, body):
        if bucket not in self.objects:
            return Reply(ok=False, status=404, code="NoSuchBucket")
        self.objects[bucket][key] = body
        return Reply(ok=True)

    def get(self, bucket, key):
        return Reply(ok=True, body=self.objects[bucket][key])


@pytest.fixture
def objects(cluster):
    """The objects of a cluster with two balancers, by bucket and key."""
    stored = {}
    cluster.topology, cluster.spec = Topology.sized(eu=(3, 2)), SimpleNamespace(seed=0)
    cluster.harness_client = lambda *_: FakeS3(stored)
    cluster.keep = lambda _, make: make()
    cluster.endpoints = lambda: dict.fromkeys(("lb-1", "lb-2"))
    cluster.views = dict
    return stored


def prepared(cluster, **options):
    """Return the system of a trial on a link between storage nodes, after its first requests."""
    system = ClusterSystem(cluster, **options)
    system.prepare([BitFlip("storage-1:storage-2", message="request", field="body", bit=0)])
    list(system.drive("storage-1:storage-2"))
    return system


def answers_in(log, **facts):
    history = TrialHistory(budgets={}, log=log.operations(), **facts)
    return [judged.answer for judged in all_answers(history)]


def test_each_trial_writes_keys_of_its_own(cluster, objects):
    """Keys have a new prefix in each trial, unless the caller names one."""
    for keys in ("", "", "mine"):
        answers = answers_in(prepared(cluster, keys=keys).uploads.log)
        results = [(answer.wrong, answer.noticed_by, answer.lost) for answer in answers]
        assert results == [("", "", False)] * 2
    assert [*objects["straybit-trial"]] == ["t00000/0", "t00001/0", "mine/0"]


def test_what_a_trial_wrote_is_read_again_through_every_balancer(cluster, objects):
    """An object that changed after its first read is found."""
    uploads = prepared(cluster, keys="mine").uploads
    objects["straybit-trial"]["mine/0"] = b"other"
    uploads.read_back(TrialStage.RECOVERY)
    _put, _get, *reads = answers_in(uploads.log)
    assert [(answer.link, answer.request, answer.wrong) for answer in reads] == [
        (
            f"client:{balancer}",
            "GET /straybit-trial/mine/0",
            "was answered with other bytes than were written",
        )
        for balancer in ("lb-1", "lb-2")
    ]


@pytest.mark.parametrize(
    ("reply", "wrong", "noticed_by"),
    [
        (Reply(ok=True, body=b"1;.99"), "returned a byte that was corrupted on disk", ""),
        (Reply(ok=True, body=b"19.99"), "", ""),
        (Reply(ok=False, body=b"1;.99", noticed_by="client:checksum"), "", "client:checksum"),
    ],
)
@pytest.mark.usefixtures("objects")
def test_an_object_is_rotten_only_if_a_client_accepts_the_rotten_byte(
    cluster, reply, wrong, noticed_by
):
    """Each balancer is asked for the object. Rot from before the trial is ignored."""
    cluster.harness_client = lambda _: SimpleNamespace(
        get=lambda bucket, key: {("box", "price"): reply}[bucket, key]
    )
    system = ClusterSystem(cluster)
    cluster.disks.rotten_copies.append(RottenCopy("box", "older", ""))
    system.prepare([FLIP])
    cluster.disks.rotten_copies.append(RottenCopy("box", "price", digest_of(b"1;.99")))
    recorder = Recorder(OperationLog(), cluster.clock.now, Origin.TRAFFIC)
    digests = tuple(system.read_rotten_objects(recorder))
    answers = answers_in(recorder.log, rotten_digests=digests)
    assert [(one.link, one.request, one.wrong, one.noticed_by) for one in answers] == [
        (f"client:{balancer}", "GET /box/price", wrong, noticed_by) for balancer in ("lb-1", "lb-2")
    ]
