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

from straybit.capture.logins import UNKNOWN
from straybit.state.lines import number_lines
from straybit.target import Address, Answer, Host, State, System
from straybit_faults.flip import Flip
from straybit_faults.wires import recognise_wire

CLIENT_S = 10.0
"""Default time limit for a command. A client that takes longer is killed."""
KILLED = -1000
"""The exit code of a command that was killed because of the time limit; no process has it."""
LINK = "client:server"
AUTO = "auto"


class Command(msgspec.Struct, frozen=True, kw_only=True):
    """A server that the command `server` starts. {host} and {port}
    in each command are replaced by an address.

    `client` sends traffic through the proxy.
    It must print the same text each time unless something is wrong.
    An exit code other than 0 means that the client noticed an error.
    `state` prints what the server holds, line by line.
    Either command is killed after `client_within_s` seconds;
    a client that is killed counts as hung.
    `wire` is the protocol between client and server;
    with `auto`, it is recognised by what the client sends.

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
        return _Running(self, backend)


class _Running(System):
    def __init__(self, command: Command, host: Host) -> None:
        self.call_within_s = max(
            self.call_within_s, 3 * command.client_within_s
        )  # `prepare` runs up to 3 clients
        self._command = command
        self._host = host
        self._is_recognised = command.wire != AUTO
        self._direct = ("127.0.0.1", host.port())
        host.run("server", _words(command.server, self._direct))
        self._proxied = host.link(
            LINK, self._direct, command.wire if self._is_recognised else UNKNOWN
        )
        self._right: str | None = None
        self._client: subprocess.Popen[str] | None = None

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Run the client twice, to record what it prints and to check
        that it prints the same each time.
        """
        self._right = None
        return [*self.steady(), *self.steady()]

    def steady(self) -> Iterable[str]:
        """Run the client without the proxy."""
        client, ended = self._command.client, self._run(self._command.client, self._direct)
        if ended.returncode:
            how = "was killed" if ended.returncode == KILLED else f"ended with {ended.returncode}"
            last_line = (ended.stderr or ended.stdout).strip().rpartition("\n")[2]
            return [f"{client} {how}: {last_line}"]
        if not self._is_recognised:
            self._recognise()
        self._right = ended.stdout if self._right is None else self._right
        same = ended.stdout == self._right
        return (
            []
            if same
            else [f"{client} printed {ended.stdout.strip()!r}, and {self._right.strip()!r} before"]
        )

    def drive(self, link: str) -> Iterable[Answer]:
        """Run the client through the proxy."""
        ended = self._run(self._command.client, self._proxied)
        if ended.returncode == KILLED:
            return [Answer(request="", hung=True)]
        refused = f"exit code {ended.returncode}" if ended.returncode else ""
        same = refused or ended.stdout == self._right
        wrong = "" if same else f"{self._command.client} printed {ended.stdout.strip()!r}"
        return [Answer(request="", wrong=wrong, noticed_by=refused)]

    def state(self) -> State:
        """Return the lines that the `state` command prints."""
        if not self._command.state:
            return {}
        ended = self._run(self._command.state, self._direct)
        return {"server": number_lines(ended.stdout) if ended.returncode == 0 else None}

    def close(self) -> None:
        """Kill the client if it is still running, for example after Ctrl-C."""
        if self._client is not None and self._client.returncode is None:
            _kill(self._client)

    def _recognise(self) -> None:
        """Run the client through the proxy,
        then replace the proxy with one for the protocol that the client speaks.
        """
        proxy = self._host.proxy
        proxy.add_toxic(LINK, "observe", {}, name=AUTO)
        self._run(self._command.client, self._proxied)
        sent = (
            one.data
            for one in proxy.traffic().passages
            if one.proxy == LINK and one.event == "data"
        )
        wire = recognise_wire(next(sent, b""))
        proxy.remove_toxic(LINK, AUTO)
        self._proxied = self._host.link(LINK, self._direct, wire or UNKNOWN)
        self._is_recognised = True

    def _run(self, command: str, address: Address) -> subprocess.CompletedProcess[str]:
        words, pipe, within_s = (
            _words(command, address),
            subprocess.PIPE,
            self._command.client_within_s,
        )
        with subprocess.Popen(
            words, stdout=pipe, stderr=pipe, text=True, errors="replace", start_new_session=True
        ) as self._client:
            try:
                out, err = self._client.communicate(timeout=within_s)
            except subprocess.TimeoutExpired:
                _kill(self._client)
                return subprocess.CompletedProcess(
                    words, KILLED, "", f"it did not end within {within_s:g} s"
                )
        return subprocess.CompletedProcess(words, self._client.returncode, out, err)


def _kill(client: subprocess.Popen[str]) -> None:
    """Kill a client and the processes that it started,
    which would send requests during the next trial.
    """
    with suppress(OSError):  # it has just ended
        os.killpg(client.pid, signal.SIGKILL)


def _words(command: str, address: Address) -> list[str]:
    return filled(shlex.split(command), host=address[0], port=address[1])


def filled(words: Iterable[str], **values: object) -> list[str]:
    """Return `words` with each {name} of `values` replaced. Other braces, as in JSON, stay."""
    return [
        re.sub(r"\{(\w+)\}", lambda found: str(values.get(found[1], found[0])), word)
        for word in words
    ]
