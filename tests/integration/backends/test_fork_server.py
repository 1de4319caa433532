"""The fork server: reserved ports, children that inherit none of its files,
and no processes left when it ends.
"""

import errno
import os
import signal
import socket
import struct
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from queue import SimpleQueue

import psutil
import pytest
from tenacity import retry, retry_if_result, stop_after_delay, wait_fixed

from straybit.backends.processes.fork_server import ForkServer, ForkServerError

SOON_S = 5.0

LISTENER = """
import signal, socket
def ignore():
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    print("ready", flush=True)
    while True:
        signal.pause()
def listen(port):
    with socket.socket() as server:
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        server.bind(("127.0.0.1", port))
        server.listen()
        while True:
            server.accept()[0].close()
"""
HARNESS = """
import signal, sys
from pathlib import Path
from straybit.backends.processes.fork_server import ForkServer
fork_server = ForkServer()
folder = Path(sys.argv[1])
fork_server.register_cleanup(folder / "temporary")
pids = [fork_server.fork("signal:pause", errors=folder / "err") for _ in range(3)]
print(fork_server.pid, *pids, flush=True)
signal.pause()  # until the test kills it
"""


@pytest.fixture(scope="module")
def fork_server():
    with closing(ForkServer()) as fork_server:
        yield fork_server


@pytest.fixture
def exits():
    """The exits of children, for `on_exit=exits.put`."""
    return SimpleQueue()


@pytest.fixture
def listener(tmp_path, monkeypatch):
    """A fork server whose children can listen on a port it has reserved."""
    (tmp_path / "straybit_listener.py").write_text(LISTENER)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    fork_server = ForkServer(["straybit_listener"], grace_s=0.1)
    yield fork_server
    fork_server.close()


def until(check, wanted=True):
    """Wait until `check` returns the wanted value."""
    retry(
        retry=retry_if_result(lambda seen: seen != wanted),
        stop=stop_after_delay(SOON_S),
        wait=wait_fixed(0.005),
    )(check)()


def answers(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), 1).close()
    except ConnectionRefusedError:
        return False
    return True


def connected_from(port: int, server: socket.socket) -> socket.socket:
    """A connection for which the kernel may draw only `port` (IP_LOCAL_PORT_RANGE, Linux 6.3)."""
    client = socket.socket()
    try:
        client.setsockopt(socket.IPPROTO_IP, 51, struct.pack("=I", port << 16 | port))
    except OSError:
        client.close()
        pytest.skip("this kernel cannot narrow the range of one socket's ports (Linux 6.3 can)")
    try:
        client.connect(server.getsockname())
    except OSError:
        client.close()
        raise
    return client


def gone(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def test_a_program_that_cannot_be_imported_is_named():
    """A fork server that cannot import a program says which and why."""
    with pytest.raises(ForkServerError, match="cannot import straybit_nowhere"):
        ForkServer(["straybit_nowhere"])


def test_reserved_port_refuses_connections(fork_server):
    """A reserved port without a listener refuses connections, as a dead machine does."""
    assert not answers(fork_server.reserve(1)[0])


def test_reserved_port_is_given_to_nobody_else(fork_server):
    """No other socket gets a reserved port, whether it asks for that port or for any free one."""
    ports = fork_server.reserve(50)
    with socket.socket() as other, pytest.raises(OSError) as caught:
        other.bind(("127.0.0.1", ports[0]))
    assert caught.value.errno == errno.EADDRINUSE
    drawn = [socket.socket() for _ in range(200)]
    for sock in drawn:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind(("127.0.0.1", 0))
    taken = {sock.getsockname()[1] for sock in drawn}
    for sock in drawn:
        sock.close()
    assert taken.isdisjoint(ports)


@pytest.mark.linux("IP_LOCAL_PORT_RANGE")
def test_no_outgoing_connection_gets_a_reserved_port(fork_server):
    """A connection that may only start from a reserved port cannot start;
    once it is released it can.
    """
    (port,) = fork_server.reserve(1)
    with socket.create_server(("127.0.0.1", 0)) as server:
        with pytest.raises(OSError) as caught, connected_from(port, server):
            pass
        assert caught.value.errno == errno.EADDRNOTAVAIL
        fork_server.release([port])
        with connected_from(port, server) as client:
            assert client.getsockname()[1] == port


def test_killed_listener_can_come_back_at_once(listener, exits, tmp_path):
    """A service on a reserved port can be killed with connections open, refuses,
    and listens again there.
    """
    (port,) = listener.reserve(1)
    for _ in range(3):
        pid = listener.fork(
            "straybit_listener:listen", port, errors=tmp_path / "err", on_exit=exits.put
        )
        until(lambda: answers(port))
        with socket.create_connection(("127.0.0.1", port), 1):
            listener.signal(pid, signal.SIGKILL)
            assert exits.get(timeout=SOON_S).status == -signal.SIGKILL
        assert not answers(port)


def test_released_port_is_free(fork_server):
    """A released port can be bound by anybody."""
    (port,) = fork_server.reserve(1)
    fork_server.release([port])
    with socket.socket() as other:
        other.bind(("127.0.0.1", port))


@pytest.mark.linux("/proc")
def test_children_inherit_nothing(fork_server, tmp_path):
    """A child has its standard streams and none of the fork server's sockets."""
    fork_server.reserve(10)
    pid = fork_server.fork("signal:pause", errors=tmp_path / "err")
    until(lambda: sorted(fd.name for fd in Path(f"/proc/{pid}/fd").iterdir()) == ["0", "1", "2"])
    until(lambda: str(Path(f"/proc/{pid}/fd/2").readlink()) == str(tmp_path / "err"))


def test_exit_status_and_last_words_are_reported(fork_server, exits, tmp_path):
    """A child's exit code is reported, and a traceback goes to its error file."""
    fork_server.fork("os:_exit", 7, errors=tmp_path / "seven", on_exit=exits.put)
    assert exits.get(timeout=SOON_S).status == 7
    fork_server.fork("json:loads", "rubbish", errors=tmp_path / "broken", on_exit=exits.put)
    assert exits.get(timeout=SOON_S).status == 1
    assert "JSONDecodeError" in (tmp_path / "broken").read_text()


def test_signal_to_a_stranger_is_refused(fork_server):
    """The fork server signals its own children and nobody else."""
    with pytest.raises(ForkServerError, match="is gone"):
        fork_server.signal(os.getpid(), signal.SIGTERM)


def test_close_ends_paused_and_stubborn_children(listener, tmp_path):
    """A child that is stopped, and one that ignores SIGTERM, are gone after close."""
    paused = listener.fork("signal:pause", errors=tmp_path / "err")
    listener.signal(paused, signal.SIGSTOP)
    stubborn = listener.fork("straybit_listener:ignore", errors=tmp_path / "stubborn")
    until((tmp_path / "stubborn").read_text, "ready\n")
    listener.close()
    assert gone(paused)
    assert gone(stubborn)
    assert not listener.alive


def test_nobody_survives_the_harness(tmp_path):
    """SIGKILL of the harness ends the fork server and its children,
    and removes what was temporary.
    """
    (tmp_path / "temporary").mkdir()
    with subprocess.Popen(
        [sys.executable, "-c", HARNESS, str(tmp_path)], stdout=subprocess.PIPE, text=True
    ) as harness:
        pids = [int(word) for word in harness.stdout.readline().split()]
        assert len(pids) == 4
        harness.kill()
    until(lambda: all(map(gone, pids)))
    until((tmp_path / "temporary").exists, False)


@pytest.mark.linux("PR_SET_PDEATHSIG")
def test_nobody_survives_the_fork_server(listener, exits, tmp_path):
    """SIGKILL of the fork server ends its children.

    They are reported as killed, and the next call fails.
    """
    pid = listener.fork("signal:pause", errors=tmp_path / "err", on_exit=exits.put)
    os.kill(listener.pid, signal.SIGKILL)
    until(lambda: gone(pid))
    until(lambda: listener.alive, False)
    assert exits.get(timeout=SOON_S).status == -signal.SIGKILL
    with pytest.raises(ForkServerError):
        listener.reserve(1)


def test_ctrl_c_does_not_reach_the_children(fork_server, tmp_path):
    """Children are in no process group or session of the terminal."""
    pid = fork_server.fork("signal:pause", errors=tmp_path / "err")
    assert os.getsid(pid) == os.getsid(fork_server.pid) != os.getsid(0)
    assert os.getpgid(pid) != os.getpgid(0)


def test_a_listeners_mistake_does_not_end_the_reader(fork_server, exits, tmp_path, caplog):
    """A listener may fail: later replies and exits still arrive, and the error is logged."""

    def broken(exit):
        exits.put(exit)
        raise RuntimeError("no")

    fork_server.fork("os:_exit", 0, errors=tmp_path / "err", on_exit=broken)
    fork_server.fork("os:_exit", 0, errors=tmp_path / "err", on_exit=exits.put)
    assert [exits.get(timeout=SOON_S).status for _ in range(2)] == [0, 0]
    assert fork_server.reserve(1)
    assert [record.message for record in caplog.records] == [
        "a listener failed to handle the exit of a process"
    ]
