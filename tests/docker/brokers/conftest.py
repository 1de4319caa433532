"""These tests run `straybit init` and pytest in a project of their own."""

from user_project import project  # noqa: F401 - a fixture
