"""The options of a run of `straybit follow`, and the command lines that repeat it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from straybit.quoting import gate
from straybit.targets.compose.choice import ApplicationChoice
from straybit.targets.compose.hints import Hints


@dataclass(frozen=True, kw_only=True)
class FollowOptions:
    """The options that decide what is flipped. `test` is the user's command."""

    test: Sequence[str]
    application: ApplicationChoice = field(default_factory=ApplicationChoice)
    through: Sequence[str] = ()
    hints: Hints = field(default_factory=Hints)
    value: str | None = None
    seed: int = 0
    repeat: str | None = None
    late_s: float | None = None

    def command_line(self) -> str:
        """Return the command for a run with these options, with secrets masked."""
        return gate.quote_command(["straybit", "follow", *self._words(), "--", *self.test])

    def command_for_hop(self, value: str, hop_id: str) -> str:
        """Return the command that repeats one hop. It has no address, so ports may change."""
        return replace(self, value=value, repeat=hop_id).command_line()

    def _words(self) -> Iterator[str]:
        if self.repeat:
            yield from ("--repeat", self.repeat)
        if self.value:
            yield from ("--follow", str(self.value))
        if self.seed:
            yield from ("--seed", str(self.seed))
        if self.late_s is not None:
            yield from ("--wait", f"{self.late_s:g}s")
        repeatable = {
            "--file": self.application.files,
            "--container": self.application.containers,
            "--label": self.application.labels,
            "--through": self.through,
            "--reset": _pairs(self.hints.reset),
            "--state": _pairs(self.hints.state),
            "--notices": _pairs(self.hints.notices),
            "--may-damage": self.hints.may_damage,
            "--may-restart": self.hints.may_restart,
        }
        for option, values in repeatable.items():
            for value in values:
                yield from (option, value)


def _pairs(by_service: dict[str, str]) -> list[str]:
    return [f"{service}={text}" for service, text in by_service.items()]
