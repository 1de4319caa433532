"""Tell quickly whether two runs had the same compose files, without compose or an engine."""

from __future__ import annotations

import zlib
from pathlib import Path

from straybit.targets.compose.description.files import (
    default_override,
    described_files,
    with_referenced,
)


def checksum_files(target: Path) -> int:
    """Return the CRC-32 of a compose file or description, and of all that compose reads with it.

    Files of variables do not count, since they may differ between the jobs of a run.
    Raises OSError.
    """
    compose_files = described_files(target) or [target]
    override = default_override(compose_files[0])
    files = dict.fromkeys(filter(None, [target, *compose_files, override]))
    checksum = 0
    for path in with_referenced([file.resolve() for file in files]):
        checksum = zlib.crc32(path.read_bytes(), checksum)
    return checksum
