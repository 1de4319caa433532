"""The choice of a driver."""

import pytest

from straybit.chaos.errors import TargetError
from straybit.targets.stores import catalog


def test_an_old_library_is_named(monkeypatch):
    """A project may have pinned it."""
    monkeypatch.setattr(catalog, "version", lambda _: "3.0.9")
    with pytest.raises(TargetError, match=r"needs kafka-python 3.0.13, and .* has 3.0.9"):
        catalog.driver_for("kafka")
