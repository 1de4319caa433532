"""The methods of `cluster` mean the same on the model, on a written target and on a compose file."""

from contextlib import closing
from pathlib import Path

import pytest

from straybit import (
    BitFlip,
    Cluster,
    Compose,
    FaultyBalancer,
    InvalidTrial,
    Isolate,
    Kill,
    Pause,
    Restart,
    SlowDisk,
    Toxic,
    TrialFailed,
)
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import append_histories, read_histories
from straybit.chaos.trial.budgets import BUDGETS
from straybit.chaos.workload.s3_clients import CHECKSUMS, S3
from straybit.target import Answer
from straybit.targets.reference.clusters import Clusters
from straybit_nodes.topology import Topology

from .written import SmallCluster

pytestmark = pytest.mark.timeout(240)

LINK = "gossip-1:gossip-2"
PROBLEMS = []
"""What a test's own probe reports."""


class Customer:
    """A test's own traffic."""

    def step(self):
        return []

    def reread(self):
        return [Answer(request="GET /price", wrong="was 99.99")]


class Contract:
    """A subclass names its target, a flip that a CRC covers, and one that spreads."""

    backend = "process"

    @pytest.fixture(scope="class")
    @classmethod
    def straybit_systems(cls):
        with closing(Clusters()) as systems:
            yield systems

    @pytest.fixture
    def straybit_target(self):
        return self.target

    @pytest.fixture
    def straybit_backend(self):
        return self.backend

    @pytest.fixture
    def straybit_budgets(self):
        return {"detected": 5.0, "recovered": 20.0}

    def test_md5_rejects_a_changed_upload(self, cluster):
        """The rejection of the test's own upload counts, too, and no other algorithm gets credit."""
        assert isinstance(cluster, Cluster)
        with closing(cluster.s3("lb-1", checksum="md5")) as s3:
            assert s3.create_bucket("straybit-contract").ok
            with cluster.trial(FaultyBalancer("lb-1"), checksum="md5") as trial:
                assert s3.put("straybit-contract", "7", b"19.99").code == "BadDigest"
                trial.expect_detected(by="md5")
        trial.expect_outcome("DETECTED")
        trial.expect_detected(by="content-checksum")
        with pytest.raises(TrialFailed, match='pass checksum="crc32c"'):
            trial.expect_detected(by="crc32c")

    def test_an_upload_without_a_checksum_is_stored_wrong(self, cluster):
        """The trial reads its own uploads back."""
        with cluster.trial(FaultyBalancer("lb-1"), checksum=None) as trial:
            trial.expect_outcome("SILENT")
        with pytest.raises(TrialFailed, match="md5 did not notice"):
            trial.expect_detected(by="md5")

    def test_the_crc_rejects_a_flipped_bit(self, cluster):
        """A check is known by its name."""
        with cluster.trial(self.covered) as trial:
            trial.expect_detected(by="gossip-crc")
        trial.expect_contained()

    @pytest.mark.parametrize("side", ["eu", "gossip-3"])
    def test_a_partition_heals(self, cluster, side):
        """A group or a service is cut off in both directions."""
        with cluster.partition(side) as partition, cluster.expect_recovery():
            partition.heal()
        ends = {tuple(link.split(":")) for link in partition.links}
        gossip = {pair for pair in ends if all(end.startswith("gossip") for end in pair)}
        assert gossip == {pair[::-1] for pair in gossip} != set()

    def test_a_partition_is_a_trial(self, cluster, tmp_path):
        """`watch` holds it, and its stored history gives the same record."""
        with cluster.trial(Isolate("gossip-3")) as trial:
            trial.watch(2)
        trial.expect_recovered()
        (period,) = trial.history.faults
        assert period.receipts
        assert period.ended - period.began >= 2
        assert trial.record.host_faults == ("Isolate('gossip-3')",)
        path = tmp_path / "histories.ndjson"
        append_histories(path, [trial.history])
        assert list(map(judge_history, read_histories(path))) == [trial.record]

    def test_a_trial_can_watch_after_its_block(self, cluster):
        """It goes on probing, and a correct cluster keeps its outcome."""
        with cluster.trial(self.covered) as trial:
            trial.expect_detected()
        ended = trial.history.ended
        trial.watch("500ms")
        assert trial.history.probes[-1].results[0].began >= ended + 0.5
        trial.expect_outcome("DETECTED")

    def test_a_toxic_lasts_as_long_as_its_block(self, cluster):
        """It applies to the clients of `cluster.s3`."""
        with closing(cluster.s3("lb-1")) as s3:
            with cluster.toxic("reset_peer", f"{self.client}:lb-1", timeout=0):
                assert not s3.create_bucket("straybit-contract").ok
            assert s3.create_bucket("straybit-contract").ok

    @pytest.mark.parametrize("fault", [Kill, Pause, Restart])
    def test_a_host_fault_is_a_trial(self, cluster, fault):
        """It needs no toxic, and its recovery is measured."""
        with cluster.trial(fault("gossip-2")) as trial:
            pass
        trial.expect_outcome("MASKED")
        trial.expect_recovered()
        assert trial.record.host_faults == (repr(fault("gossip-2")),)
        assert trial.record.phases.recovered_s is not None
        with pytest.raises(ValueError, match="changes none"):
            trial.expect_detected()

    @pytest.mark.parametrize(("fault", "repair"), [("kill", "restart"), ("pause", "unpause")])
    def test_a_recovery_can_miss_its_budget(self, cluster, fault, repair):
        """The failure says how long it took."""
        getattr(cluster, fault)("gossip-2")
        with pytest.raises((TrialFailed, InvalidTrial), match="expected within"):
            with cluster.expect_recovery(within_s=1e-6):
                getattr(cluster, repair)("gossip-2")

    def test_a_recovery_counts_from_the_end_of_a_fault_inside_a_trial(self, cluster):
        """The time that the trial itself lets pass afterwards cannot hide it."""
        with cluster.trial(Toxic("noop", LINK)) as trial, cluster.fault(Pause("gossip-3")):
            pass
        trial.expect_recovered()
        assert trial.record.phases.recovered_s >= 1
        with pytest.raises((TrialFailed, InvalidTrial), match="expected within 0.9 s"):
            trial.expect_recovered(within_s=0.9)

    def test_unknown_names_are_refused(self, cluster):
        """Each error suggests the right name."""
        with pytest.raises(ValueError, match="did you mean 'gossip-2'"):
            cluster.kill("gosip-2")
        with pytest.raises(ValueError, match="did you mean 'gossip-2'"):
            cluster.trial(Pause("gosip-2"))
        with pytest.raises(ValueError, match="did you mean 'eu'"), cluster.partition("eur"):
            pass
        with pytest.raises(ValueError, match="did you mean 'eu'"):
            cluster.trial(Isolate("eur"))
        with pytest.raises(ValueError, match="did you mean 'lb-1'"):
            cluster.trial(FaultyBalancer("lb1"))
        with pytest.raises(ValueError, match="lb-1"):
            cluster.s3("lb1")

    @pytest.mark.parametrize("straybit_steady", [lambda _: list(PROBLEMS)])
    def test_a_test_can_bring_its_own_probe(self, cluster):
        """It decides whether the cluster works."""
        PROBLEMS[:] = ["the shop is closed"]
        with cluster.expect_recovery():
            PROBLEMS.clear()
        with cluster.trial(self.covered) as trial:
            trial.budgets["recovered"] = 0.1
            PROBLEMS.append("the shop is closed")
            trial.expect_outcome("DEGRADED", "INVALID")
        assert trial.record.phases.recovered_s is None

    @pytest.mark.parametrize("straybit_workload", [Customer()])
    def test_a_test_can_bring_its_own_traffic(self, cluster):
        """Its answers count, and `checksum=` cannot apply to it."""
        with pytest.raises(ValueError, match="straybit_workload"):
            cluster.trial(FaultyBalancer("lb-1"), checksum="md5")
        with cluster.trial(Toxic("noop", LINK)) as trial:
            trial.expect_outcome("SILENT")
        assert trial.record.why == "GET /price was 99.99"

    def check_spread(self, cluster, flip):
        with cluster.trial(flip) as trial:
            trial.budgets["recovered"] = 0.5  # it never recovers
            trial.expect_outcome("SPREAD")
        with pytest.raises(TrialFailed, match="spread to .*gossip-3"):
            trial.expect_contained()
        with pytest.raises(TrialFailed, match="gossip-crc did not notice"):
            trial.expect_detected(by="gossip-crc")


class ModelContract(Contract):
    target = Topology.sized(eu=(3, 1), us=(3, 1))
    client = "client"
    covered = BitFlip(LINK, message="state", field="version", bit=62)

    @pytest.mark.parametrize("straybit_defences", ["none"])
    def test_a_wrong_value_in_a_third_node_has_spread(self, cluster):
        """`expect_contained` names that node."""
        self.check_spread(cluster, self.covered)


class OwnContract(Contract):
    covered = BitFlip(LINK, value="4711")

    def test_a_slow_start_counts(self, cluster):
        """`gossip-3` needs 1.5 s, whichever way the test is written."""
        with cluster.trial(Kill("gossip-3")) as trial:
            pass
        with pytest.raises((TrialFailed, InvalidTrial), match="expected within 1.2 s"):
            trial.expect_recovered(within_s=1.2)
        with cluster.fault(Kill("gossip-3")):
            pass
        with pytest.raises((TrialFailed, InvalidTrial), match="expected within|no probe noticed"):
            with cluster.expect_recovery(within_s=1.5):
                pass

    def test_a_service_that_no_probe_misses_has_no_recovery(self, cluster, monkeypatch):
        """That its process runs again says nothing about when it works."""
        monkeypatch.setattr("straybit.chaos.trial.prober.PROBLEM_TIMEOUT_S", 0.1)
        with cluster.trial(Pause("bystander")) as trial:
            trial.budgets["recovered"] = 1.0
        with pytest.raises(InvalidTrial, match="no probe noticed the outage of bystander"):
            trial.expect_recovered(within_s=60)
        with cluster.fault(Pause("bystander")), pytest.raises(InvalidTrial, match="must notice"):
            with cluster.expect_recovery(within_s=0.1):
                pass

    def test_a_partition_that_lasts_is_no_recovery(self, cluster, monkeypatch):
        """That holds even if every probe passes without the service."""
        monkeypatch.setitem(BUDGETS, "recovered", 2.0)
        with pytest.raises((TrialFailed, InvalidTrial), match="did not recover"):
            with (
                cluster.partition("bystander:storage-1"),
                cluster.partition("lb-1") as partition,
                cluster.expect_recovery(within_s=2),
            ):
                partition.heal()

    def test_what_only_the_model_can_do_is_refused(self, cluster):
        """Each refusal is a sentence."""
        for call in (cluster.restore, lambda: cluster.take_out("lb-1")):
            with pytest.raises(ValueError, match="only the model of S3"):
                call()
        with pytest.raises(ValueError, match="cannot reach the disk"):
            cluster.trial(SlowDisk("storage-1", 1))
        with cluster.trial(self.covered) as trial:
            with pytest.raises(ValueError, match="only the model of S3"):
                trial.expect_alarm()

    def test_an_upload_that_nobody_judged_is_not_detected(self, cluster):
        """Another client's upload counts only if the server is known not to have stored it."""

        def upload_with(checksum):
            with closing(S3(cluster.endpoint("lb-1"), CHECKSUMS[checksum], deadline_s=10)) as s3:
                assert s3.create_bucket("straybit-contract").ok
                with cluster.trial(FaultyBalancer("lb-1"), checksum="md5") as trial:
                    s3.put("straybit-contract", f"with-{checksum}", b"19.99")
            return trial

        upload_with("md5").expect_outcome("DETECTED")
        with pytest.raises(InvalidTrial, match="upload of /straybit-contract/with-none was stored"):
            upload_with("none")


class TestSimulator(ModelContract):
    backend = "sim"


@pytest.mark.slow
class TestProcesses(ModelContract):
    pass


@pytest.mark.slow
class TestWrittenTarget(OwnContract):
    target = SmallCluster()
    client = "client"

    def test_a_wrong_value_in_a_third_node_has_spread(self, cluster):
        """`expect_contained` names that node."""
        self.check_spread(cluster, BitFlip(LINK, value="1234"))


@pytest.mark.docker
@pytest.mark.usefixtures("docker_engine")
class TestComposeFile(OwnContract):
    target = Compose(Path(__file__).with_name("compose.yaml"))
    client = "test"

    def test_a_partition_that_drops_nothing_proves_nothing(self, cluster):
        """The count of dropped packets is its receipt."""
        with pytest.raises(InvalidTrial, match="dropped no packet"):
            with cluster.partition("bystander:gossip-1"):
                pass
        with closing(cluster.s3("lb-1")) as s3, cluster.partition("lb-1:storage-1") as partition:
            assert s3.create_bucket("straybit-contract").status == 502
        assert partition.dropped > 0

    def test_one_rejection_does_not_count_for_two_flips(self, cluster):
        """The second flip lowers a version, which no check covers."""
        uncovered = BitFlip("gossip-3:gossip-2", value="1234", bit=9)
        with cluster.trial(uncovered, self.covered) as trial:
            trial.budgets["detected"] = 0.5
        with pytest.raises((TrialFailed, InvalidTrial), match="missed 1 of 2"):
            trial.expect_detected(by="gossip-crc")

    def test_a_wrong_value_in_a_third_node_has_spread(self, cluster):
        """`expect_contained` names that node. This test is last, since nothing repairs its damage."""
        self.check_spread(cluster, BitFlip(LINK, value="1234"))
