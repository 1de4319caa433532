"""The manual's test of bit rot passes on a correct store, and on none with a planted defect."""

import pytest

from straybit import BitRot, InvalidTrial, TrialFailed
from straybit.chaos.cluster import release_disks
from straybit.chaos.workload.values import MARKER
from straybit.targets.compose.disks.agent import VolumeRefusedError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

RECORD = BitRot("a", path="*.record")


@pytest.fixture
def behaviour():
    return "repairs"


@pytest.fixture(autouse=True)
def _behave(cluster, behaviour):
    cluster.backend.services.shell("a", f"ask behave {behaviour}")


def play_manual(trial):
    with trial:
        trial.expect_detected(by="record-crc")
        trial.expect_repaired(within_s=6)
    trial.expect_contained()


def play_unjudged(cluster, rot):
    """Play a trial that must raise. The plugin would report it as a test without a verdict."""
    try:
        cluster.trial(rot).play()
    finally:
        cluster.trials.made = ()


def test_a_repair_passes(cluster):
    """The receipt names the change. Even so, the next test needs a new copy."""
    trial = cluster.trial(RECORD)
    play_manual(trial)
    (receipt,) = trial.rot_receipts
    assert receipt.path.startswith("/data/sbdata")
    assert [(one.offset, one.before, one.after) for one in receipt.changes] == [(22, "30", "31")]
    release_disks(cluster)
    assert cluster._site.disks.system.is_spent


@pytest.mark.parametrize(
    ("behaviour", "outcome", "cause"),
    [
        ("no-check", "SILENT", "a read through a returned wrong data"),
        ("only-logs", "NOTICED", "was not repaired"),
        ("repairs-from-damage", "SPREAD", "was not repaired"),
        ("repairs-too-late", "NOTICED", "reached a client"),
        ("never-repairs", "DETECTED", "was not repaired"),
        ("repairs-silently", "DETECTED", "record-crc did not detect .* repair did"),
        ("exits", "DETECTED", "a refuses to start"),
        ("crashes", "CRASH", "exited"),
    ],
)
def test_a_defect_fails(cluster, outcome, cause):
    """Each failure names its cause, and the trial has the right outcome."""
    trial = cluster.trial(RECORD)
    with pytest.raises(TrialFailed, match=cause):
        play_manual(trial)
    trial.expect_outcome(outcome)


@pytest.mark.parametrize("behaviour", ["exits-at-writes"])
@pytest.mark.parametrize("straybit_budgets", [{"detected": 1.0, "recovered": 30.0}])
def test_a_crash_loop_ends_the_wait(cluster):
    """The node names the damage, and is healthy between its exits, as MySQL is."""
    with cluster.trial(RECORD) as trial:
        pass
    assert "a refuses to start" in trial.record.why
    assert trial.history.ended - trial.history.reverted < 20
    assert trial.record.longest_outage_s is None


def test_a_file_that_is_only_written_gives_no_verdict(cluster):
    """An append loads the damaged page, which must not count as a read."""
    with pytest.raises(InvalidTrial, match=r"nothing shows .*/data/journal.* path='/data/sbdata"):
        cluster.trial(BitRot("a", path="journal")).play(watch_s=1)


@pytest.mark.parametrize("behaviour", ["no-check"])
@pytest.mark.parametrize(
    ("rot", "outcome"),
    [
        (BitRot("a", path="*.record", control=True), "MASKED"),
        (BitRot("a", path="price.record", offset=0), "MASKED"),  # in the unused CRC
        (BitRot("a", value="19.99", restart=False), "SILENT"),
        (BitRot("a", path="*.record", zero=4096), "SILENT"),
        (BitRot("a", path="*.record", truncate=True), "SILENT"),
        (BitRot("a", value="a-private-note"), "INVALID"),  # it is read, but never compared
    ],
    ids=str,
)
def test_each_kind_of_damage(cluster, rot, outcome):
    """On a node without a check, only damage that changes no value is harmless."""
    with cluster.trial(rot) as trial:
        trial.expect_outcome(outcome)


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("/etc/passwd", "the container's own layer"),
        ("/peer/price.record", "a read-only mount"),
        ("/data/../etc/passwd", "may lead out of the volume"),
        ("/data/outside/passwd", "/data/outside is a symbolic link"),
    ],
)
def test_a_path_outside_the_volume_is_refused(cluster, path, reason):
    """No file changes, in the volumes or outside."""
    digest = f"tar --create --sort=name /data /peer | sha256sum; cat {path}"
    before = cluster.exec("a", digest)
    with pytest.raises(VolumeRefusedError, match=reason):
        play_unjudged(cluster, BitRot("a", path=path, offset=0))
    assert cluster.exec("a", digest) == before


def test_the_files_with_the_workloads_data_are_listed(cluster):
    """That leaves out read-only mounts."""
    paths = [file.path for file in cluster.disks.files_with(MARKER.encode())["a"]]
    assert paths[0] == "/data/journal"
    assert all(path.startswith("/data/sbdata") for path in paths[1:])
