"""The options that name a test and its application."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from straybit.engine.experiment.command import require_program
from straybit.targets.compose.containers.choice import ApplicationChoice
from straybit.targets.compose.description.description import Description


@dataclass(frozen=True, kw_only=True)
class SubjectOptions:
    """The user's command `test`, and the options that say where its application is."""

    test: Sequence[str]
    application: ApplicationChoice = field(default_factory=ApplicationChoice)
    through: Sequence[str] = ()
    description: Description = field(default_factory=Description)
    seed: int = 0
    keep_tls: bool = False
    in_place: bool = False
    """Whether faults may hit containers and data that existed before the run."""

    def validate(self) -> None:
        """Raise ValueError if the options contradict each other, or if the test cannot be run."""
        require_program(self.test[0])
        if not self.through:
            return
        if self.description.may_restart or self.application != ApplicationChoice():
            raise ValueError(
                "--file, --container, --label and --may-restart need containers. "
                "They cannot be used with --through."
            )
        if self.description.tls:
            raise ValueError("--tls names files in containers. It cannot be used with --through.")
        if self.description.notices:
            raise ValueError(
                "--notices needs the logs of containers. It cannot be used with --through."
            )

    def subject_words(self) -> Iterator[str]:
        """Yield these options as words of a command line."""
        exclude = self.description.exclude
        excluded = [f"{service}={table}" for service in exclude for table in exclude[service]]
        tls = {
            name: f"{settings.certificate},{settings.key}"
            for name, settings in self.description.tls.items()
        }
        repeatable = {
            "--file": self.application.files,
            "--container": self.application.containers,
            "--label": self.application.labels,
            "--through": self.through,
            "--reset": _pairs(self.description.reset),
            "--state": _pairs(self.description.state),
            "--sqlite": _pairs(self.description.sqlite),
            "--exclude": excluded,
            "--notices": _pairs(self.description.notices),
            "--tls": _pairs(tls),
            "--may-damage": self.description.may_damage,
            "--may-restart": self.description.may_restart,
        }
        for option, values in repeatable.items():
            for value in values:
                yield from (option, value)
        if self.keep_tls:
            yield "--keep-tls"
        if self.in_place:
            yield "--in-place"


def _pairs(by_service: dict[str, str]) -> list[str]:
    return [f"{service}={text}" for service, text in by_service.items()]
