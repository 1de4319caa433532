"""Tell quickly whether two runs had the same files, without compose or an engine."""

from __future__ import annotations

import zlib
from pathlib import Path

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from straybit.targets.compose.description.files import (
    default_override,
    may_have_key,
    read_text,
    with_referenced,
)

_FOR_KEY = "x-straybit-for"


def checksum_files(target: Path) -> int:
    """Return the CRC-32 of a compose file or description, and of all that compose reads with it.

    Files of variables do not count, since they may differ between the jobs of a run.
    Raises OSError.
    """
    compose_file = _described_by(target) or target
    files = dict.fromkeys(filter(None, [target, compose_file, default_override(compose_file)]))
    checksum = 0
    for path in with_referenced([file.resolve() for file in files]):
        checksum = zlib.crc32(path.read_bytes(), checksum)
    return checksum


def _described_by(description: Path) -> Path | None:
    if not may_have_key(_FOR_KEY, description):
        return None
    try:
        name = YAML(typ="base").load(read_text(description))[_FOR_KEY].replace("$$", "$")
    except (YAMLError, LookupError, TypeError, AttributeError):  # the start of a test reports it
        return None
    return description.resolve().parent / str(name)
