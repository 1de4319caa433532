"""The stages of CI in tests/stages.toml: which one runs a test, and which ones a change affects.

.ci/run calls this before anything is installed, so it uses only the standard library.
"""

from __future__ import annotations

import tomllib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).parents[2]
MARKED_KINDS = ("docker", "fetched", "alone", "proof", "slow")
"""A test with several of these markers is of the first kind."""
STORE_TESTS = "tests/stores/"


def kinds_of(markers: Collection[str]) -> list[str]:
    """Return the kinds of a test with these markers, which say what it needs."""
    kind = next((kind for kind in MARKED_KINDS if kind in markers), "quick")
    if kind == "fetched" and "slow" in markers:
        return [kind, "fetched and slow"]
    return [kind]


@dataclass(frozen=True)
class Stage:
    """`tests` are beginnings of ids, from the root. A stage that only runs commands has none."""

    name: str
    kinds: Sequence[str] = ()
    tests: Sequence[str] = ()

    def may_have_tests_in(self, path: str) -> bool:
        """Return whether a file or folder is inside one of its entries, or contains one."""
        return any(path.startswith(entry) or entry.startswith(path) for entry in self.tests)


@dataclass(frozen=True)
class Stores:
    """The stores that have a folder of tests. tests/stages.toml explains the other fields."""

    names: Sequence[str]
    kinds: Sequence[str]
    sources: Sequence[str]
    shared_with: Mapping[str, Sequence[str]]

    def stages(self) -> list[Stage]:
        return [
            Stage(f"store-{name}", self.kinds, [f"{STORE_TESTS}{name}/"]) for name in self.names
        ]

    def affected_by(self, path: str) -> list[str]:
        """Return the stores that a file belongs to. A file that all of them share has none."""
        for folder in (STORE_TESTS, *self.sources):
            if path.startswith(folder):
                owner = path.removeprefix(folder).partition("/")[0]
                users = [owner, *self.shared_with.get(owner, ())]
                return [name for name in self.names if name in users]
        return []


def find_stores(root: Path) -> list[str]:
    """A folder without tests does not count: git leaves one behind if it has bytecode."""
    folders = {file.parent.name for file in (root / STORE_TESTS).glob("*/test_*.py")}
    return sorted(name for name in folders if not name.startswith("_"))


@dataclass(frozen=True)
class Stages:
    """`affects` has patterns of stage names for beginnings of paths.

    A measurement takes tests as a stage does, but .ci/run never runs it.
    """

    by_name: Mapping[str, Stage]
    measurements: Mapping[str, Stage]
    stores: Stores
    affects: Mapping[str, Sequence[str]]
    affected_by_anything: Sequence[str]

    @classmethod
    def load(cls, root: Path = ROOT) -> Stages:
        table = tomllib.loads((root / "tests" / "stages.toml").read_text())
        stores = Stores(find_stores(root), **table["stores"])
        by_name = _parse_stages(table["stages"])
        for stage in stores.stages():
            if stage.name in by_name:
                raise ValueError(f"Remove {stage.name} from tests/stages.toml: it has a folder.")
            by_name[stage.name] = stage
        measurements = _parse_stages(table["measurements"])
        return cls(by_name, measurements, stores, table["affects"], table["affected_by_anything"])

    @cached_property
    def with_tests(self) -> dict[str, Stage]:
        """The stages and measurements that take tests."""
        both = {**self.by_name, **self.measurements}
        return {name: stage for name, stage in both.items() if stage.tests}

    def claim(self, test_id: str, kinds: Collection[str]) -> tuple[str, str] | None:
        """Return the stage of a test, and the entry that decides: the longest that matches."""
        claims = [
            (stage.name, entry)
            for stage in self.with_tests.values()
            if any(kind in stage.kinds for kind in kinds)
            for entry in stage.tests
            if test_id.startswith(entry)
        ]
        return max(claims, key=lambda claim: len(claim[1]), default=None)

    def named(self, patterns: Collection[str]) -> set[str]:
        """Return the names that match any of these shell patterns."""
        return {name for name in self.by_name for one in patterns if fnmatchcase(name, one)}

    def affected_by(self, paths: Iterable[str]) -> list[str]:
        """Return the stages that changes of these files can affect, in the order of the table."""
        names: set[str] = set()
        for path in paths:
            names |= self.named(self.affected_by_anything) | self._affected_by_file(path)
        return [name for name in self.by_name if name in names]

    def _affected_by_file(self, path: str) -> set[str]:
        if stores := self.stores.affected_by(path):
            return self._with_tests_in([f"{STORE_TESTS}{store}/" for store in stores])
        entries = [entry for entry in self.affects if path.startswith(entry)]
        listed = self.named(self.affects[max(entries, key=len)]) if entries else set()
        owners = self._with_tests_in([_scope_of_test_file(path)])
        if entries or owners:
            return listed | owners
        return set(self.by_name)

    def _with_tests_in(self, paths: Collection[str]) -> set[str]:
        stages = self.with_tests.values()
        return {stage.name for stage in stages if any(map(stage.may_have_tests_in, paths))}


def _parse_stages(table: Mapping[str, Mapping[str, Sequence[str]]]) -> dict[str, Stage]:
    stages = {}
    for name, fields in table.items():
        tests = [f"tests/{entry}" for entry in fields.get("tests", ())]
        stages[name] = Stage(name, fields.get("kinds", ()), tests)
    return stages


def _scope_of_test_file(path: str) -> str:
    """Tests share fixtures and compose files within each folder of tests/."""
    file = PurePosixPath(path)
    if file.parts[0] != "tests" or len(file.parts) < 3 or file.match("test_*.py"):
        return path
    return f"tests/{file.parts[1]}/"
