"""Keep the import paths of earlier versions working."""

from __future__ import annotations

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import spec_from_loader
from types import ModuleType

MOVED = {
    # 0.1
    "straybit.backends._engine": "backends.containers.engine",
    "straybit.backends.nursery": "backends.processes.fork_server",
    "straybit.budgets": "trial.budgets",
    "straybit.campaign.public": "campaign.reference.player",
    "straybit.campaign.record": "campaign.spec",
    "straybit.clients": "workload.s3_clients",
    "straybit.cluster": "targets.reference.cluster",
    "straybit.control": "targets.reference.control",
    "straybit.faults": "trial.flips",
    "straybit.host": "chaos.host_faults",
    "straybit.journal": "journal.file",
    "straybit.ledger": "workload.ledger",
    "straybit.ledger_client": "workload.checked_client",
    "straybit.load": "workload.load",
    "straybit.network": "chaos.network_toxics",
    "straybit.observe": "backends.observers backends.stalls",
    "straybit.oracle": "targets.reference.beliefs",
    "straybit.records": "journal.records",
    "straybit.restore": "targets.reference.restore",
    "straybit.result": "journal.result",
    "straybit.run": "scenarios.run targets.reference.restore",
    "straybit.runner": "scenarios.perform journal.head",
    "straybit.services": "backends.services",
    "straybit.sim": "",
    "straybit.sim.tasks": "backends.virtual.loop backends.virtual.tasks",
    "straybit.standing": "targets.reference.standing",
    "straybit.standing.card": "targets.reference.standing.cluster_file",
    "straybit.steady": "trial.steady targets.reference.probe",
    "straybit.testing": "compat.testing",
    "straybit.traffic": "compat.traffic",
    "straybit.trial": "trial.trial trial.errors",
}
"""For each earlier module, the modules that now contain its names, separated by spaces."""

RENAMED = {
    # 0.1
    "straybit.backends.nursery.NurseryError": "ForkServerError",
    "straybit.clients.S3Like": "S3",
    "straybit.cluster.Cluster": "ReferenceCluster",
    "straybit.control.Sample": "MetricSample",
    "straybit.control.Frames": "ReceivedFrames",
    "straybit.host.strike": "apply_fault",
    "straybit.network.Shown": "ListedToxic",
    "straybit.oracle.Originated": "Announcement",
    "straybit.oracle.Wrong": "WrongValue",
    "straybit.standing.card.Card": "ClusterFile",
    "straybit.standing.card.read_card": "read_cluster_file",
    "straybit.host.struck": "inject_host_fault",
    "straybit.ledger.Digest": "ValueDigest",
    "straybit.ledger.Verdict": "ReadVerdict",
    "straybit.load.Sample": "RequestResult",
    "straybit.oracle.Believed": "Entry",
    "straybit.restore.Stage": "StageResult",
    "straybit.runner.started": "describe_run",
}
"""The current name of each class or function that was renamed."""


def finder_of(module: str) -> Callable[[str], object]:
    """Return a module-level `__getattr__` that resolves the old names of a module in `MOVED`."""

    def find(name: str) -> object:
        current_name = RENAMED.get(f"{module}.{name}", name)
        # Skip dunder names such as `__path__`, which must not come from another module.
        if not name.startswith("__"):
            for path in MOVED[module].split():
                current_module = import_module(f"straybit.{path}")
                if hasattr(current_module, current_name):
                    return getattr(current_module, current_name)
        raise AttributeError(f"module {module!r} has no attribute {name!r}")

    return find


class _MovedModuleImporter:
    """Imports a module of `MOVED` that no longer has a file."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in MOVED:
            return None
        return spec_from_loader(name, _MovedModuleImporter, is_package=True)  # type: ignore[arg-type]

    @staticmethod
    def create_module(spec: ModuleSpec) -> None:
        """Let Python create the module."""

    @staticmethod
    def exec_module(module: ModuleType) -> None:
        vars(module)["__getattr__"] = finder_of(module.__name__)


def install() -> None:
    """Make the modules of `MOVED` importable. A module that still has a file takes precedence."""
    if _MovedModuleImporter not in sys.meta_path:
        sys.meta_path.append(_MovedModuleImporter)
