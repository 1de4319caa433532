"""Progress output of `pytest --straybit-check`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import pytest

from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.link_names import display_name
from straybit.quoting.gate import quote


class Progress:
    """Prints through pytest's terminal reporter. Prints nothing in an xdist worker."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._terminal: Any = config.pluginmanager.getplugin("terminalreporter")

    def say(self, text: str) -> None:
        """Print one line."""
        if self._terminal is not None:
            self._terminal.write_line(quote(f"straybit: {text}"))

    def announce_tests(self, count: int, time_s: float) -> None:
        """Print the number of tests to repeat and the time limit."""
        if self._terminal is not None:
            self._terminal.ensure_newline()
            if self._config.get_terminal_writer().width_of_current_line:  # the dots of pytest -q
                self._terminal.write_line("")
        tests = "1 test that uses" if count == 1 else f"{count} tests that use"
        self.say(f"repeating {tests} the network, {time_s:g} s at most (--straybit-time)")

    def announce_targets(self, targets: Sequence[Candidate]) -> None:
        """Print the number of messages found, and warn that flips may damage their servers."""
        if not targets:
            return
        links = sorted({(target.sent.link, target.sent.wire) for target in targets})
        servers = ", ".join(f"{display_name(link)} ({wire})" for link, wire in links)
        test_count = len({target.test for target in targets})
        senders = "1 test sends" if test_count == 1 else f"{test_count} tests send"
        self.say(f"{senders} {len(targets)} messages over {servers}")
        self.say("flipped bits can damage any data on these servers")

    @contextmanager
    def counter(self, activity: str, total: int) -> Iterator[Callable[[], None]]:
        """Show a counter on a terminal, and yield a function that advances it."""
        done = 0

        def advance() -> None:
            nonlocal done
            done += 1
            self._rewrite_line(f"straybit: {activity}, {done} of {total}")

        self._rewrite_line(f"straybit: {activity}, 0 of {total}")
        yield advance
        self._rewrite_line("")

    def _rewrite_line(self, text: str) -> None:
        if self._terminal is not None and self._terminal.isatty:
            self._terminal.rewrite(text, erase=True)
