"""Flip ids and baselines from before a protocol had a wire, when its messages were called `data`.

A wire splits a stream at other places, so such a name cannot be translated.
Instead, the check reads the protocol as an unknown one again.

This module does no I/O.
"""

from __future__ import annotations

from straybit.apps.scan.baseline import StoredCheckBaseline
from straybit.engine.capture.message_names import UNKNOWN_NAME
from straybit_faults.flip import FieldAim, Flip, ToxicAim


def names_former_data(repeat: Flip | None, baseline: StoredCheckBaseline | None) -> bool:
    """Return whether the flip to repeat, or else the baseline, may name such a message."""
    if repeat is None:
        return baseline is not None and baseline.has_former_data
    aim = repeat.aim
    if isinstance(aim, ToxicAim):
        attributes = dict(aim.attributes)
        return attributes.get("message") == UNKNOWN_NAME and "identity" not in attributes
    return isinstance(aim, FieldAim) and aim.kind == UNKNOWN_NAME and aim.identity is None
