"""Compare a view with what the members say about themselves, and describe the differences. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from straybit.targets.reference.beliefs import Originated, wrong_values
from straybit.targets.reference.control import View


def disagreements(view: View, said: Mapping[str, Originated]) -> tuple[str, ...]:
    """Return a line for each member that `view` lacks, and for each value that its owner does not say now."""
    lines = [f"{view.name}'s view lacks {owner}" for owner in sorted(said.keys() - view.entries.keys())]
    for wrong in wrong_values({view.name: view.entries}, said, outdated=True):
        lines.append(
            f"{view.name}'s view has {wrong.owner}.{wrong.field} = {wrong.value}, which its owner does not announce"
        )
    return tuple(lines)
