"""Tell quickly what a description asks for, without compose or an engine."""

from __future__ import annotations

import re
from pathlib import Path

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from straybit.targets.compose.description.files import read_text

_WRITE_KEY = re.compile(r"""(?s)x-straybit.*\bwrite["']?\s*:""")


def asks_for_copy(file: Path) -> bool:
    """Return whether this file itself has `copy: true`. Only compose reads variables and others."""
    try:
        content = YAML(typ="base").load(read_text(file))
        return content["x-straybit"]["copy"].lower() == "true"  # type: ignore[no-any-return]
    except (YAMLError, LookupError, TypeError, AttributeError):  # the start of a test reports it
        return False


def may_have_writes(file: Path) -> bool:
    """Return False if neither this description nor its compose file has the key `write`."""
    try:
        content = YAML(typ="base").load(read_text(file))
        described = content.get("x-straybit") or {}
        if "write" in described or "<<" in described:
            return True
        name = content.get("x-straybit-for")
        return isinstance(name, str) and bool(_WRITE_KEY.search(read_text(file.parent / name)))
    except (YAMLError, TypeError, AttributeError):  # the start of a test reports it
        return True
