"""A session of the client program in the container of MySQL or MariaDB.

It serves where no variable has a password, because the program needs none or has it in a file.
"""

from __future__ import annotations

import re
import secrets
import socket
import subprocess
from collections.abc import Iterator, Sequence

from pymysql import MySQLError, OperationalError

from straybit.backends.containers.engine import client_environment
from straybit.engine.state.readers.access import REPLY_TIMEOUT_S

EXIT_TIMEOUT_S = 2.0

_PROGRAM = (
    'exec "$(command -v mariadb || echo mysql)" --batch --unbuffered --quick --force '
    "--skip-column-names --skip-reconnect --binary-mode --default-character-set=utf8mb4 2>&1"
)
_ERROR = re.compile(rb"ERROR (\d+) \(\w+\)[^:]*: (.*)")
_ESCAPE = re.compile(rb"\\(.)", re.DOTALL)
_ESCAPED = {b"0": b"\0", b"n": b"\n", b"t": b"\t", b"Z": b"\x1a"}


def unescape(text: bytes) -> bytes:
    """Undo the backslashes of the client program, or of the function QUOTE."""
    return _ESCAPE.sub(lambda match: _ESCAPED.get(match[1], match[1]), text)


class MysqlProgram:
    """A MysqlSession. `exec_words` start a program in the container."""

    def __init__(self, exec_words: Sequence[str]) -> None:
        self._end_mark = secrets.token_hex(8)
        self._socket, far_end = socket.socketpair()  # unlike a pipe, it has a timeout
        self._socket.settimeout(REPLY_TIMEOUT_S)
        self._output = self._socket.makefile("rb")
        with far_end:
            self._process = subprocess.Popen(
                [*exec_words, "sh", "-c", _PROGRAM],
                env=client_environment(),
                stdin=far_end.fileno(),
                stdout=far_end.fileno(),
                stderr=subprocess.STDOUT,
                start_new_session=True,  # so that Ctrl-C does not reach it
            )

    def query(self, statement: str) -> Iterator[tuple[bytes, ...]]:
        """See MysqlSession."""
        self._socket.sendall(f"{statement};\nSELECT '{self._end_mark}';\n".encode())
        failure: MySQLError | None = None
        is_echo = False
        while (line := self._output.readline()) != f"{self._end_mark}\n".encode():
            if not line:
                raise failure or OperationalError(0, "its client program has exited")
            if line == b"--------------\n":  # MariaDB prints a failed statement between these
                is_echo = not is_echo
            elif error := _ERROR.match(line):
                if failure is not None:  # even the end mark has failed
                    raise failure
                failure = OperationalError(int(error[1]), error[2].decode(errors="replace"))
            elif not is_echo and line != b"\n":
                yield tuple(map(unescape, line[:-1].split(b"\t")))
        if failure is not None:
            raise failure

    def close(self) -> None:
        """See MysqlSession."""
        self._output.close()
        self._socket.close()
        try:
            self._process.wait(EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
