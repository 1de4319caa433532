"""No `getattr` with a default, and no `hasattr`, asks our own objects.

After a rename, such a lookup would turn a check off, and mypy would not notice.
"""

import ast
from collections.abc import Collection, Mapping
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGES = ("harness/straybit", "faults/straybit_faults", "nodes/straybit_nodes")
FOREIGN = {
    "straybit.apps.scan.pytest.child": "pytest",
    "straybit.apps.scan.pytest.options": "pytest",
    "straybit.apps.scan.pytest.plugin": "pytest",
    "straybit.apps.scan.pytest.run": "pytest",
    "straybit.apps.scan.pytest.settings": "pytest",
    "straybit.apps.scan.pytest.startup": "pytest",
    "straybit.apps.scan.pytest.steps": "pytest",
    "straybit.apps.scan.tracing.digests": "hashlib",
    "straybit.apps.scan.tracing.insight": "pytest, and a user's code",
    "straybit.backends.containers.exec_stream": "docker",
    "straybit.backends.processor_time": "psutil",
    "straybit.chaos.faults.flips": "a user's wrong argument, to word the error",
    "straybit.chaos.storm.trial": "a name that a user asks for",
    "straybit.chaos.storm.value": "a user's wrong argument, to word the error",
    "straybit.chaos.users_clients": "a user's client",
    "straybit.chaos.workload.s3_clients": "boto3",
    "straybit.pytest_plugin.guarding": "pytest, and a user's fixtures",
    "straybit.pytest_plugin.with_writes": "a user's modules and plugins",
    "straybit.chaos.workload.connections.broker_client": "a user's client",
    "straybit.chaos.workload.connections.client": "a user's client",
    "straybit.cli": "click",
    "straybit.engine.capture.proxy_links": "time",
    "straybit.engine.capture.redirect": "socket",
    "straybit.engine.state.readers.postgres_tables": "pg8000",
    "straybit.environment": "a user's backend",
    "straybit.pytest_plugin": "pytest",
    "straybit.pytest_plugin.commands": "pytest",
    "straybit.pytest_plugin.fault_names": "pytest",
    "straybit.pytest_plugin.fix.failures": "pytest",
    "straybit.pytest_plugin.fix.second_run": "pytest",
    "straybit.pytest_plugin.fixtures": "pytest",
    "straybit.pytest_plugin.progress": "pytest",
    "straybit.pytest_plugin.recorder": "pytest",
    "straybit.pytest_plugin.reports": "pytest",
    "straybit.pytest_plugin.screen": "pytest",
    "straybit.pytest_plugin.selection": "pytest",
    "straybit.pytest_plugin.side_by_side.startup": "pytest",
    "straybit.pytest_plugin.suite_target": "pytest",
    "straybit.pytest_plugin.summary": "pytest",
    "straybit.pytest_plugin.update_from": "pytest",
    "straybit.pytest_plugin.workers": "pytest",
    "straybit.report.pytest_run": "pytest, and a user's code",
    "straybit.report.suite.items": "pytest, and a user's code",
    "straybit.search.systems.postgres": "subprocess",
    "straybit.search.systems.survey": "os",
    "straybit.stores.mongodb.driver": "pymongo",
    "straybit.stores.nats.contents": "nats",
    "straybit.targets.cluster_as_system": "a user's system",
    "straybit.targets.compose.containers.wire_packages": "a user's module",
    "straybit.targets.reference.standing.remote": "os",
    "straybit.targets.reference.virtual.s3_transport": "boto3",
    "straybit.targets.start": "a user's target",
    "straybit_faults.proxy.tcp": "socket",
    "straybit_faults.proxy.tls.certificates": "os",
    "straybit_faults.proxy.tls.negotiation": "ssl",
    "straybit_faults.values.layers": "brotli",
    "straybit_faults.wires.adapters": "a user's wire",
    "straybit_faults.wires.registry": "a user's wire",
}
"""The modules that may have such lookups, and whose objects they ask."""


def has_lookup(source: str) -> bool:
    """Return whether a module asks for an attribute that may be missing."""
    if "getattr" not in source and "hasattr" not in source:
        return False  # most modules, which saves parsing them
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Name(id="hasattr") | ast.Call(func=ast.Name(id="getattr"), args=[_, _, _]):
                return True
    return False


def problems_in(sources: Mapping[str, str], listed: Collection[str]) -> list[str]:
    """Return a line for each unlisted module with a lookup, and for each stale entry."""
    asking = {module for module, source in sources.items() if has_lookup(source)}
    unlisted = [f"{module} is not listed" for module in asking if module not in listed]
    stale = [f"{module} has no lookup" for module in listed if module not in asking]
    return sorted(unlisted + stale)


def test_only_foreign_objects_are_asked():
    """The table lists exactly the modules that have such a lookup."""
    sources = {}
    for package in PACKAGES:
        folder = ROOT / package
        assert folder.is_dir()
        for path in folder.rglob("*.py"):
            parts = path.relative_to(folder.parent).with_suffix("").parts
            sources[".".join(parts).removesuffix(".__init__")] = path.read_text()
    assert problems_in(sources, FOREIGN) == [], (
        "for our own objects, declare the attribute or use isinstance; otherwise, update FOREIGN"
    )


@pytest.mark.parametrize("lookup", ['getattr(trials, "late_harm", None)', 'hasattr(fault, "host")'])
def test_a_planted_lookup_is_found(lookup):
    """The check finds both forms, even inside a function."""
    sources = {"planted": f"def check():\n    return not {lookup}"}
    assert problems_in(sources, []) == ["planted is not listed"]
    assert problems_in(sources, ["planted"]) == []


@pytest.mark.parametrize("sources", [{}, {"planted": "getattr(record, name)  # not hasattr"}])
def test_a_stale_entry_is_found(sources):
    """Neither a removed module nor a `getattr` without a default needs an entry."""
    assert problems_in(sources, ["planted"]) == ["planted has no lookup"]
