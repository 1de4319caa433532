"""Ask compose to parse its files, and reword its errors to name a line and quote no password."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from straybit.backends.containers.engine import COMPOSE_TIMEOUT_S, EngineError, ask_docker
from straybit.backends.containers.env_errors import explain_env_error
from straybit.quoting import gate
from straybit.targets.compose.description.echoes import withhold_values
from straybit.targets.compose.description.files import read_text, with_referenced
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.unusable import explain_error

_WARNING = re.compile(r"^(?:time=\S+ level=warning |WARN\[).*", re.MULTILINE)
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_PATH = re.compile(r"(?<!\S)/[^:\n]+")
_INVALID_VARIABLE = re.compile(r"invalid interpolation format|invalid template", re.IGNORECASE)
_OPEN_BRACE = re.compile(r"\$\{(?![A-Za-z_]\w*(?:\}|:?[-+?].*\}))", re.ASCII)
_BRACE_ADVICE = (
    "has a dollar sign and a brace that begin no variable. "
    "For a dollar sign itself, write $$, or $$$$ in a setting of `stores`"
)


@dataclass(frozen=True)
class FileReader:
    """Runs `docker compose` commands that only read the compose `files`.

    `what` is the prefix of its error messages.
    """

    options: Sequence[str]
    files: Sequence[Path]
    what: str = ""

    def __call__(
        self, *arguments: str, env: Mapping[str, str] = {}, stdin: IO[bytes] | None = None
    ) -> str:
        """Run a read-only `docker compose` command, and return its output.

        `env` has more environment variables. Raises EngineError.
        """
        words = ["compose", *self.options, *arguments]
        try:
            return ask_docker(words, env=env, what=self.what, stdin=stdin)
        except EngineError as error:
            if not error.reason:
                raise
            safe_error = _without_values(error, self.files)
        raise safe_error  # outside the handler, so that no traceback leads to compose's own words


def ask_about_model(
    model: Model, *arguments: str, what: str = "", budget_s: float = COMPOSE_TIMEOUT_S
) -> str:
    """Run `docker compose` on a configuration in memory instead of files, and return its output.

    Raises EngineError.
    """
    with TemporaryFile() as file:
        file.write(json.dumps(model).encode())
        file.seek(0)
        words = ["compose", f"--project-name={model['name']}", "--file=-", *arguments]
        return ask_docker(words, what=what, budget_s=budget_s, stdin=file)


def _without_values(error: EngineError, files: Sequence[Path]) -> EngineError:
    output = _WARNING.sub("", _COLOUR.sub("", error.output))
    prefix, _, advice = str(error).rpartition(error.reason)
    if reason := explain_env_error(output):
        return EngineError(f"{prefix}{reason}.", reason)
    named = [Path(name) for name in _PATH.findall(output) if os.path.isfile(name)]  # noqa: PTH113 - it ignores names that are too long
    texts = {file: read_text(file) for file in [*with_referenced(files), *named]}
    if _INVALID_VARIABLE.search(output):
        # The rest is the whole value, which may be a script.
        reason = f"{_find_open_brace(texts) or 'a value'} {_BRACE_ADVICE}"
    else:
        reason, place = withhold_values(output, texts)
        reason = gate.quote(reason)
        if place:
            reason += f" (line {place[1]} of {os.path.relpath(place[0])})"
    message = f"{prefix}{reason}{advice}"
    return EngineError(explain_error(message, reason, files) or message, reason)


def _find_open_brace(texts: Mapping[Path, str]) -> str:
    for file, text in texts.items():
        for number, line in enumerate(text.split("\n"), start=1):
            if not line.lstrip().startswith("#") and _OPEN_BRACE.search(line.replace("$$", "")):
                return f"line {number} of {os.path.relpath(file)}"
    return ""
