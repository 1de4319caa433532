"""Fixtures that set the signals and the environment of the test process."""

import signal
import socket

import pytest


@pytest.fixture(autouse=True)
def default_sigterm():
    """SIGTERM as a new process has it: the plugin handles it if other tests use a cluster."""
    previous = signal.signal(signal.SIGTERM, signal.SIG_DFL)
    yield
    signal.signal(signal.SIGTERM, previous)


@pytest.fixture
def dead_http_proxy(monkeypatch):
    """The environment of a machine behind an HTTP proxy, whose port refuses everybody.

    Its number.
    """
    for name in ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.lower(), raising=False)
    with socket.socket() as taken:  # bound and not listening: nobody else gets it
        taken.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{taken.getsockname()[1]}"
        for name in ("HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "ALL_PROXY"):
            monkeypatch.setenv(name, url)
        yield taken.getsockname()[1]
