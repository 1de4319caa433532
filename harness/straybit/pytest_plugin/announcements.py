"""Show what straybit is about to do to a user's containers, although pytest captures output."""

from __future__ import annotations

import logging
from contextlib import nullcontext

import pytest

LOGGER = "straybit.targets"


class _TerminalHandler(logging.Handler):
    def __init__(self, config: pytest.Config) -> None:
        super().__init__(logging.WARNING)
        self._plugins = config.pluginmanager

    def emit(self, record: logging.LogRecord) -> None:
        terminal = self._plugins.get_plugin("terminalreporter")
        capture = self._plugins.get_plugin("capturemanager")
        if terminal is None:
            return
        with capture.global_and_fixture_disabled() if capture else nullcontext():
            terminal.write_line(record.getMessage())


def show_announcements(config: pytest.Config) -> None:
    """Print them on the terminal until pytest exits."""
    logger = logging.getLogger(LOGGER)
    handler = _TerminalHandler(config)
    logger.addHandler(handler)
    config.add_cleanup(lambda: logger.removeHandler(handler))
