"""Modules that programs for released versions import, and that their tracebacks showed."""

import subprocess
import sys
from importlib import import_module

import pytest

from straybit.compat.modules import MOVED

NAMES = {
    "straybit.backends": "BackendError",
    "straybit.backends._engine": "EngineError",
    "straybit.backends.nursery": "NurseryError",
    "straybit.budgets": "BUDGETS budgets_with",
    "straybit.campaign.diff": "MapError",
    "straybit.campaign.executors": "ExecutorError",
    "straybit.campaign.public": "stepped",
    "straybit.campaign.record": "NeverCameError",
    "straybit.campaign.store": "StoreError",
    "straybit.chaos.workload.object_client": "require_success",
    "straybit.chaos.workload.stores.store": "Store",
    "straybit.clients": "MODES PARSE Mode Reply S3 S3Like",
    "straybit.cluster": "Cluster Spec",
    "straybit.control": "Control ControlError ExchangeResult Frame Frames Health Mended "
    "NodeRefusedError "
    "NodeSilentError Sample Scrubbed StoreHealth StoredObject View",
    "straybit.faults": "BitFlip Toxic check_flip check_link toxic_of",
    "straybit.host": (
        "BitRot FullDisk HostReceipt Hosts Kill Pause Restart SlowDisk WrongClock heal "
        "strike struck"
    ),
    "straybit.journal": "Journal JournalDamaged JournalError JournalRefused read_journal",
    "straybit.ledger": "Digest Ledger Verdict Write digest payload",
    "straybit.ledger_client": "BUCKET LedgerClient Stored",
    "straybit.load": "Load Sample Success",
    "straybit.network": "network_toxic",
    "straybit.observe": "Follower HostWatch Observation Observers",
    "straybit.oracle": "Believed Entry Originated Wrong wrong_values",
    "straybit.outcome": "DANGEROUS LUCK Evidence Outcome judge by_luck",
    "straybit.records": "Alarm Detection Error Expectation FalseAlarm Interrupted Local LogLine "
    "Phase Receipt "
    "RestoreStage RunEnded RunStarted Sample SubRun Table Trial TrialKind TrialPhases Verdict",
    "straybit.restore": "Recovery RestoreError Restored Stage restore",
    "straybit.result": "Controls Measurements RunResult Series decide exit_code fold",
    "straybit.run": "BIN_S Recovery Run Stored",
    "straybit.runner": "command_line machine perform run_id started",
    "straybit.scenarios": "Scenario",
    "straybit.services": "Exit PROXY Services",
    "straybit.sim.tasks": "DeadlockError Tasks",
    "straybit.standing": "NoClusterError attach end start",
    "straybit.standing.card": "NoClusterError read_card write_card",
    "straybit.steady": "NotSteadyError Steady probe_steady wait_steady",
    "straybit.systems.clients": "HOST RespClient",
    "straybit.targets.reference.traffic": "Traffic",
    "straybit.testing": "Clusters Trials",
    "straybit.traffic": "Answer GossipTraffic S3Traffic Traffic traffic_for",
    "straybit.trial": "InvalidTrial Trial TrialFailed",
    "straybit.trial.checkers.findings": "TrialFindings",
    "straybit.trial.errors": "InvalidTrial TrialFailed",
    "straybit.trial.fault": "Fault",
    "straybit.engine.state.stores.postgres": "PostgresReader",
    "straybit.search.protection.model": "Shot",
    "straybit.targets.compose.description.hints": "Hints",
    "straybit.targets.compose.scaffold.draft": "SuiteDraft",
    "straybit.trial.history": "TrialHistory",
    "straybit.trial.history_file": "read_histories",
    "straybit.trial.record": "judge_history",
    "straybit.workload.object_client": "require_success",
    "straybit.workload.operations": "DataWrite StoreHistory",
    "straybit_faults.client": "ProxyError ProxyServer",
    "straybit_faults.flip": "Flip FlipIdError Link",
    "straybit_faults.wires": "UnknownWireError add_wire find_wire wire_names",
    "straybit_nodes.topology": "Region Topology",
}


@pytest.mark.parametrize("module", NAMES)
def test_names_are_found_where_they_were(module):
    """Names can be imported from their old modules, wherever they are defined today."""
    found = import_module(module)
    assert [name for name in NAMES[module].split() if not hasattr(found, name)] == []


@pytest.mark.parametrize("module", NAMES)
def test_import_star_finds_them_too(module):
    """`from MODULE import *` gives the same names."""
    namespace = {}
    exec(f"from {module} import *", namespace)
    assert set(NAMES[module].split()) - set(namespace) == set()


def test_moved_modules_are_listed_above():
    """Every moved module is covered by a test, so that no entry points to nothing."""
    assert set(MOVED) - set(NAMES) == {"straybit.sim"}


def test_an_earlier_exception_is_the_one_that_is_raised():
    """An exception imported from its old module still catches the one that is raised today."""
    from straybit.control import ControlError
    from straybit.trial import TrialFailed as Earlier

    from straybit import TrialFailed
    from straybit.targets.reference.control import NodeSilentError

    assert Earlier is TrialFailed
    assert issubclass(NodeSilentError, ControlError)


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("import straybit.systems.etdc", "No module named 'straybit.systems.etdc'"),
        ("import straybit.faltus", "No module named 'straybit.faltus'"),
        (
            "from straybit.faults import Bitflip",
            "cannot import name 'Bitflip' from 'straybit.faults'",
        ),
        (
            "import straybit.trial; straybit.trial.Trail",
            "module 'straybit.trial' has no attribute 'Trail'",
        ),
    ],
)
def test_a_misspelt_name_is_still_an_error(code, error):
    """Importing a misspelt name fails with Python's usual message."""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert error in done.stderr.splitlines()[-1]
