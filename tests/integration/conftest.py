"""Fixtures for all integration tests."""

from process_fixtures import dead_http_proxy, default_sigterm

__all__ = ["dead_http_proxy", "default_sigterm"]
