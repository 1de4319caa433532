"""An application as compose would read it after straybit's patch."""

from __future__ import annotations

from pathlib import Path

from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.next_up import PatchedFiles


class PatchedApplication(Application):
    """An application whose compose files are patched with a fix that straybit suggests.

    It is never started, and only serves to read the patched configuration. Raises EngineError and
    TargetError.
    """

    def __init__(self, original: Application, patch: PatchedFiles) -> None:
        vars(self).update(vars(original))
        files = [file.resolve() for file in original._files_read]
        patched = {Path(old).resolve(): Path(new) for old, new in patch.paths}
        if not patched.keys() <= set(files):
            raise TargetError("The patch is for the compose files of another application.")
        options = [option for option in original._options if not option.startswith("--file=")]
        if "--project-directory" not in options:
            options += ["--project-directory", str(original._files_read[0].absolute().parent)]
        self._options = [*options, *(f"--file={patched.get(file, file)}" for file in files)]
        self.model = self._read_model()
