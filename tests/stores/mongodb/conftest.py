"""The fixtures for a driver on a single server."""

from .._driven.fixtures import cleanup, driven  # noqa: F401 - fixtures
