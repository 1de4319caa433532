"""The mounted folders that only seem to be inside another one, because their path has a link.

A copy mounts an inner folder again inside the outer one. The engine refuses that at a link.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from copy import deepcopy
from pathlib import Path
from typing import Any

from straybit.quoting.dollars import escape_dollars, unescape_dollars
from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.description.links import Model


def follow_inner_links(model: Model) -> Model:
    """Return a compose configuration with the symbolic links of nested bind mounts resolved.

    A mounted folder is nested if its path is inside another mounted folder.
    """
    model = deepcopy(model)
    places = list(_list_places(model))
    sources = [Path(unescape_dollars(settings[key])) for settings, key in places]
    for (settings, key), source in zip(places, sources, strict=True):
        if (target := _follow(source, sources)) != source:
            settings[key] = escape_dollars(str(target))
    return model


def _list_places(model: Model) -> Iterator[tuple[dict[str, Any], str]]:
    """Yield the dict and the key that hold the host path of each bind mount in a compose file."""
    for service in model["services"].values():
        mounts = (mount for one in with_hooks(service) for mount in one.get("volumes") or ())
        yield from ((mount, "source") for mount in mounts if mount["type"] == "bind")
    for volume in (model.get("volumes") or {}).values():
        options = volume.get("driver_opts") or {}
        if "bind" in options.get("o", "") and "device" in options:
            yield options, "device"


def _follow(source: Path, sources: Collection[Path]) -> Path:
    """Return the real path of a bind-mounted folder that lies inside another bind-mounted one.

    Symbolic links above the outermost mounted folder are not resolved, since they may only exist on
    this machine, as on macOS.
    """
    around = [folder for folder in source.parents[:-1] if folder in sources]
    is_file = os.path.exists(source) and not os.path.isdir(source)  # noqa: PTH110, PTH112 - they ignore a lack of permission
    if is_file or not around:
        return source
    outermost = around[-1]
    real_source, real_outer = Path(os.path.realpath(source)), Path(os.path.realpath(outermost))
    if real_source.is_relative_to(real_outer):
        return outermost / real_source.relative_to(real_outer)
    return real_source
