"""Find out whether any test notices a defect in the code it tests.

How it works: one process imports the packages and collects the tests.
It runs each test once under coverage,
to learn which lines the test reaches. For each defect it forks.
The child replaces the code of the changed function
and runs the tests that reach it, the fastest files first, until one fails.
A defect in code that runs on import is tried in a fresh interpreter,
with a changed copy of the packages.
"""

from __future__ import annotations

import gc
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from importlib.util import cache_from_source
from inspect import CO_OPTIMIZED
from itertools import zip_longest
from multiprocessing import connection, get_context
from multiprocessing.process import BaseProcess
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any, NamedTuple

import coverage
import greenlet
import msgspec
import pytest
from _pytest.runner import runtestprotocol
from defects import Defect, defects_in

PACKAGES = ("harness", "faults", "nodes")
FLAGS = (
    "-qq",
    "-s",
    "-p",
    "no:cacheprovider",
    "-p",
    "no:xdist",
    "--assert=plain",
    "--tb=native",
    "--reruns=0",
)
MARKS = "not proof and not alone and not docker and not fetched"
QUICK_S = 0.05
LIKELY = 3
"""Number of test files that are tried first for a defect in code that runs on import."""
TEST_S = 60
"""For one test; a defect can make a loop endless."""
MAP_S = 900
"""For the tests of one file under coverage."""
MEMORY_BYTES = 8 << 30
"""What a test may use: a defect can make a loop that only appends."""
SWITCHES = 3
"""Exit code of a fork whose tests use greenlets, without a coverage that follows them."""
FORK = get_context("fork")
Changes = list[tuple[FunctionType, CodeType]]


class Project(msgspec.Struct, frozen=True):
    """Which modules decide, as patterns below `root`, which are left out,
    and which tests look at them.

    `known` is a defect that every run tries as well: if no test notices it, the runner is broken.
    """

    root: Path
    decides: tuple[str, ...]
    tests: tuple[str, ...]
    known: str
    leaves_out: str = "$^"

    def modules(self) -> list[str]:
        """Return their paths below `root`. Raises ValueError for a pattern that matches nothing."""
        found: set[str] = set()
        for pattern in self.decides:
            paths = [path.relative_to(self.root).as_posix() for path in self.root.glob(pattern)]
            if not paths:
                raise ValueError(f"no module matches {pattern}")
            found.update(paths)
        return sorted(path for path in found if not re.search(self.leaves_out, path))

    def defects(self, only: str = "") -> list[Defect]:
        """Return every defect of the modules whose path matches `only`. Raises ValueError."""
        paths = [path for path in self.modules() if re.search(only, path)]
        if not paths:
            raise ValueError(f"no module that decides a verdict matches {only}")
        return [
            defect for path in paths for defect in defects_in(path, (self.root / path).read_bytes())
        ]


class Reached(msgspec.Struct):
    """What the tests of one file reach;
    true as long as none of `files`, given with their checksums, changes.

    `took_s` has the tests that pass; one that fails without any defect can notice none.
    `lines` are the tests on each line of each module, by their place in `took_s`.
    """

    files: dict[str, int]
    took_s: dict[str, float]
    lines: dict[str, dict[int, list[int]]]

    def on(self, path: str, *lines: int) -> set[str]:
        """Return the tests on any of these lines of a module, by default on any line."""
        names, reached = list(self.took_s), self.lines.get(path, {})
        return {names[place] for line in lines or reached for place in reached.get(line, ())}


_REACHED = msgspec.json.Decoder(Reached)


class Job(NamedTuple):
    """Something to do in a fork: `work` with `subject` and `arguments`, killed after `limit_s`."""

    work: Callable[..., int]
    subject: Any
    arguments: tuple[Any, ...]
    limit_s: float


class Runner:
    """A pytest plugin that tries defects instead of running the collected tests once.

    `tell` is called with each defect, whether a test noticed it, and how many tests reach it.
    What the tests reach is kept in the folder `kept`, a file for each file of tests.
    """

    def __init__(
        self,
        project: Project,
        defects: Iterable[Defect],
        tell: Callable[[Defect, bool, int], None],
        *,
        lanes: int,
        kept: Path,
    ) -> None:
        self._project = project
        self._defects = defects
        self._tell = tell
        self._lanes = lanes
        self._kept = kept
        self._watched = self._coverage("thread")
        self._on_import: dict[str, dict[int, list[str]]] = {}
        self._items: dict[str, pytest.Item] = {}
        self._functions: dict[CodeType, list[FunctionType]] = defaultdict(list)
        self._map: dict[str, Reached] = {}
        self.is_sound = False
        """Whether a test still passed without a defect at the end.

        If not, every defect only seemed to be noticed.
        """

    def run(self) -> None:
        """Collect the tests, map them, and try every defect."""
        self._kept.mkdir(parents=True, exist_ok=True)
        self._watched.start()
        pytest.main([*FLAGS, "-m", MARKS, *self._project.tests], plugins=[self])

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        """Map the tests to lines, then try the defects."""
        self._watched.stop()
        self._on_import = self._lines(self._watched)
        self._items = {item.nodeid: item for item in session.items}
        gc.unfreeze()  # `get_objects` leaves out what a conftest has frozen
        for each in gc.get_objects():
            if type(each) is FunctionType:
                self._functions[each.__code__].append(each)
        gc.freeze()  # otherwise every fork copies the pages that its garbage collector visits
        self._update_map()
        for job, exit_code in self._in_forks(self._attempts()):
            self._tell(job.subject, exit_code != 0, len(job.arguments[0]))
        took_s = {
            test: seconds for seen in self._map.values() for test, seconds in seen.took_s.items()
        }
        control = Job(self._try, None, (sorted(took_s, key=took_s.__getitem__)[:1], []), TEST_S)
        self.is_sound = [exit_code for _, exit_code in self._in_forks(iter([control]))] == [0]
        return True

    def _play(self, tests: Sequence[str]) -> Iterator[tuple[str, bool, float]]:
        """Run each test; yield its name, whether it passed, and how long it took."""
        items = [self._items[test] for test in tests]
        for item, following in zip_longest(items, items[1:]):
            reports = runtestprotocol(item, log=False, nextitem=following)
            yield (
                item.nodeid,
                not any(report.failed for report in reports),
                sum(report.duration for report in reports),
            )

    def _in_forks(self, jobs: Iterator[Job]) -> Iterator[tuple[Job, int | None]]:
        """Do each job in a process of its own, `lanes` at a time;
        yield it with the exit code, as soon as it ends.
        """
        running: dict[int, tuple[Job, BaseProcess, str, float]] = {}
        try:
            while True:
                for job in jobs if len(running) < self._lanes else ():
                    folder = tempfile.mkdtemp(prefix="straybit-mutant-")
                    process = FORK.Process(target=_inside, args=(job, folder))
                    process.start()
                    running[process.sentinel] = job, process, folder, time.monotonic() + job.limit_s
                    if len(running) == self._lanes:
                        break
                if not running:
                    return
                late = [each for each, (*_, until) in running.items() if time.monotonic() > until]
                for each in {*connection.wait(running, 1.0), *late}:
                    job, process, folder, _ = running.pop(each)  # type: ignore[index]  # all of them are sentinels
                    _end(process, folder)
                    yield job, process.exitcode
        finally:  # Ctrl-C
            for _, process, folder, _ in running.values():
                _end(process, folder)

    # -- which tests reach a line ------------------------------------------------------------------

    def _coverage(self, *concurrency: str) -> coverage.Coverage:
        """Return a coverage that follows greenlets only if asked to:
        it may hang when a thread ends.
        """
        include = [str(self._project.root / pattern) for pattern in self._project.decides]
        return coverage.Coverage(data_file=None, include=include, concurrency=[*concurrency])

    def _lines(self, watched: coverage.Coverage) -> dict[str, dict[int, list[str]]]:
        data = watched.get_data()
        paths = {
            Path(path).relative_to(self._project.root).as_posix(): path
            for path in data.measured_files()
        }
        return {name: data.contexts_by_lineno(path) for name, path in paths.items()}

    def _update_map(self) -> None:
        """Load the stored map, and run the test files whose entry is missing or outdated."""
        files = {
            file: self._kept / f"{file.replace('/', '.')}.json" for file in map(_file, self._items)
        }

        def missing() -> Iterator[Job]:
            for file, kept in files.items():
                known = _REACHED.decode(kept.read_bytes()) if kept.exists() else None
                if known is None or known.files != self._checksums(known.files):
                    kept.unlink(missing_ok=True)
                    print(f"finding the lines that {file} reaches", file=sys.stderr)
                    tests = [test for test in self._items if _file(test) == file]
                    yield Job(self._map_tests, file, (tests, kept, "thread"), MAP_S)

        again: list[Job] = []
        for jobs in (missing(), iter(again)):
            for job, exit_code in self._in_forks(jobs):
                if exit_code == SWITCHES:
                    again.append(job._replace(arguments=(*job.arguments, "greenlet")))
                elif exit_code != 0:
                    print(
                        f"left out, as it did not end without any defect: {job.subject}",
                        file=sys.stderr,
                    )
        self._map = {
            file: _REACHED.decode(kept.read_bytes())
            for file, kept in files.items()
            if kept.exists()
        }
        for test in self._items.keys() - {
            test for seen in self._map.values() for test in seen.took_s
        }:
            print(f"left out, as it fails without any defect: {test}", file=sys.stderr)

    def _checksums(self, files: Iterable[str]) -> dict[str, int]:
        paths = {file: self._project.root / file for file in files}
        return {
            file: zlib.crc32(path.read_bytes()) if path.exists() else 0
            for file, path in paths.items()
        }

    def _map_tests(self, file: str, tests: Sequence[str], kept: Path, *concurrency: str) -> int:
        watched = self._coverage(*concurrency)
        watched.start()
        watched.switch_context(tests[0])
        took_s: dict[str, float] = {}
        switches: list[object] = []
        if "greenlet" not in concurrency:
            greenlet.settrace(lambda *switch: switches.append(switch))
        for (test, passed, seconds), following in zip_longest(
            self._play(tests), tests[1:], fillvalue=""
        ):
            if switches:
                return SWITCHES
            took_s |= {test: seconds} if passed else {}
            watched.switch_context(following)
        watched.stop()
        places = {test: place for place, test in enumerate(took_s)}
        reached = {
            path: {
                line: [places[test] for test in on_it if test in places]
                for line, on_it in lines.items()
            }
            for path, lines in self._lines(watched).items()
        }
        kept.write_bytes(
            msgspec.json.encode(Reached(self._checksums([file, *reached]), took_s, reached))
        )
        return 0

    def _reaching(self, defect: Defect, *, on_import: bool) -> list[str]:
        """Return the tests that may notice a defect, file by file, the fastest first.

        Code that runs on import may show anywhere:
        then these are the tests that reach the module, and quick ones.
        """
        found: set[str] = set()
        for where in defect.lines:
            found = found or {
                test for seen in self._map.values() for test in seen.on(defect.path, *where)
            }
        if on_import:
            found |= {test for seen in self._map.values() for test in seen.on(defect.path)}
            found |= {
                test
                for seen in self._map.values()
                for test, took_s in seen.took_s.items()
                if took_s < QUICK_S
            }
        took_s = {test: self._map[_file(test)].took_s[test] for test in found}
        cost_s: dict[str, float] = defaultdict(float)
        for test in found:
            cost_s[_file(test)] += took_s[test]
        return sorted(found, key=lambda test: (cost_s[_file(test)], _file(test), took_s[test]))

    # -- one defect --------------------------------------------------------------------------------

    def _attempts(self) -> Iterator[Job]:
        for defect in self._defects:
            changed = self._replaced(defect)
            tests = self._reaching(defect, on_import=changed is None)
            limit_s = 60 + 3 * sum(self._map[_file(test)].took_s[test] for test in tests)
            yield Job(self._try, defect, (tests, changed), limit_s)

    def _try(self, defect: Defect, tests: Sequence[str], changed: Changes | None) -> int:
        if changed is None:
            return self._try_afresh(defect, tests) if tests else 0
        for function, code in changed:
            function.__code__ = code
        signal.alarm(TEST_S)  # ends this process
        for _, passed, _ in self._play(tests):
            if not passed:
                return 1
            signal.alarm(TEST_S)
        return 0

    def _replaced(self, defect: Defect) -> Changes | None:
        """Return the functions to change, with their new code.

        None if the defect shows on import.
        """
        if any(
            line in self._on_import.get(defect.path, ())
            for where in defect.lines[:2]
            for line in where
        ):
            return None
        path = str(self._project.root / defect.path)
        before = compile(Path(path).read_bytes(), path, "exec", dont_inherit=True)
        after = compile(defect.source, path, "exec", dont_inherit=True)
        if _outline(before) != _outline(after):
            return None
        old, new = [*_codes(before)], [*_codes(after)]
        if len(old) != len(new):
            return None
        pairs = [
            (this, that)
            for (this, is_inner), (that, _) in zip(old, new, strict=True)
            if this != that and (this in self._functions or not is_inner)
        ]
        if any(
            this.co_freevars != that.co_freevars or this not in self._functions
            for this, that in pairs
        ):
            return None
        return [(function, that) for this, that in pairs for function in self._functions[this]]

    def _try_afresh(self, defect: Defect, tests: Sequence[str]) -> int:
        copy = Path(tempfile.gettempdir())
        for package in PACKAGES:
            if (self._project.root / package).is_dir():
                shutil.copytree(self._project.root / package, copy / package)
        (copy / defect.path).write_bytes(defect.source)
        Path(cache_from_source(copy / defect.path)).unlink(
            missing_ok=True
        )  # mtime and size may match
        paths = os.pathsep.join(str(copy / package) for package in PACKAGES)
        os.environ |= {"PYTHONPATH": paths, "PYTHONDONTWRITEBYTECODE": "1"}
        # collecting takes longer than most tests,
        # so begin with the files that reach most of the module
        files = sorted(
            {*map(_file, tests)},
            key=lambda file: (-len(self._map[file].lines.get(defect.path, ())), file),
        )
        for batch in filter(None, (files[:LIKELY], files[LIKELY:])):
            chosen = [test for test in tests if _file(test) in batch]
            if code := subprocess.run(
                [sys.executable, "-m", "pytest", *FLAGS, "-x", *chosen], check=False
            ).returncode:
                return code
        return 0


def _end(process: BaseProcess, folder: str) -> None:
    """End a fork and whatever its tests started: all of it is in one group."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid or 0, signal.SIGKILL)
    process.join()
    shutil.rmtree(folder, ignore_errors=True)


def _inside(job: Job, folder: str) -> None:
    """Do the job in this fork, in silence, with `folder` for temporary files."""
    os.setsid()
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, 1)
    os.dup2(nowhere, 2)
    tempfile.tempdir = os.environ["TMPDIR"] = folder
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
    os._exit(job.work(job.subject, *job.arguments))


def _file(test: str) -> str:
    return test.partition("::")[0]


def _codes(code: CodeType, *, is_inner: bool = False) -> Iterator[tuple[CodeType, bool]]:
    """Yield the functions that a module defines, in order, and whether they are inside another one.

    An inner function may already exist when tests begin: a scenario's `play`, for example.
    """
    for const in code.co_consts:
        if isinstance(const, CodeType):
            is_function = bool(const.co_flags & CO_OPTIMIZED)
            if is_function:
                yield const, is_inner
            yield from _codes(const, is_inner=is_inner or is_function)


def _outline(code: CodeType) -> object:
    """Return what a module does on import, apart from the functions it defines."""
    consts = [
        (_outline(const) if not const.co_flags & CO_OPTIMIZED else "function")
        if isinstance(const, CodeType)
        else repr(const)
        for const in code.co_consts
    ]
    return code.co_code, code.co_names, consts
