"""The manual's test of bit rot passes on a correct store, and on none with a planted defect."""

import signal

import pytest

from straybit import BitRot, InvalidTrial, TrialFailed
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.cluster import release_disks
from straybit.chaos.workload.values import MARKER
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODES = ("straybit-rot-planted-a-1", "straybit-rot-planted-b-1")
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


def test_a_repair_passes(cluster, digest):
    """The receipt names the change, and the restore undoes everything since the trial began."""
    before = digest(*NODES)
    trial = cluster.trial(RECORD)
    play_manual(trial)
    (receipt,) = trial.rot_receipts
    assert receipt.path.startswith("/data/sbdata")
    assert [(one.offset, one.before, one.after) for one in receipt.changes] == [(22, "30", "31")]
    assert digest(*NODES) != before
    release_disks(cluster)
    assert digest(*NODES) == before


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
def test_a_path_outside_the_volume_is_refused(cluster, digest, path, reason):
    """No file changes, in the volumes or outside."""
    target = ["exec", NODES[0], "cat", path]
    before = digest(*NODES), ask_docker(target)
    with pytest.raises(VolumeRefusedError, match=reason):
        play_unjudged(cluster, BitRot("a", path=path, offset=0))
    assert (digest(*NODES), ask_docker(target)) == before


def test_too_much_data_is_refused(cluster, digest, monkeypatch):
    """No file changes, and no snapshot stays."""
    monkeypatch.setattr(volumes, "MAX_VOLUME_BYTES", 1)
    before = digest(*NODES)
    with pytest.raises(VolumeRefusedError, match="the limit of a snapshot"):
        play_unjudged(cluster, RECORD)
    assert digest(*NODES) == before
    assert "rot-planted-snapshot" not in ask_docker(["volume", "ls"])


def test_the_files_with_the_workloads_data_are_listed(cluster):
    """That needs no snapshot, and leaves out read-only mounts."""
    paths = [file.path for file in cluster.disks.files_with(MARKER.encode())["a"]]
    assert paths[0] == "/data/journal"
    assert all(path.startswith("/data/sbdata") for path in paths[1:])


@pytest.mark.parametrize(
    "step",
    ["pause", "CopyVolumes", "terminate", "DamageFile", "InspectFile", "kill", "RestoreVolumes"],
)
def test_ctrl_c_at_any_step_restores_the_volumes(cluster, digest, monkeypatch, step):
    """They are the same byte for byte, and both nodes run."""
    is_request = step[0].isupper()
    owner, method = (AgentContainer, "_exchange") if is_request else (ComposeServices, step)
    original = getattr(owner, method)

    def interrupted(self, *arguments, **options):
        result = original(self, *arguments, **options)
        if not is_request or step.encode() in arguments[0]:
            monkeypatch.setattr(owner, method, original)
            signal.raise_signal(signal.SIGINT)
        return result

    def run_test():
        try:
            play_unjudged(cluster, RECORD)
        finally:
            release_disks(cluster)

    before = digest(*NODES)
    monkeypatch.setattr(owner, method, interrupted)
    with pytest.raises(KeyboardInterrupt):
        run_test()
    assert digest(*NODES) == before
