"""Tell the model of S3 from a user's target, without importing that model."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, TypeGuard

if TYPE_CHECKING:
    from straybit.targets.reference import Topology


def is_model(target: object) -> TypeGuard[Topology]:
    """Return whether a target is a `Topology`. Nobody has one before its module is imported."""
    module = sys.modules.get("straybit_nodes.topology")
    return module is not None and isinstance(target, module.Topology)
