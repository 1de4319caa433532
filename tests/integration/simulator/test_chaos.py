"""What a chaos suite asks of the cluster:
checksums by name, a faulty balancer, alarms and measured recovery.
"""

import pytest

from straybit import BitFlip, FaultyBalancer, InvalidTrial, Kill, Toxic, TrialFailed
from straybit.chaos.errors import UnknownCheckError
from straybit.journal.result import fold
from straybit.targets.reference.alarms import _subtract
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.flip import FlipIdError
from straybit_nodes.defences import parse_defences
from straybit_nodes.gossip.failures import WINDOW
from straybit_nodes.topology import Topology

ALL = parse_defences("all")
TWO_BALANCERS = Topology.sized(eu=(3, 1), us=(3, 2))
UPLOAD = BitFlip("lb-1:storage-1", message="request", field="body", bit=3)
VERSION = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)


@pytest.mark.parametrize(
    ("checksum", "algorithm"), [("MD5", "md5"), ("crc32c", "crc32c"), ("sha-256", "sha256")]
)
def test_a_detection_names_the_checksum_that_the_client_sent(cluster, checksum, algorithm):
    """The algorithm and the defence both count as having noticed,
    and the replay command sends the same checksum.
    """
    with cluster(defences=ALL).trial(UPLOAD, checksum=checksum) as trial:
        trial.expect_detected(by=algorithm)
        trial.expect_detected(by="content-checksum")
    assert {detection.algorithm for detection in trial.record.detections} == {algorithm}
    assert f"--checksum {algorithm}" in trial.record.replay


def test_md5_did_not_notice_what_a_crc_noticed(cluster):
    """The failure names the algorithm that did notice, and says how to send an MD5."""
    with pytest.raises(
        TrialFailed, match=r'(?s)content-checksum \(crc32\) did.*pass checksum="md5"'
    ):
        with cluster(defences=ALL).trial(UPLOAD) as trial:
            trial.expect_detected(by="md5", within_s=0.2)


def test_a_faulty_balancer_changes_uploads_to_every_storage_node(cluster):
    """Clients get BadDigest from it, and other balancers are not affected."""
    running = cluster(TWO_BALANCERS, defences=ALL)
    faulty, healthy = (running.s3(name, checksum="md5") for name in ("lb-2", "lb-3"))
    assert healthy.create_bucket("photos").ok
    with running.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        assert faulty.put("photos", "cat", b"meow").code == "BadDigest"
        assert healthy.get("photos", "cat").status == 404
        assert healthy.put("photos", "cat", b"meow").ok
    assert {receipt.link for receipt in trial.record.receipts} == {
        f"lb-2:storage-{number}" for number in (4, 5, 6)
    }


def test_an_alarm_is_about_its_own_trial(cluster):
    """Rejections in an earlier trial raise no alarm in a later one."""
    running = cluster(TWO_BALANCERS, defences=ALL)
    with running.trial(FaultyBalancer("lb-1"), checksum="md5") as trial:
        assert trial.expect_alarm().culprit == "lb-1"
    with pytest.raises(TrialFailed, match="no alarm"):
        with running.trial(UPLOAD) as trial:
            trial.expect_alarm(within_s=0.3)


def test_there_is_no_recovery_without_damage(cluster):
    """A budget cannot be met by a cluster that never stopped working."""
    with pytest.raises(InvalidTrial, match="no recovery to measure"):
        with cluster(Topology.gossip_only(2)).expect_recovery():
            pass


@pytest.mark.parametrize("limit", [{"within_s": 0.01}, {"within_s": "10ms"}, {"budget": "10ms"}])
def test_a_recovery_is_measured_beyond_its_budget(cluster, limit):
    """The failure has the measured time and the budget."""
    running = cluster(defences=ALL)
    with pytest.raises(TrialFailed) as failure:
        with running.partition("eu") as partition, running.expect_recovery(**limit):
            partition.heal()
    (recovery,) = running.system.trials.recoveries
    assert recovery.took_s > recovery.budget_s == 0.01
    assert "as failed" in recovery.problem
    headline = str(failure.value).splitlines()[0]
    assert headline == f"recovered after {recovery.took_s:.2f} s, expected within 0.01 s"


@pytest.mark.parametrize(
    ("limit", "error"),
    [
        ({"within_s": "soon"}, ValueError),
        ({"budget": "soon"}, UnknownCheckError),
        ({"budget": 0.01}, UnknownCheckError),
    ],
)
def test_an_invalid_time_limit_is_refused_at_once(cluster, limit, error):
    """The error comes before the block is entered, and shows a valid limit."""
    with pytest.raises(error, match=r"within_s=0\.01"):
        cluster(Topology.gossip_only(2)).expect_recovery(**limit)


@pytest.mark.parametrize(
    ("method", "arguments"),
    [
        ("expect_recovery", ()),
        ("partition", ("gossip-1:gossip-2",)),
        ("toxic", ("latency", "gossip-1:gossip-2")),
        ("fault", (Kill("gossip-2"),)),
    ],
)
def test_a_call_without_with_is_noticed(cluster, method, arguments):
    """Only a context manager that was never entered is reported."""
    running = cluster(Topology.gossip_only(2))
    with running.partition("gossip-2:gossip-1"):
        pass
    assert running.system.trials.with_blocks.explain_unentered() == ""
    getattr(running, method)(*arguments)
    assert f"`with cluster.{method}(...):`" in running.system.trials.with_blocks.explain_unentered()


def test_only_the_restore_repairs_a_poisoned_cluster(cluster):
    """A block that repairs nothing fails, and says what is still wrong."""
    running = cluster(Topology.gossip_only(3), recovered_s=0.2)
    with running.trial(VERSION) as trial:
        trial.expect_outcome("SPREAD")
    with pytest.raises(
        TrialFailed, match=r"did not recover \(.*version.*within 0\.2 s; straybit waited 10(\.1)? s"
    ):
        with running.expect_recovery():
            pass
    with running.expect_recovery(budget="staged"):
        running.restore()
    assert running.wrong() == ()


def test_a_balancer_that_was_taken_out_is_a_trace(cluster):
    """The next test gets another cluster, and a region keeps its last balancer."""
    running = cluster(TWO_BALANCERS)
    running.take_out("lb-2")
    assert [*running.endpoints()] == ["lb-1", "lb-3"]
    assert [*running.traces()] == ["lb-2 was taken out"]
    with pytest.raises(ValueError, match="last load balancer of the region us"):
        running.take_out("lb-3")


def test_a_trial_waits_until_an_earlier_fault_no_longer_diverts_requests(cluster):
    """Otherwise, the first message on the link could be a GET, which has no body to flip."""
    running = cluster(defences=ALL)
    with running.trial(Toxic("timeout", "lb-1:storage-1", timeout=0)):
        pass
    assert running.control("lb-1").view().suspected == ("storage-1",)
    with running.trial(UPLOAD) as trial:
        assert running.control("lb-1").view().suspected == ()
        trial.expect_detected(by="content-checksum")


@pytest.mark.parametrize(
    ("fault", "options", "error", "message"),
    [
        (Kill("gossip-9"), {}, FlipIdError, "there is no service 'gossip-9'"),
        ("lb-1", {}, FlipIdError, "such as BitFlip"),
        (FaultyBalancer("lb-9"), {}, FlipIdError, "no load balancer 'lb-9'"),
        (UPLOAD, {"checksum": "md4"}, ValueError, "choose from md5, crc32"),
    ],
)
def test_a_natural_mistake_gets_one_sentence(cluster, fault, options, error, message):
    """The message says what to write instead."""
    with pytest.raises(error, match=message):
        cluster().trial(fault, **options)


@pytest.mark.parametrize(
    ("defences", "by", "reason"),
    [
        ("gossip-crc", "md5", "The defence content-checksum is off, so"),
        ("gossip-crc", "content-checksum", "The defence content-checksum is off."),
        ("all", "scrub", None),
        ("all", "sha256", None),
    ],
)
def test_a_failure_says_why_a_check_could_not_notice(cluster, defences, by, reason):
    """There is no such line if the check was on and the clients sent its checksum."""
    running = cluster(defences=parse_defences(defences))
    with pytest.raises(TrialFailed, match=f"{by} did not notice") as failure:
        with running.trial(UPLOAD) as trial:
            trial.expect_detected(by=by, within_s=0.1)
    next_line = str(failure.value).partition(f"{by} did not notice")[2].splitlines()[1]
    assert next_line.startswith(reason or "flip: ")


def test_a_balancer_that_was_taken_out_gets_no_more_uploads(cluster):
    """The cluster recovers while the balancer is still faulty."""
    running = cluster(TWO_BALANCERS, defences=ALL)
    with running.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        with running.expect_recovery():
            alarm = trial.expect_alarm()
            running.take_out(alarm.culprit)
        damaged = len(running.proxy.receipts())
        trial.watch(0.1)
    assert (alarm.name, alarm.culprit) == ("bad-digest-alarm", "lb-2")
    assert 0 < alarm.at_s < 5
    assert len(trial.record.receipts) == damaged


def test_a_trial_sees_the_alarms_of_gossip_nodes(cluster):
    """Exchanges that keep failing make their sender name the peer, but only in their own trial."""
    running = cluster(Topology.gossip_only(3), defences=ALL)
    assert running.control("gossip-1").exchange("gossip-2").ok  # it ignores peers never reached
    with running.trial(Toxic("reset_peer", "gossip-1:gossip-2", timeout=0)) as trial:
        alarm = trial.expect_alarm()
    assert (alarm.name, alarm.culprit) == ("gossip-alarm", "gossip-2")
    with pytest.raises(TrialFailed, match="no alarm"), running.trial(VERSION) as later:
        later.expect_alarm(within_s=0.1)


def test_a_gossip_alarm_is_no_alarm_about_a_balancer(cluster):
    """Gossip that fails for another reason does not satisfy a trial on HTTP links."""
    running = cluster(TWO_BALANCERS, defences=ALL)
    assert running.control("gossip-1").exchange("gossip-2").ok
    with running.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        with running.toxic("reset_peer", "gossip-1:gossip-2", timeout=0):
            for _ in range(WINDOW):
                running.control("gossip-1").exchange("gossip-2")
        assert running.observers.seen("alarm")
        trial.expect_alarm()
    assert [(alarm.name, alarm.culprit) for alarm in trial.alarms] == [("bad-digest-alarm", "lb-2")]


def test_an_alarm_proves_nothing_without_its_fault(cluster):
    """If no message matched, the trial is an error, not a failure."""
    never = BitFlip("gossip-1:gossip-2", value="no message has this text")
    with pytest.raises(InvalidTrial), cluster(Topology.gossip_only(2)).trial(never) as trial:
        trial.expect_alarm()


@pytest.mark.parametrize(
    ("now", "since"), [((30, 5), (10, 0)), ((30, 15), (10, 10)), ((3, 1), (3, 1))]
)
def test_an_alarm_counts_from_the_start_of_its_trial(now, since):
    """A balancer whose counts went down was restarted, so all of them are new."""
    assert _subtract(now, (20, 5)) == since


@pytest.mark.parametrize(
    ("faulty", "used"), [("lb-2", {"lb-2", "lb-3"}), ("lb-1", {"lb-1", "lb-2", "lb-3"})]
)
def test_a_faulty_balancer_is_compared_with_those_of_its_region(cluster, faulty, used):
    """If it is alone there, the trial uses all balancers."""
    running = cluster(TWO_BALANCERS, defences=ALL)
    with running.trial(FaultyBalancer(faulty)):
        pass
    requests = running.observers.seen("request")
    assert {line.source for line in requests if "-trial/" in line.fields["target"]} == used


def test_a_recovery_is_measured_by_the_tests_own_probe(cluster):
    """With `straybit_steady`, only that function decides whether the cluster works."""
    running = cluster(Topology.gossip_only(2))
    problems = ["the shop is closed"]
    running.system = ClusterSystem(running, steady=lambda _: problems)
    with running.expect_recovery():
        problems.clear()
    (recovery,) = running.system.trials.recoveries
    assert recovery.problem == "the shop is closed"
    assert fold([recovery]).recoveries == (recovery,)
