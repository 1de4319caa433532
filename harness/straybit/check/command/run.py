"""Check a command: run it through the proxy without a flip, and then with flips."""

from __future__ import annotations

import gc
import os
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from straybit.capture.addresses import with_address
from straybit.capture.link_names import is_down
from straybit.capture.proxy_links import ProxyLinks
from straybit.check.command.ignore import advise_on_varying_lines
from straybit.check.command.passed_on import as_a_whole, passed_on
from straybit.check.command.settings import CommandSettings
from straybit.check.gates import flip_baseline
from straybit.check.repeat import flips_to_repeat
from straybit.check.result import CheckResult, Repetition
from straybit.check.session import CheckSession
from straybit.check.worst_findings import confirm
from straybit.experiment.command import PATIENCE_S, CommandRunner
from straybit.state.facts import BaselineFacts
from straybit.targets.command import filled

HANG_SHARE_OF_TIME = 0.2
"""Share of `--time` that the first hung command may keep running."""


class CommandCheck:
    """The check of one command. `scratch` is an empty folder, and `say` prints a remark."""

    def __init__(
        self,
        settings: CommandSettings,
        links: ProxyLinks,
        scratch: Path,
        say: Callable[[str], None],
    ) -> None:
        self._settings = settings
        self._say = say
        self._name = Path(settings.words[0]).name
        self._runner = _create_runner(settings, links, scratch)
        self._session = CheckSession(links, self._runner, seed=settings.seed)

    def record(self) -> None:
        """Do the baseline runs. Raises ValueError if they fail, or send nothing to flip."""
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
        self._say(
            f"{self._name} takes {recording.took_s:.2g} s "
            f"and exchanges {len(recording.targets)} messages with its server"
        )
        for baseline in self._baseline_results():
            for advice in advise_on_varying_lines(baseline):
                self._say(advice)
        if self._settings.repeat is None:
            session.recordings[self._name] = as_a_whole(recording)
        gc.freeze()  # stop the collector from rescanning millions of long-lived recorded objects

    def flip(self, on_repetition: Callable[[Repetition], None]) -> None:
        """Flip bits, and pass on each result. Raises ValueError if `--repeat` matches nothing."""
        self._session.on_repetition = on_repetition
        if self._settings.repeat is None:
            self._flip_values()
            return
        flips = flips_to_repeat(self._settings.repeat, self._session.targets())
        if not flips:
            raise ValueError(f"{self._name} does not send the message that --repeat names")
        for flip in flips:
            self._session.add(self._session.repeat(flip))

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

    def _flip_values(self) -> None:
        """Flip the baseline's values, then the data that the command passes on, then the rest."""
        session = self._session
        settings = self._settings
        began = time.monotonic()

        def time_left_s() -> float | None:
            if settings.time_s is None:
                return None
            return max(0.0, began + settings.time_s - time.monotonic())

        data = passed_on(session.recordings[self._name], self._baseline_results())
        if settings.baseline is not None:
            flip_baseline(session, settings.baseline, time_left_s())
        max_repetitions = len(session.repetitions) + settings.flips
        session.run(settings.flips, time_left_s(), among=data.targets)
        session.run(max_repetitions - len(session.repetitions), time_left_s())

        was_skipped = self._name not in session.recordings
        if was_skipped and session.states[self._name] is not None:
            self._say(
                f"A flip left data behind that {self._name} does not replace, "
                "so the check ended early. "
                "Let COMMAND begin by removing everything, for example with FLUSHALL or DROP TABLE."
            )
        elif time_left_s() != 0:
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
    )
