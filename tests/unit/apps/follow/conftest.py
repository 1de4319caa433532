"""Fixtures for the tests of `straybit follow`."""

import pytest


@pytest.fixture
def no_waits(monkeypatch):
    """Skip the waits for late work, which an application that is only a function does not need."""
    monkeypatch.setattr("time.sleep", lambda _: None)
