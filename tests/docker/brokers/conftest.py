"""Brokers are tested in the same kind of project as other stores."""

from ..init.conftest import project  # noqa: F401 - a fixture
