"""Tell quickly what a description asks for, without compose or an engine."""

from __future__ import annotations

import re
from pathlib import Path

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from straybit.targets.compose.description.files import default_override, described_files, read_text
from straybit.targets.compose.description.links import Model

_WRITE_KEY = re.compile(r"""(?s)x-straybit.*\b(write|visits)["']?\s*:""")


def asks_for_copy(file: Path) -> bool:
    """Return whether a description file's raw text proves that tests will run on a copy.

    A value that depends on a variable is not certain, since only compose resolves those.
    """
    try:
        compose_files = described_files(file) or [file]
        files = {file, *compose_files, *filter(None, [default_override(compose_files[0])])}
        return all(_allows_copy(YAML(typ="base").load(read_text(one))) for one in files)
    except (YAMLError, TypeError, AttributeError):  # the start of a test reports it
        return False


def _allows_copy(content: Model) -> bool:
    described = content.get("x-straybit") or {}
    if "copy" in described:
        return str(described["copy"]).lower() == "true"
    return "<<" not in described


def may_have_writes(file: Path) -> bool:
    """Return whether a description may define the user's own writes, under `write` or `visits`.

    Those settings may also be in the compose files that it names.
    """
    try:
        content = YAML(typ="base").load(read_text(file))
        described = content.get("x-straybit") or {}
        if not {"write", "visits", "<<"}.isdisjoint(described):
            return True
        return any(_WRITE_KEY.search(read_text(one)) for one in described_files(file))
    except (YAMLError, TypeError, AttributeError):  # the start of a test reports it
        return True
