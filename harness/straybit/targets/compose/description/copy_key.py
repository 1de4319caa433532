"""Tell quickly whether a description asks for a copy, without compose or an engine."""

from __future__ import annotations

from pathlib import Path

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from straybit.targets.compose.description.files import read_text


def asks_for_copy(file: Path) -> bool:
    """Return whether this file itself has `copy: true`. Only compose reads variables and others."""
    try:
        content = YAML(typ="base").load(read_text(file))
        return content["x-straybit"]["copy"].lower() == "true"  # type: ignore[no-any-return]
    except (YAMLError, LookupError, TypeError, AttributeError):  # the start of a test reports it
        return False
