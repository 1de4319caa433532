"""The driver for a command, which saves the runs that a conclusive result makes unnecessary."""

from __future__ import annotations

import msgspec

from straybit.apps.scan.command.proof import shows_flip
from straybit.apps.scan.driver import NOT_RUN, CheckDriver
from straybit.apps.scan.observation import SubjectRun
from straybit.apps.scan.tracing.explain import TracedFlip
from straybit.backends.signals import TimeLimit
from straybit.engine.capture.advertised import refuse_detours
from straybit.engine.capture.proxy_links import ProxyLinks
from straybit.engine.experiment.command import CommandRunner
from straybit.engine.experiment.model import Probe


class CommandDriver(CheckDriver):
    """Postpones the run without a flip for as long as each result shows only its own flip.

    Such a result also proves that no earlier flip has left anything behind.
    Call `finish` after the last flip. It and `run` raise TimeLimitReached.
    """

    def __init__(self, links: ProxyLinks, runner: CommandRunner, time_limit: TimeLimit) -> None:
        super().__init__(links, runner, None)
        self._command = runner
        self._time_limit = time_limit
        self._is_restore_due = False

    def run(self, probe: Probe[TracedFlip]) -> SubjectRun:
        """See CheckDriver."""
        with self._time_limit.enforced():
            return super().run(probe)

    def finish(self, subject: str) -> None:
        """Do the postponed run without a flip, so that the server is left with the right data."""
        if self._is_restore_due and subject in self.recordings:
            with self._time_limit.enforced():
                self.restore(subject)

    def restore(self, subject: str) -> None:
        """See CheckDriver."""
        super().restore(subject)
        self._is_restore_due = False

    def _run_baselines(self, subject: str, times: int) -> list[SubjectRun]:
        runs = super()._run_baselines(subject, times)
        for run in runs:
            refuse_detours(run.exchange.messages)
        return runs

    def _restore_after(self, subject: str, run: SubjectRun) -> SubjectRun:
        if shows_flip(run, [*self._command.wrong_output, *run.wrong_facts]):
            self._is_restore_due = True
            return msgspec.structs.replace(run, shows_flip=True)
        follows_unrestored_flip = self._is_restore_due
        super()._restore_after(subject, run)
        if follows_unrestored_flip and subject not in self.recordings:
            return NOT_RUN  # the lasting damage may be that of the earlier flip
        return run
