"""Run a command as the subject of an experiment."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field
from io import BufferedRandom
from pathlib import Path
from tempfile import TemporaryFile

from straybit.engine.experiment.command_output import BaselineOutput, Output, compare
from straybit.engine.experiment.failure_kinds import FailureKind, classify_failure
from straybit.engine.experiment.process_guard import guarded_process
from straybit.engine.experiment.runner import BASELINE_RUNS, Failure
from straybit.engine.state.difference import Difference
from straybit.engine.state.facts import BaselineFacts, FactValue, StoredFacts
from straybit.engine.state.large import LARGE_BYTES, LargeContent
from straybit.engine.state.sources import source_of
from straybit.quoting import gate

GRACE_S = 5.0
"""How long a command that hangs may take to exit once its connections are closed."""

SLOWDOWN_FACTOR = 3
"""A command hangs if it takes this many times as long as a baseline run, plus `SPARE_S`."""
SPARE_S = 2.0

PATIENCE_S = 30.0
"""Extra time for the first command that hangs, because it may have a timeout of its own."""

MAX_OUTPUT_BYTES = 16_777_216
"""This much output is held in memory if it is not compared as a stream; the rest is a digest."""


@dataclass(repr=False)  # the command and its environment may have passwords
class CommandRunner:
    """Runs one command repeatedly, and judges its exit code, output and stored data; see `Runner`.

    `ignore` has patterns that are removed from the output and the data before they are compared.
    The command stores its data in `folder`, which is emptied before each run,
    and in `stored_in`, which is any place that `source_of` can read.
    If `is_test` is true, a failure may be a failed assertion, which does not count as noticing.

    A run with a flip may take `limit_s`, by default a few times as long as a baseline run.
    The first run that takes longer gets `patience_s` extra seconds.
    If that run then exits by itself, the limit is raised for later runs.
    If `streams` is true, large outputs and files stay on disk; see `LargeContent`.
    For `spare_s`, `grace_s` and `max_output`, see the constants that are their defaults.
    """

    command: Sequence[str]
    _: KW_ONLY
    environment: Mapping[str, str] = field(default_factory=dict)
    ignore: Sequence[re.Pattern[str]] = ()
    stored_in: str | None = None
    folder: Path | None = None
    is_test: bool = False
    limit_s: float | None = None
    patience_s: float = PATIENCE_S
    spare_s: float = SPARE_S
    grace_s: float = GRACE_S
    max_output: int = MAX_OUTPUT_BYTES
    streams: bool = False

    def __post_init__(self) -> None:
        self.environment = {**os.environ, **self.environment}
        gate.learn_environment(self.environment.items())
        gate.learn_command(self.command)
        places = (self.folder, self.stored_in)
        self._sources = [
            source_of(place, streams=self.streams) for place in places if place is not None
        ]
        self._run_count = 0
        self._baseline_s = 0.0
        self._baseline_outputs: list[Output] = []
        self._baseline: BaselineOutput | None = None
        self.wrong_output: list[Difference] = []
        """How the output of the last run differs, if its exit code is the usual one."""
        self.failure_kind: FailureKind | None = None
        """Why the last run of a test ended with an error code, if it did."""

    @property
    def is_impartial(self) -> bool:
        """Whether the command does not know the right values."""
        return not self.is_test

    @property
    def printed(self) -> BaselineFacts | None:
        """What baseline runs printed; None for tests, whose output is not compared."""
        if self.is_test or self._baseline is None:
            return None
        return self._baseline.printed

    def prepare(self, subject: str) -> Failure | None:
        """Empty the folder."""
        if self._run_count == BASELINE_RUNS - 1:
            # Wait for the next second. Otherwise all baseline runs might print the same time,
            # which would then look like a constant result.
            time.sleep(1 - time.time() % 1)
        self._run_count += 1
        if self.folder is not None:
            _empty_folder(self.folder)
        return None

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the command and compare it with its baseline runs, which come first."""
        # The driver makes one more baseline run if there is stored data to compare.
        baseline_runs = BASELINE_RUNS + 1 if self._sources else BASELINE_RUNS
        is_baseline = self._run_count <= baseline_runs
        if not is_baseline:
            limit_s = self.limit_s or SLOWDOWN_FACTOR * self._baseline_s + self.spare_s

        self.wrong_output = []
        self.failure_kind = None
        began = time.monotonic()
        output = self._run(limit_s, cut)
        if output is None:
            return Failure(what="did not exit", notices=True)
        if self.is_test and output.code:
            self.failure_kind = classify_failure([*output.text.split("\n"), *output.errors])
        if is_baseline:
            return self._add_baseline_run(output, took_s=time.monotonic() - began)
        assert self._baseline is not None
        self._baseline_outputs.clear()  # large ones take room on disk
        return compare(
            self._baseline, output, is_test=self.is_test, on_difference=self.wrong_output.append
        )

    def state(self) -> StoredFacts | None:
        """Return the data that the command stored. Raises StateError."""
        if not self._sources:
            return None
        facts: dict[str, FactValue] = {}
        for source in self._sources:
            for name, value in source().items():
                if isinstance(value, LargeContent):
                    facts[name] = self._remove_ignored_from_large(value)
                else:
                    facts[name] = self._remove_ignored(value) if isinstance(value, str) else value
        return facts

    def finish(self, limit_s: float, cut: Callable[[], None]) -> None:
        """Do nothing: the next run empties the folder."""

    def renew(self) -> None:
        """Do nothing: every run is a new process."""

    def _add_baseline_run(self, output: Output, *, took_s: float) -> Failure | None:
        self._baseline_s = max(self._baseline_s, took_s)
        self._baseline_outputs.append(output)
        self._baseline = BaselineOutput.of(self._baseline_outputs)
        if output.code == 0:
            return None
        quiet_success = BaselineOutput.of([Output(0)])
        return compare(quiet_success, output)

    def _run(self, limit_s: float, cut: Callable[[], None]) -> Output | None:
        """Run the command and return its output; None if it had to be killed."""
        with TemporaryFile() as out, TemporaryFile() as err:
            with guarded_process(self.command, self.environment, stdout=out, stderr=err) as process:
                code = self._wait(process, limit_s, cut)
            if code is None:
                return None
            errors = tuple(self._read(err).split("\n"))
            is_large = os.fstat(out.fileno()).st_size > LARGE_BYTES
            if not is_large or not self.streams or self.is_test:
                return Output(code, self._read(out), errors)
            large = LargeContent(out.fileno(), is_text=True, head_bytes=self.max_output)
            return Output(code, errors=errors, large=self._remove_ignored_from_large(large))

    def _wait(
        self, process: subprocess.Popen[bytes], limit_s: float, cut: Callable[[], None]
    ) -> int | None:
        """Return the exit code; None if the command hangs even after its connections were cut."""
        with suppress(subprocess.TimeoutExpired):
            return process.wait(limit_s)
        if not self._exits_by_itself(process, limit_s):
            cut()
        with suppress(subprocess.TimeoutExpired):
            return process.wait(self.grace_s)
        return None

    def _exits_by_itself(self, process: subprocess.Popen[bytes], limit_s: float) -> bool:
        """Extend the timeout of the first slow run, and return whether the command exits."""
        patience_s = self.patience_s if self.limit_s is None else 0.0
        self.patience_s = 0.0
        began = time.monotonic()
        try:
            process.wait(patience_s)
        except subprocess.TimeoutExpired:
            return False
        self.limit_s = SLOWDOWN_FACTOR * (limit_s + time.monotonic() - began)
        return True

    def _read(self, file: BufferedRandom) -> str:
        file.seek(0)
        text = file.read(self.max_output).decode("utf-8", "backslashreplace")
        if os.fstat(file.fileno()).st_size > self.max_output:
            text += f"\nthe rest has SHA-256 {hashlib.file_digest(file, 'sha256').hexdigest()}"
        return self._remove_ignored(text)

    def _remove_ignored(self, text: str) -> str:
        for pattern in self.ignore:
            text = pattern.sub("", text)
        return text

    def _remove_ignored_from_large(self, content: LargeContent) -> LargeContent:
        """Apply the patterns to many lines at a time, since they may span several."""
        if not self.ignore or not content.is_text:
            return content
        texts = (
            chunk.decode(errors="surrogateescape")
            for chunk in content.whole_lines(MAX_OUTPUT_BYTES)
        )
        chunks = (self._remove_ignored(text).encode(errors="surrogateescape") for text in texts)
        return LargeContent.of(chunks, is_text=True, head_bytes=content.head_bytes)


def _empty_folder(folder: Path) -> None:
    # A flip may have taken away the owner's permissions.
    for parent, names, _ in os.walk(folder):
        for name in names:
            subfolder = Path(parent, name)
            if not subfolder.is_symlink():
                subfolder.chmod(0o700)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)


def require_program(name: str) -> None:
    """Raise ValueError unless a program of that name can be run."""
    if shutil.which(name) is None:
        raise ValueError(f"there is no command {name!r}; check its name, and PATH")
