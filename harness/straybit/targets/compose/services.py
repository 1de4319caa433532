"""The running services of a compose application:
their health, their complaints, and the data that they hold.
"""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress

import msgspec

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import Containers, service_of
from straybit.backends.containers.engine import EngineError
from straybit.state.lines import UsualLines
from straybit.target import Exit
from straybit.targets.compose.application import READY_S, Application
from straybit.targets.compose.hints import Hints

LONGEST = 100
"""Maximum length of a line that is shown."""

_VARYING = re.compile(r"\b(?=\w*\d)\w+|\b[a-f]{4}\b")
_COMPLAINT = re.compile(
    r"error|exception|invalid|mismatch|corrupt|wrong|fail|refus|reject|denied|warn|fatal|panic"
    r"|\bbad\b|damaged|discard|incorrect|malformed|not match",
    re.IGNORECASE,
)


class Complaint(msgspec.Struct, frozen=True):
    """A complaint of a service, at a time of the engine's wall clock.

    `code` is that of an error in an answer.
    """

    service: str
    words: str
    at: float = 0.0
    code: str = ""

    @property
    def kind(self) -> tuple[str, str]:
        """What repetitions have in common: the service, and the words without numbers and ids."""
        return self.service, self.code or _VARYING.sub("0", self.words)

    @property
    def brief(self) -> str:
        """The words; of a long line, those around the complaint."""
        found = _COMPLAINT.search(self.words)
        start = max(0, min(found.start() - LONGEST // 3 if found else 0, len(self.words) - LONGEST))
        return self.words[start : start + LONGEST]


class ComposeServices(Containers):
    """The containers of an application that is behind proxies. Methods raise BackendError.

    `names` are those of the containers under test: not the proxies, and no job that has finished.
    """

    def __init__(self, application: Application, hints: Hints) -> None:
        super().__init__(application.engine, application.label, harness=application.added.proxies)
        self.application = application
        self.hints = hints
        self.usual: dict[str, UsualLines] = {}
        """What each service with a `state` holds after a run without a fault."""
        self._signalled: set[str] = set()
        self.find()
        self.watch()
        self.names = [
            name for name in self._containers if service_of(name) in application.model["services"]
        ]
        self.forget_finished()
        self._read = {
            name: max(self.log(name, tail=1), default=(0.0, ""))[0] for name in self.names
        }

    def _event(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "kill":
            self._signalled.add(name)
        elif kind == "start":
            self._signalled.discard(name)
        super()._event(kind, name, attributes, t)

    def cause(self, name: str, status: int) -> str:
        """See ExitTracker.

        A service may also give up with status 0; the engine tells whether somebody has stopped it.
        """
        return (
            "somebody else stopped it"
            if name in self._signalled
            else super().cause(name, status or 1)
        )

    def forget_finished(self) -> None:
        """Ignore the containers that have ended before the first fault, such as a migration."""
        self.names = [name for name in self.names if self.ended(name) is None]

    def complaints(self) -> Iterator[Complaint]:
        """Yield the lines since the last call that match the service's `notices`,
        or else speak of an error.
        """
        for name in self.names:
            service = service_of(name)
            pattern = self.hints.notices.get(service)
            for at, line in self.log(name, after=self._read[name]):
                self._read[name] = max(at, self._read[name])
                if (
                    re.search(pattern, line)
                    if pattern
                    else _COMPLAINT.search(line) and not line[0].isspace()
                ):
                    yield Complaint(service, self.application.secrets.mask(line.strip()), at)

    def last_line(self, exit: Exit) -> str:
        """Return the last line that a container wrote before it ended.

        It may have been started again since.
        """
        with suppress(EngineError):
            for at, line in reversed(
                self.log(exit.service, tail=200) if exit.service in self.names else []
            ):
                if line.strip() and time.time() - at >= time.monotonic() - exit.t:
                    return self.application.secrets.mask(line.strip())[:LONGEST]
        return ""

    def revive(self, restart: Collection[str] = ()) -> None:
        """Start the containers that have ended, and restart those of the services `restart`."""
        self.restart(
            [name for name in self.names if service_of(name) in restart or not self.running(name)]
        )

    def restart(self, names: Collection[str]) -> None:
        """Stop containers, start them again, and wait until they are healthy."""
        for name in names:
            self.terminate(name)
            self.start(name)
        LIVE.wait_until(
            lambda: not any(self.trouble(name) for name in names if self.running(name)), READY_S
        )

    def reset(self) -> None:
        """Run the commands that prepare a run of the test."""
        for service, command in self.hints.reset.items():
            self.shell(service, command)

    def print_state(self) -> dict[str, str]:
        """Return the output of each `state` command."""
        return {
            service: self.shell(service, command) for service, command in self.hints.state.items()
        }

    def learn_state(self, before: Mapping[str, str], after: Mapping[str, str]) -> None:
        """Set `usual` from the output after two runs without a fault.

        Raises TargetError if they disagree.
        """
        self.usual = {
            name: UsualLines(before[name], after[name], is_reset=bool(self.hints.reset))
            for name in after
        }

    def read_state(self, service: str) -> Counter[str]:
        """Return the lines that a service holds now, to be compared with the usual ones."""
        return self.usual[service].count(self.shell(service, self.hints.state[service]))

    def shell(self, service: str, command: str) -> str:
        """Run a command in a service and return its output."""
        try:
            return self.execute(service, ["sh", "-c", command])
        except EngineError as error:
            raise EngineError(self.application.secrets.mask(str(error))) from None
