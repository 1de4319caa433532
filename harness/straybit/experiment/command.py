"""A command as the subject of a check:
judged by its exit code, its output, and what it leaves behind.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field
from functools import reduce
from io import BufferedRandom
from itertools import zip_longest
from operator import or_
from pathlib import Path
from tempfile import TemporaryFile

import msgspec

from straybit.experiment.failed_tests import FailedTest, first_failure, is_comparison
from straybit.experiment.runner import BASELINE_RUNS, Failure
from straybit.state.facts import Difference, StoredFacts, UsualFacts, expect, near
from straybit.state.facts import compare as differ
from straybit.state.sources import source_of

GRACE_S = 5.0
"""Time that a command gets to end after its limit, once its connections are closed.

Then it is killed.
"""

SLOW = 3
"""A command hangs if it takes this many times as long as usual, and `SPARE_S` more."""
SPARE_S = 2.0

PATIENCE_S = 30.0
"""How long the first command that hangs may go on, because it may have a timeout of its own."""

MAX_OUTPUT = 16_777_216
"""Number of bytes of output that are compared by line; the rest is compared by its digest."""

PRINTED = "output"
"""The name of what a command prints, among the things that are compared."""

_SPACING = re.compile(r"[\s+-]+")

_ERROR = re.compile(
    (
        r"error|fail|fatal|invalid|corrupt|mismatch|exception|cannot|can't|could not|unexpected|"
        r"abort|panic|warning"
    ),
    re.I,
)
"""What error messages say, if a command also prints other things on standard error."""

_CHECK = re.compile(
    r"\bTLS|\bSSL|checksum|\bcrc|\bdigest|\bhash\b|\bmd5\b|\bsha-?\d|\bhmac|\bMAC\b|signature|"
    r"ciphertext|"
    r"corrupted on transfer|integrity(?!Error)",
    re.I,
)
"""What error messages say if a checksum, a signature or encryption noticed.

Any other bit would be noticed as well.
"""


class Output(msgspec.Struct, frozen=True):
    """How a command ended, what it printed, and the lines on standard error."""

    code: int
    text: str = ""
    errors: tuple[str, ...] = ()


class UsualOutput(msgspec.Struct, frozen=True):
    """What unharmed runs have in common.

    `errors` are their lines on standard error, with `*` for numbers.
    `alarms` counts the words there that would otherwise indicate an error.
    """

    code: int
    printed: UsualFacts
    errors: frozenset[str]
    alarms: Counter[str]

    @classmethod
    def of(cls, outputs: Sequence[Output]) -> UsualOutput:
        """Compare unharmed runs, at least one."""
        printed = expect([{PRINTED: output.text} for output in outputs])
        assert printed is not None
        errors = frozenset(
            _general(line) for output in outputs for line in output.errors if line.strip()
        )
        return cls(outputs[-1].code, printed, errors, reduce(or_, map(_alarms, outputs)))


@dataclass(repr=False)  # the command and its environment may have passwords
class CommandRunner:
    """Runs one command repeatedly; see `runner.Runner`.

    `ignore` has patterns to remove from the output,
    and from what the command leaves behind, before it is compared.
    `folder`, if given, is emptied before each run.
    The command leaves its data there, and in `stored_in`:
    any place that `source_of` can read.
    With `is_test`, a failure of the command does not count as noticing:
    test suites fail because they compare results.

    A command with a flip may take `limit_s`, by default a few times as long as usual.
    The first one that takes longer gets `patience_s` more.
    If it ends by itself, others may take as long.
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
    max_output: int = MAX_OUTPUT

    def __post_init__(self) -> None:
        self.environment = {**os.environ, **self.environment}
        self.sources = [
            source_of(where) for where in (self.folder, self.stored_in) if where is not None
        ]
        self.usual_s = 0.0
        self.runs = 0
        self.outputs: list[Output] = []
        self.model: UsualOutput | None = None

    def prepare(self, subject: str) -> Failure | None:
        """Empty the folder. Before the third unharmed run, wait for the next second of the clock.

        Otherwise all unharmed runs might print the same time,
        which would then look like a constant result.
        """
        if self.runs == BASELINE_RUNS - 1:
            time.sleep(1 - time.time() % 1)
        self.runs += 1
        if self.folder is not None:
            for top, folders, _ in os.walk(
                self.folder
            ):  # a flip may have taken away the owner's permissions
                for inner in (Path(top, name) for name in folders):
                    if not inner.is_symlink():
                        inner.chmod(0o700)
            shutil.rmtree(self.folder, ignore_errors=True)
            self.folder.mkdir(parents=True)
        return None

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the command and compare it with its unharmed runs, which come first."""
        began = time.monotonic()
        is_unharmed = self.runs <= BASELINE_RUNS + bool(self.sources)  # see `CheckSession.record`
        output = self._run(
            limit_s if is_unharmed else self.limit_s or SLOW * self.usual_s + self.spare_s, cut
        )
        if output is None:
            return Failure(what="did not end", notices=True)
        if is_unharmed:
            self.usual_s = max(self.usual_s, time.monotonic() - began)
            self.outputs.append(output)
            self.model = UsualOutput.of(self.outputs)
            return None if output.code == 0 else compare(UsualOutput.of([Output(0)]), output)
        assert self.model is not None
        return compare(self.model, output, is_test=self.is_test)

    @property
    def is_impartial(self) -> bool:
        """Return whether the command does not know the right values."""
        return not self.is_test

    @property
    def printed(self) -> UsualFacts | None:
        """What unharmed runs printed; None for tests, of whose output nothing is compared."""
        return None if self.is_test or self.model is None else self.model.printed

    def state(self) -> StoredFacts | None:
        """Return what the command left behind. Raises StateError."""
        if not self.sources:
            return None
        facts = (fact for source in self.sources for fact in source().items())
        return {
            name: self._strip(value) if isinstance(value, str) else value for name, value in facts
        }

    def _strip(self, text: str) -> str:
        """Remove what is to be ignored."""
        for pattern in self.ignore:
            text = pattern.sub("", text)
        return text

    def finish(self, limit_s: float, cut: Callable[[], None]) -> None:
        """Do nothing: the next run empties the folder."""

    def renew(self) -> None:
        """Do nothing: every run is a new process."""

    def _run(self, limit_s: float, cut: Callable[[], None]) -> Output | None:
        """Run the command and return its output; None if it had to be killed."""
        with TemporaryFile() as out, TemporaryFile() as err:
            process = subprocess.Popen(
                self.command,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=err,
                start_new_session=True,
            )
            try:
                with suppress(subprocess.TimeoutExpired):
                    process.wait(limit_s)
                if process.returncode is None and not self._ends_by_itself(process, limit_s):
                    cut()
                code = process.wait(self.grace_s)
            except subprocess.TimeoutExpired:
                return None
            finally:
                with suppress(ProcessLookupError, PermissionError):
                    os.killpg(
                        process.pid, signal.SIGKILL
                    )  # with all processes that the command left running
                process.wait()
            return Output(code, self._text(out), tuple(self._text(err).split("\n")))

    def _ends_by_itself(self, process: subprocess.Popen[bytes], limit_s: float) -> bool:
        """Return whether a command that takes too long ends by itself.

        Only the first one gets time for that.
        """
        patience_s = self.patience_s if self.limit_s is None else 0.0
        self.patience_s = 0.0
        began = time.monotonic()
        with suppress(subprocess.TimeoutExpired):
            process.wait(patience_s)
            self.limit_s = SLOW * (limit_s + time.monotonic() - began)
        return process.returncode is not None

    def _text(self, file: BufferedRandom) -> str:
        file.seek(0)
        text = file.read(self.max_output).decode("utf-8", "backslashreplace")
        if os.fstat(file.fileno()).st_size > self.max_output:
            text += f"\nthe rest has SHA-256 {hashlib.file_digest(file, 'sha256').hexdigest()}"
        return self._strip(text)


def require_program(name: str) -> None:
    """Raise ValueError unless a program of that name can be run."""
    if shutil.which(name) is None:
        raise ValueError(f"there is no command {name!r}; check its name, and PATH")


def compare(model: UsualOutput, output: Output, *, is_test: bool = False) -> Failure | None:
    """Return how `output` differs from unharmed runs.

    The command noticed the corruption if it ends with another exit code
    or reports an error that they do not report.
    If it is a test, only its exit code matters,
    and it may have noticed only because it compared a result.
    """
    if is_test:
        return None if output.code == model.code else _describe_failed_suite(model, output)
    complaint = _complaint(model, output)
    if output.code != model.code:
        what = f"ended with exit code {output.code}{f': {complaint}' if complaint else ''}"
        return Failure(what=what, notices=True, by_check=_is_check(complaint))
    if complaint:
        return Failure(what=f"said {complaint!r}", notices=True, by_check=_is_check(complaint))
    for difference in differ(model.printed, {PRINTED: output.text}):
        return Failure(
            what="printed {} instead of {}".format(*near(*_first_real_change(difference))),
            silent=True,
        )
    return None


def _describe_failed_suite(model: UsualOutput, output: Output) -> Failure:
    """Describe a failed test suite by its first failed test, or else by its error message."""
    first = first_failure([*output.text.split("\n"), *output.errors])
    if first is None:
        why = _complaint(model, output)
        first = FailedTest("", why, compared=not why or is_comparison(why))
    what = f"{first.name} failed" if first.name else f"ended with exit code {output.code}"
    return Failure(
        what=f"{what}{f': {first.why}' if first.why else ''}", notices=not first.compared
    )


def _complaint(model: UsualOutput, output: Output) -> str:
    """Return the most informative error message that unharmed runs do not print.

    An empty string if there is none.
    If they print something on standard error,
    such as progress, only additional words about errors count:
    the usual lines may quote a flipped value, or the name of a temporary file.
    """
    new = [
        line.strip()
        for line in output.errors
        if line.strip() and _general(line) not in model.errors
    ]
    errors = [line for line in new if _ERROR.search(line)]
    if model.errors and output.code == model.code and _alarms(output) <= model.alarms:
        return ""
    return next(filter(_is_check, new), (errors or new or [""])[0])


def _alarms(output: Output) -> Counter[str]:
    return Counter(word.lower() for line in output.errors for word in _ERROR.findall(line))


def _is_check(complaint: str) -> bool:
    return _CHECK.search(complaint) is not None


def _general(line: str) -> str:
    return re.sub(r"\d+", "*", line.strip())


def _first_real_change(difference: Difference) -> tuple[str, str]:
    """Return the first line that differs in more than its spacing,
    as one wider value changes every line of a table.
    """
    found, right = (
        value if isinstance(value, str) else "" for value in (difference.found, difference.right)
    )
    pairs = zip_longest(found.split("\n"), right.split("\n"), fillvalue="")
    lines = [(now, was) for now, was in pairs if now != was] or [(found, right)]
    return next(
        ((now, was) for now, was in lines if _SPACING.sub("", now) != _SPACING.sub("", was)),
        lines[0],
    )
