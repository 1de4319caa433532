"""Keep the import paths of earlier versions working.

Every pytest run imports this module, so it loads the core only when an old name is used.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec, spec_from_loader
from types import ModuleType

MOVED = {
    # 0.1
    "straybit.backends._engine": "backends.containers.engine",
    "straybit.backends.nursery": "backends.processes.fork_server",
    "straybit.budgets": "chaos.trial.budgets",
    "straybit.campaign.public": "search.campaign.reference.player",
    "straybit.campaign.record": "search.campaign.spec",
    "straybit.clients": "chaos.workload.s3_clients",
    "straybit.cluster": "targets.reference.cluster",
    "straybit.control": "targets.reference.control",
    "straybit.faults": "chaos.faults.flips",
    "straybit.host": "compat.hosts chaos.faults.host_faults",
    "straybit.ledger": "search.ledger",
    "straybit.ledger_client": "search.ledger_client",
    "straybit.load": "search.scenarios.load",
    "straybit.network": "chaos.network_toxics",
    "straybit.observe": "backends.observers backends.stalls",
    "straybit.oracle": "targets.reference.beliefs",
    "straybit.records": "journal.records",
    "straybit.restore": "targets.reference.restore",
    "straybit.result": "journal.result",
    "straybit.run": "search.scenarios.run targets.reference.restore",
    "straybit.runner": "search.scenarios.perform journal.head",
    "straybit.services": "backends.services",
    "straybit.sim": "backends.virtual",
    "straybit.sim.tasks": "backends.virtual.loop backends.virtual.tasks",
    "straybit.standing": "targets.reference.standing",
    "straybit.standing.card": "targets.reference.standing.cluster_file",
    "straybit.steady": "chaos.steady targets.reference.probe",
    "straybit.testing": "compat.testing",
    "straybit.traffic": "compat.traffic",
    "straybit.trial": "chaos.trial.trial chaos.errors",
    # 0.6
    "straybit.trial.fault": "chaos.faults.fault",
    "straybit.trial.history": "compat.histories chaos.history.records",
    "straybit.trial.history_file": "compat.histories chaos.history.file",
    "straybit.trial.record": "compat.histories chaos.checkers.record",
    "straybit.trial.checkers.findings": "compat.histories",
    "straybit.workload.operations": "old_files.store_records",
    "straybit.workload.object_client": "chaos.workload.connections.s3_errors",
    # 0.7
    "straybit.chaos.workload.object_client": "chaos.workload.connections.s3_errors",
    # 0.9
    "straybit.targets.compose.description.hints": "targets.compose.description.description",
    # Tracebacks of 0.2 to 0.6 showed this path.
    "straybit.trial.errors": "chaos.errors",
}
"""For each earlier module, the modules that now contain its names, separated by spaces."""

MOVED_PACKAGES = {
    # 0.6
    "straybit.campaign": "search.campaign",
    "straybit.capture": "engine.capture",
    "straybit.check": "apps.scan",
    "straybit.disrupt": "apps.disrupt",
    "straybit.follow": "apps.follow",
    "straybit.protection": "search.checksum_map",
    "straybit.scenarios": "search.scenarios",
    "straybit.state": "engine.state",
    "straybit.state.stores": "engine.state.readers",
    "straybit.systems": "search.systems",
    "straybit.trial": "chaos.trial",
    "straybit.trial.checkers": "chaos.checkers",
    "straybit.workload": "chaos.workload",
    # 0.9
    "straybit.chaos.workload.stores": "chaos.workload.connections",
    "straybit.engine.state.stores": "engine.state.readers",
    "straybit.search.protection": "search.checksum_map",
    "straybit.targets.compose.scaffold": "targets.compose.drafting",
}
"""The current path of each package that was moved with its modules."""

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
    # 0.9
    "straybit.targets.compose.description.hints.Hints": "Description",
}
"""The current name of each class or function that was renamed."""


def _current_paths(module: str) -> list[str]:
    """Return the modules that now contain the names of an earlier module."""
    paths = [f"straybit.{path}" for path in MOVED.get(module, "").split()]
    packages = [package for package in MOVED_PACKAGES if f"{module}.".startswith(f"{package}.")]
    if packages:
        package = max(packages, key=len)
        path = f"straybit.{MOVED_PACKAGES[package]}{module.removeprefix(package)}"
        with suppress(ModuleNotFoundError):
            if find_spec(path):
                paths.append(path)
    return paths


def _exported_names(module: str) -> list[str]:
    """Return the names that `import *` gets from an earlier module."""
    renamed = [path.rpartition(".") for path in RENAMED]
    names = {name for home, _, name in renamed if home == module}
    for path in _current_paths(module):
        namespace = vars(import_module(path))
        public = [name for name in namespace if not name.startswith("_")]
        names.update(namespace.get("__all__", public))
    return sorted(names)


def finder_of(module: str) -> Callable[[str], object]:
    """Return a module-level `__getattr__` that resolves the names of an earlier module."""

    def find(name: str) -> object:
        if name == "__all__":
            return _exported_names(module)
        current_name = RENAMED.get(f"{module}.{name}", name)
        # Skip dunder names such as `__path__`, which must not come from another module.
        if not name.startswith("__"):
            from straybit.compat.classes import attach  # noqa: PLC0415 - it imports the core

            attach()
            for path in _current_paths(module):
                current_module = import_module(path)
                if hasattr(current_module, current_name):
                    return getattr(current_module, current_name)
        raise AttributeError(f"module {module!r} has no attribute {name!r}")

    return find


class _MovedModuleImporter:
    """Imports an earlier module that no longer has a file."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if not _current_paths(name):
            return None
        return spec_from_loader(name, _MovedModuleImporter, is_package=True)  # type: ignore[arg-type]

    @staticmethod
    def create_module(spec: ModuleSpec) -> None:
        """Let Python create the module."""

    @staticmethod
    def exec_module(module: ModuleType) -> None:
        vars(module)["__getattr__"] = finder_of(module.__name__)


def install() -> None:
    """Make earlier modules importable. A module that still has a file takes precedence."""
    if _MovedModuleImporter not in sys.meta_path:
        sys.meta_path.append(_MovedModuleImporter)
