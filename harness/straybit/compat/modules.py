"""Modules that had other names, or more names in them."""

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
    "straybit.host": "targets.reference.host_faults",
    "straybit.journal": "journal.file",
    "straybit.ledger": "workload.ledger",
    "straybit.ledger_client": "workload.checked_client",
    "straybit.load": "workload.load",
    "straybit.network": "targets.reference.network_toxics",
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
"""The modules in which the names of an earlier module are today."""

RENAMED = {
    # 0.1
    "straybit.backends.nursery.NurseryError": "ForkServerError",
    "straybit.clients.S3Like": "S3",
    "straybit.control.Sample": "MetricSample",
    "straybit.control.Frames": "ReceivedFrames",
    "straybit.host.struck": "inject_host_fault",
    "straybit.ledger.Digest": "ValueDigest",
    "straybit.ledger.Verdict": "ReadVerdict",
    "straybit.load.Sample": "RequestResult",
    "straybit.oracle.Believed": "Entry",
    "straybit.restore.Stage": "StageResult",
    "straybit.runner.started": "describe_run",
}
"""Today's names of what had another one."""


def finder_of(module: str) -> Callable[[str], object]:
    """Return a `__getattr__` for a module of `MOVED`, which finds its earlier names."""

    def find(name: str) -> object:
        today = RENAMED.get(f"{module}.{name}", name)
        for home in [] if name.startswith("__") else MOVED[module].split():
            found = import_module(f"straybit.{home}")
            if hasattr(found, today):
                return getattr(found, today)
        raise AttributeError(f"module {module!r} has no attribute {name!r}")

    return find


class _Moved:
    """Imports a module of `MOVED` that no longer has a file."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return spec_from_loader(name, _Moved, is_package=True) if name in MOVED else None  # type: ignore[arg-type]

    @staticmethod
    def create_module(spec: ModuleSpec) -> None:
        """Let Python create the module."""

    @staticmethod
    def exec_module(module: ModuleType) -> None:
        vars(module)["__getattr__"] = finder_of(module.__name__)


def install() -> None:
    """Let Python find the modules of `MOVED` after it has looked for a file."""
    if _Moved not in sys.meta_path:
        sys.meta_path.append(_Moved)
