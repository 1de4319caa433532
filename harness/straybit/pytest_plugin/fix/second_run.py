"""Run some tests again, in a process of pytest that has the plugin `patched`."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

import pytest

from straybit.apps.scan.pytest.options import SEED, on_command_line
from straybit.backends.threads import DeferredSignals
from straybit.journal.fixes import Move
from straybit.journal.records import SuiteTest
from straybit.pytest_plugin.commands import list_kept_arguments
from straybit.pytest_plugin.fix.plan import OPTION, PlanFolder
from straybit.pytest_plugin.options import OPTIONS
from straybit.report.write import load_result
from straybit.waiting import waiting_for

POLL_S = 0.5
_PLUGIN = "straybit.pytest_plugin.fix.patched"


@dataclass(frozen=True, kw_only=True)
class SecondRun:
    """The results of the extra pytest run that tries a suggested fix.

    They are the fix's effect on each copy, the `tests`, and the `last_line` that pytest printed.
    """

    moves: Sequence[Move]
    tests: Sequence[SuiteTest]
    last_line: str


def run_again(config: pytest.Config, folder: PlanFolder, tests: Sequence[str]) -> SecondRun:
    """Run failed tests again in a new pytest process, with a suggested fix applied.

    `tests` are arguments of pytest. Raises OSError.
    After KeyboardInterrupt, it stops the run, and waits until that has removed its copies.
    """
    log = folder.path / "output.txt"
    command = [sys.executable, "-m", "pytest", *tests, *_list_options(config, folder)]
    process = None
    try:
        with log.open("wb") as output, DeferredSignals():
            process = subprocess.Popen(
                command,
                cwd=config.invocation_params.dir,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # so that it gets only one signal
            )
        _follow(process, folder)
    finally:
        if process is not None and process.poll() is None:
            process.terminate()
            with waiting_for("the copy to be removed"):
                process.wait()

    results: Sequence[SuiteTest] = ()
    with suppress(FileNotFoundError):
        results = load_result(folder.report).tests
    last_line = log.read_text(errors="replace").strip().rpartition("\n")[2]
    return SecondRun(moves=folder.read_moves(), tests=results, last_line=last_line.strip("= "))


def _follow(process: subprocess.Popen[bytes], folder: PlanFolder) -> None:
    with waiting_for("the fix to be applied to a copy, and its data to be compared"):
        while process.poll() is None and not folder.read_moves():
            with suppress(subprocess.TimeoutExpired):
                process.wait(POLL_S)
    with waiting_for("the failed tests to run again"):
        process.wait()


def _list_options(config: pytest.Config, folder: PlanFolder) -> Iterator[str]:
    """Yield the command-line options of the extra pytest run that tries a suggested fix.

    Later options win, so that run writes none of the files that the first one has written.
    """
    yield from list_kept_arguments(config)
    yield from on_command_line(config, *(name for name, _, _ in OPTIONS))
    yield f"--rootdir={config.rootpath}"
    yield from ("-p", _PLUGIN, f"{OPTION}={folder.path}")
    yield from ("--straybit-no-fix", f"--straybit-seed={config.stash[SEED]}", "--maxfail=0")
    yield f"--straybit-report={folder.report}"
    yield f"--straybit-replay-file={folder.path / 'replay.txt'}"
    if config.pluginmanager.has_plugin("cacheprovider"):
        yield f"--override-ini=cache_dir={folder.path / 'cache'}"
    if config.getoption("xmlpath", None):
        yield f"--junitxml={folder.path / 'junit.xml'}"
    if hasattr(config.option, "numprocesses"):
        yield "-n0"  # one test takes over the fixed copy of another
