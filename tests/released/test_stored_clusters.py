"""The histories, the map and the snapshot that 0.6 stored for a compose cluster still open."""

import json
import shutil
from unittest.mock import Mock

import pytest
from programs import STORED

from straybit.backends.containers.engine import Engine
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import read_histories
from straybit.search.checksum_map.gate import read_baseline
from straybit.targets.compose.disks.snapshot import VolumeSnapshot
from straybit_faults.disk.snapshot import FolderSnapshot

SNAPSHOT = STORED / "0.6/snapshot"
VOLUMES = ["PROJECT_one", "PROJECT_two"]


def test_each_history_is_judged_as_before():
    """Trials keep their outcomes, and the audit still shows the lost writes."""
    run = STORED / "0.6/pytest"
    histories = list(read_histories(run / "histories.ndjson"))
    trials = json.loads((run / "result.json").read_text())["trials"]
    outcomes = [judge_history(history).outcome for history in histories]
    assert outcomes == [trial["outcome"] for trial in trials]
    assert any(TrialFindings(history).has_lost_writes for history in histories)


def test_a_snapshot_is_found_by_its_labels():
    """It names its volumes."""
    labels = json.loads((SNAPSHOT / "labels.json").read_text())
    api = Mock()
    api.volumes.return_value = {
        "Volumes": [{"Name": "straybit-PROJECT-snapshot", "Labels": labels}]
    }
    assert list(VolumeSnapshot.find(Engine(api, ""), "PROJECT").contents) == VOLUMES


@pytest.mark.linux("syncfs and extended attributes")
def test_a_snapshot_is_restored(tmp_path):
    """Each volume gets its bytes back."""
    store = shutil.copytree(SNAPSHOT, tmp_path / "store")
    volumes = tmp_path / "volumes"
    for name in VOLUMES:
        (volumes / name).mkdir(parents=True)
        (volumes / name / "ids").write_text("damaged")
    FolderSnapshot(volumes, store).restore()
    for name in VOLUMES:
        saved = SNAPSHOT / "complete" / name / "ids"
        assert (volumes / name / "ids").read_text() == saved.read_text()


def test_the_report_of_a_map_is_written_again(straybit, tmp_path):
    """The journal alone gives the same table."""
    shutil.copy(STORED / "0.6/map/journal.ndjson", tmp_path)
    assert straybit("report", ".").ret == 0
    then = json.loads((STORED / "0.6/map/result.json").read_text())
    assert json.loads((tmp_path / "result.json").read_text())["tables"] == then["tables"]


def test_the_baseline_of_a_map_is_read():
    """Each place keeps its verdict."""
    path = STORED / "0.6/checksums.json"
    assert read_baseline(path) == json.loads(path.read_text())["places"]
