"""Check a command: run it through the proxy without a flip, and then with flips."""

from __future__ import annotations

import gc
import os
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from straybit.apps.scan.command.driver import CommandDriver
from straybit.apps.scan.command.ignore import advise_on_varying_lines
from straybit.apps.scan.command.passed_on import as_a_whole, passed_on
from straybit.apps.scan.command.settings import CommandSettings
from straybit.apps.scan.former_wires import names_former_data
from straybit.apps.scan.gates import flip_baseline
from straybit.apps.scan.repeat import flips_to_repeat
from straybit.apps.scan.result import CheckResult, Repetition
from straybit.apps.scan.session import CheckSession
from straybit.apps.scan.worst_findings import confirm
from straybit.backends.signals import TimeLimit, TimeLimitReached
from straybit.engine.capture.addresses import with_address
from straybit.engine.capture.link_names import is_down
from straybit.engine.capture.message_names import FORMERLY_UNKNOWN_COMMAND_WIRES
from straybit.engine.capture.proxy_links import ProxyLinks
from straybit.engine.capture.unread import SAMPLED_ROWS
from straybit.engine.experiment.command import PATIENCE_S, CommandRunner
from straybit.engine.experiment.progress import RunProgress
from straybit.engine.state.facts import BaselineFacts
from straybit.targets.command import filled
from straybit_faults.flip import Flip

HANG_SHARE_OF_TIME = 0.2
"""Share of `--time` that the first hung command may keep running."""

RESERVED_RUNS = 2
"""No flip begins unless there is time for this many runs: its own, and one that restores."""

_NO_TIME = "the time was over before the first flip; allow more with --time"


class CommandCheck:
    """The check of one command. `scratch` is an empty folder.

    `began` is the monotonic time from which the settings' `time_s` counts.
    """

    def __init__(
        self,
        settings: CommandSettings,
        links: ProxyLinks,
        scratch: Path,
        progress: RunProgress,
        *,
        began: float,
    ) -> None:
        self._settings = settings
        self._progress = progress
        self._say = progress.say
        self._deadline = None if settings.time_s is None else began + settings.time_s
        self._time_limit = TimeLimit(self._time_left_s())
        self._name = Path(settings.words[0]).name
        if names_former_data(settings.repeat, settings.baseline):
            links.read_as_unknown(FORMERLY_UNKNOWN_COMMAND_WIRES)
        self._runner = _create_runner(settings, links, scratch)
        self._driver = CommandDriver(links, self._runner, self._time_limit)
        self._session = CheckSession(links, self._runner, seed=settings.seed, driver=self._driver)

    def record(self) -> None:
        """Do the baseline runs. Raises ValueError if they fail, or send nothing to flip."""
        self._progress.activity = f"Running {self._name} without a flip"
        try:
            with self._time_limit.enforced():
                self._record()
        except TimeLimitReached:
            raise ValueError(_NO_TIME) from None

    def _record(self) -> None:
        session = self._session
        session.record([self._name])
        if session.skipped:
            for host, port in self._settings.servers.addresses:
                if is_down(host, port):
                    raise ValueError(f"nothing listens on {host}:{port}")
            raise ValueError(f"{self._name} {session.skipped[0].why}")
        if not session.targets():
            raise ValueError(
                f"{self._name} sent nothing to the server that could be flipped; "
                "does it use the address it is given?"
            )

        recording = session.recordings[self._name]
        sampled = " (a sample)" if self._is_sampled() else ""
        self._say(
            f"{self._name} takes {recording.took_s:.2g} s "
            f"and exchanges {len(recording.targets)} messages{sampled} with its server"
        )
        self._progress.activity = f"Reading the result of {self._name}"
        for baseline in self._baseline_results():
            for advice in advise_on_varying_lines(baseline):
                self._say(advice)
        if self._settings.repeat is None:
            session.recordings[self._name] = as_a_whole(recording)
        gc.freeze()  # stop the collector from rescanning millions of long-lived recorded objects

    def needs_all_rows(self) -> bool:
        """Return whether `--repeat` may name a row that is not in the sample."""
        repeat = self._settings.repeat
        if repeat is None or not self._is_sampled():
            return False
        return not flips_to_repeat(repeat, self._session.targets())

    def flip(self, on_repetition: Callable[[Repetition], None]) -> None:
        """Flip bits, and pass on each result.

        Raises ValueError if `--repeat` matches nothing, or if there is no time for a single flip.
        """
        session = self._session

        def count(repetition: Repetition) -> None:
            on_repetition(repetition)
            self._show_flips()

        session.on_repetition = count
        try:
            if self._settings.repeat is None:
                self._flip_values()
            else:
                self._repeat(self._settings.repeat)
            self._progress.activity = f"Running {self._name} once more without a flip"
            self._driver.finish(self._name)
        except TimeLimitReached:
            self._say(f"--time stopped {self._name}. The server may still have data from a flip.")
        if not session.repetitions and self._time_for_flips_s() == 0:
            raise ValueError(_NO_TIME)
        if self._name not in session.recordings and session.states[self._name] is not None:
            self._say(
                f"A flip left data behind that {self._name} does not replace, "
                "so the check ended early. "
                "Let COMMAND begin by removing everything, for example with FLUSHALL or DROP TABLE."
            )

    def result(self) -> CheckResult:
        """Return the result so far."""
        result = self._session.result()
        output = self._runner.printed
        ignored_output = () if output is None else output.ignored
        return msgspec.structs.replace(
            result, command=self._settings.arguments, ignored=(*ignored_output, *result.ignored)
        )

    def _baseline_results(self) -> list[BaselineFacts]:
        """Return what the baseline runs printed and left behind, as far as it is compared."""
        results = (self._runner.printed, self._session.states[self._name])
        return [result for result in results if result is not None]

    def _is_sampled(self) -> bool:
        unread = self._session.recordings[self._name].unread
        return any(part.reason == SAMPLED_ROWS for part in unread)

    def _show_flips(self) -> None:
        done = len(self._session.repetitions)
        self._progress.activity = f"Flipping: {done} of at most {self._settings.flips} done"

    def _time_left_s(self, reserved_s: float = 0.0) -> float | None:
        if self._deadline is None:
            return None
        return max(0.0, self._deadline - reserved_s - time.monotonic())

    def _time_for_flips_s(self) -> float | None:
        recording = self._session.recordings.get(self._name)
        return self._time_left_s(0.0 if recording is None else RESERVED_RUNS * recording.took_s)

    def _repeat(self, repeat: Flip) -> None:
        flips = flips_to_repeat(repeat, self._session.targets())
        if not flips:
            raise ValueError(f"{self._name} does not send the message that --repeat names")
        self._progress.activity = "Repeating the flip"
        for flip in flips:
            self._session.add(self._session.repeat(flip))

    def _flip_values(self) -> None:
        """Flip the baseline's values, then the data that the command passes on, then the rest."""
        session = self._session
        settings = self._settings
        time_left_s = self._time_for_flips_s
        with self._time_limit.enforced():
            data = passed_on(session.recordings[self._name], self._baseline_results())
        self._show_flips()
        if settings.baseline is not None:
            flip_baseline(session, settings.baseline, time_left_s())
        max_repetitions = len(session.repetitions) + settings.flips
        session.run(settings.flips, time_left_s(), among=data.targets)
        session.run(max_repetitions - len(session.repetitions), time_left_s())

        if time_left_s() != 0:
            self._progress.activity = "Repeating the worst findings"
            confirm(session)


def _create_runner(settings: CommandSettings, links: ProxyLinks, scratch: Path) -> CommandRunner:
    """Return a runner whose command connects to the proxy instead of its servers."""
    uses_folder = any("{dir}" in word for word in settings.words)
    folder = scratch / "dir" if uses_folder else None
    placeholders: dict[str, object] = {"dir": folder}
    if settings.servers.named is not None:
        placeholders["host"], placeholders["port"] = links.through(*settings.servers.named)
    environment = {
        variable: with_address(os.environ[variable], links.through(*address))
        for variable, address in settings.servers.by_variable.items()
    }
    patience_s = PATIENCE_S
    if settings.time_s is not None:
        patience_s = min(patience_s, HANG_SHARE_OF_TIME * settings.time_s)
    return CommandRunner(
        filled(settings.words, **placeholders),
        environment=environment,
        ignore=settings.ignore,
        stored_in=settings.state,
        folder=folder,
        is_test=settings.is_test,
        limit_s=settings.timeout_s,
        patience_s=patience_s,
        streams=True,
    )
