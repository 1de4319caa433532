"""Maintenance is tested in the same kind of project as the drafted suites."""

from ..init.conftest import project  # noqa: F401 - a fixture
