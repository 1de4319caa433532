"""A target for any server that a command starts, tested with commands of its client."""

from __future__ import annotations

import os
import re
import shlex
import signal
import subprocess
from collections.abc import Iterable, Sequence
from contextlib import suppress

import msgspec

from straybit.engine.capture.logins import UNKNOWN
from straybit.engine.state.lines import number_lines
from straybit.target import Address, Answer, Host, State, System
from straybit_faults.flip import Flip
from straybit_faults.wires import recognise_wire

CLIENT_S = 10.0
"""Default time limit for a command. A client that takes longer is killed."""
TIMEOUT_EXIT_CODE = -1000
"""Placeholder exit code for a command that timed out. No real process can return it."""
LINK = "client:server"
AUTO = "auto"


class Command(msgspec.Struct, frozen=True, kw_only=True):
    """A server that the command `server` starts.

    In each command, {host} and {port} are replaced by the address to use.
    `client` sends traffic through the proxy.
    It must print the same text each time unless something is wrong.
    An exit code other than 0 means that the client noticed an error.
    `state` prints the server's data, one item per line.
    Either command is killed after `client_within_s` seconds;
    a client that is killed counts as hung.
    `wire` is the protocol between client and server;
    with `auto`, the protocol is detected from the client's traffic.

        Command(server="valkey-server --port {port}", client="valkey-cli -p {port} SET total 5",
                state="valkey-cli -p {port} GET total", wire="resp")
    """

    server: str
    client: str
    state: str = ""
    wire: str = AUTO
    wires: tuple[str, ...] = ()
    client_within_s: float = CLIENT_S

    def start(self, backend: Host) -> System:
        """Start the server, and its link `client:server`."""
        return _CommandSystem(self, backend)


class _CommandSystem(System):
    def __init__(self, command: Command, host: Host) -> None:
        # `prepare` runs the client up to three times.
        self.call_within_s = max(self.call_within_s, 3 * command.client_within_s)
        self._command = command
        self._host = host
        self._is_wire_known = command.wire != AUTO
        self._server_address = ("127.0.0.1", host.port())
        host.run("server", _command_line(command.server, self._server_address))
        self._proxy_address = host.link(
            LINK, self._server_address, command.wire if self._is_wire_known else UNKNOWN
        )
        self._expected_output: str | None = None
        self._client: subprocess.Popen[str] | None = None

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Run the client twice, to record its output and check that it is repeatable."""
        self._expected_output = None
        return [*self.steady(), *self.steady()]

    def steady(self) -> Iterable[str]:
        """Run the client without the proxy, and return any problems with its result."""
        client = self._command.client
        result = self._run(client, self._server_address)
        if result.returncode:
            last_line = (result.stderr or result.stdout).strip().rpartition("\n")[2]
            if result.returncode == TIMEOUT_EXIT_CODE:
                return [f"{client} was killed: {last_line}"]
            return [f"{client} exited with status {result.returncode}: {last_line}"]

        if not self._is_wire_known:
            self._detect_wire()
        if self._expected_output is None:
            self._expected_output = result.stdout
        if result.stdout != self._expected_output:
            output = result.stdout.strip()
            return [f"{client} printed {output!r}, but earlier {self._expected_output.strip()!r}"]
        return []

    def drive(self, link: str) -> Iterable[Answer]:
        """Run the client through the proxy."""
        client = self._command.client
        result = self._run(client, self._proxy_address)
        if result.returncode == TIMEOUT_EXIT_CODE:
            return [Answer(request="", hung=True)]
        if result.returncode:
            return [Answer(request="", noticed_by=f"exit code {result.returncode}")]
        if result.stdout != self._expected_output:
            return [Answer(request="", wrong=f"{client} printed {result.stdout.strip()!r}")]
        return [Answer(request="")]

    def state(self) -> State:
        """Return the lines that the `state` command prints."""
        if not self._command.state:
            return {}
        result = self._run(self._command.state, self._server_address)
        if result.returncode:
            return {"server": None}
        return {"server": number_lines(result.stdout)}

    def close(self) -> None:
        """Kill the client if it is still running, for example after Ctrl-C."""
        if self._client is not None and self._client.returncode is None:
            _kill(self._client)

    def _detect_wire(self) -> None:
        """Observe one run of the client, and switch the proxy to the protocol that it speaks."""
        proxy = self._host.proxy
        proxy.add_toxic(LINK, "observe", {}, name=AUTO)
        self._run(self._command.client, self._proxy_address)
        chunks = (
            passage.data
            for passage in proxy.traffic().passages
            if passage.proxy == LINK and passage.event == "data"
        )
        wire = recognise_wire(next(chunks, b""))
        proxy.remove_toxic(LINK, AUTO)
        self._proxy_address = self._host.link(LINK, self._server_address, wire or UNKNOWN)
        self._is_wire_known = True

    def _run(self, command: str, address: Address) -> subprocess.CompletedProcess[str]:
        words = _command_line(command, address)
        within_s = self._command.client_within_s
        with subprocess.Popen(
            words,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            start_new_session=True,
        ) as self._client:
            try:
                stdout, stderr = self._client.communicate(timeout=within_s)
            except subprocess.TimeoutExpired:
                _kill(self._client)
                return subprocess.CompletedProcess(
                    words, TIMEOUT_EXIT_CODE, "", f"it did not exit within {within_s:g} s"
                )
        return subprocess.CompletedProcess(words, self._client.returncode, stdout, stderr)


def _kill(client: subprocess.Popen[str]) -> None:
    """Kill a client and its children, which could otherwise disturb the next trial."""
    with suppress(OSError):  # the client may have just exited
        os.killpg(client.pid, signal.SIGKILL)


def _command_line(command: str, address: Address) -> list[str]:
    return filled(shlex.split(command), host=address[0], port=address[1])


def filled(words: Iterable[str], **values: object) -> list[str]:
    """Replace each {name} in `words` with its value. Other braces, as in JSON, are kept."""

    def substitute(match: re.Match[str]) -> str:
        return str(values.get(match[1], match[0]))

    return [re.sub(r"\{(\w+)\}", substitute, word) for word in words]
