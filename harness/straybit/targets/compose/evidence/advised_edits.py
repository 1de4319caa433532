"""Remember the changes that tests have advised, so that the run says how to save data first."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from straybit.causes.changes import CarryFolder
from straybit.causes.records import Advice, Cause, Remedy
from straybit.chaos.history.survey import StoreSurvey
from straybit.journal.unsaved import UnsavedData
from straybit.report.suite.saving_steps import TITLE, describe_steps
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.evidence.original_data import OriginalData, ServiceFolder
from straybit.targets.compose.evidence.original_reader import read_original
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes


class AdvisedEdits:
    """Tracks the fixes that straybit has advised, and what data of the user they would lose.

    Applying a fix replaces containers, even if it only changes the application's code.
    """

    def __init__(self, application: ContainerGroup) -> None:
        self._application = application
        self._folders: dict[ServiceFolder, None] = {}
        self._surveys: dict[str, StoreSurvey] = {}
        self._original: OriginalData | None = None
        self.has_any = False

    @property
    def original(self) -> OriginalData:
        """Where the user's own containers keep their data, read once for each test's advice."""
        if self._original is None:
            self._original = read_original(self._application)
        return self._original

    def end_test(self) -> None:
        """Drop the cached listing of where the user's own containers keep data.

        They may write to new folders before the next test gives advice.
        """
        self._original = None

    def note(self) -> None:
        """Record that a test has advised the user to change something, even if it has passed."""
        self.has_any = True

    def suggest_volumes(
        self, folders: Sequence[ServiceFolder], *, hosts: Collection[str] = ()
    ) -> Remedy:
        """Return advice to put data folders in volumes, and remember to save their files first."""
        self.note()
        remedy = suggest_volumes(folders, self.original, hosts=hosts)
        carried = (step for step in remedy.steps if isinstance(step, CarryFolder))
        self._folders |= dict.fromkeys(ServiceFolder(step.service, step.path) for step in carried)
        return remedy

    def find_unsaved(self) -> UnsavedData:
        """Return the data that the user would lose by applying the advised fixes."""
        return self.original.find_unsaved(self._folders, self._surveys.values())

    def with_steps(self, advice: Iterable[Advice], surveys: Iterable[StoreSurvey]) -> list[Advice]:
        """Return a failed test's advice, plus steps for the user to save data before a fix."""
        self._surveys |= {survey.name: survey for survey in surveys}
        parts = list(advice)
        has_remedy = any(isinstance(part, Cause) and part.remedy for part in parts)
        steps = describe_steps(self.find_unsaved()) if has_remedy else []
        return [*parts, "\n".join([f"{TITLE}:", *steps])] if steps else parts
