"""Fixtures for the tests of a store."""

from storage_folders import folder, folders

__all__ = ["folder", "folders"]
