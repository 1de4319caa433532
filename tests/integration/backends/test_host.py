"""How a target runs its services, what they log, and links that they share."""

import os
import pwd
import signal
import socket
import sys
from contextlib import ExitStack, closing

import pytest

from straybit.backends import BackendError
from straybit.backends.processes.error_log import ErrorLog
from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.environment import ERRORS
from straybit_faults.client import ProxyError

ECHO = (
    "import socket, sys\nit = socket.create_connection(('127.0.0.1', sys.argv[1]))\n"
    "while it.send(it.recv(99)): pass"
)
AIM = {"wire": "framed", "message": "frame", "field": "payload", "bit": 0}


@pytest.fixture(scope="module")
def forks():
    with closing(ForkServer(["straybit.backends.processes.programs"])) as server:
        yield server


@pytest.fixture
def host(forks):
    with closing(ProcessHost(forks)) as host:
        yield host


def test_a_service_gets_its_environment_user_and_signal(host):
    script = "trap 'echo stopped; exit' INT; echo $PRICE $(id -u); tail -f /dev/null & wait"
    options = {"env": {"PRICE": "19.99"}, "user": "nobody", "stop": signal.SIGINT}
    host.run(
        "shop", ["sh", "-c", script], ready=lambda: host.log("shop")[-2] in "0123456789", **options
    )
    host.restart("shop")
    line = f"19.99 {os.geteuid() or pwd.getpwnam('nobody').pw_uid}"
    assert host.log("shop").splitlines() == [line, "stopped", line]


def test_a_service_that_ends_before_it_is_ready_is_quoted(host):
    with pytest.raises(
        BackendError, match=r"shop exited with status 3 before it was ready.*\n +port in use"
    ):
        host.run("shop", ["sh", "-c", "echo port in use; exit 3"], ready=lambda: False)


def test_no_port_is_given_twice(host):
    """Ports differ although no service listens on them yet.

    The kernel alone would repeat some of so many.
    """
    assert len({host.port() for _ in range(500)}) == 500


def test_only_new_errors_of_an_undisturbed_trial_count(tmp_path):
    log = ErrorLog()
    log.follow("shop", tmp_path / "log", ERRORS)
    with (tmp_path / "log").open("wb", buffering=0) as file:
        file.write(b"10:00 ERROR no mail server\n")
        for _ in range(2):
            log.begin()
            file.write(b"10:05 ERROR no mail server\nINFO 0 errors\n[ERR] order")
            assert log.take() == []
            file.write(b" 7\n[ERR] order 8\n")
            log.mute()
            file.write(b"FATAL shutting down\n")
            assert log.take() == [("shop", "[ERR] order 7")]


@pytest.fixture
def ask(host):
    """The callers `a` and `b` of `x`, and `c` of `y`, send back whatever they get."""
    with ExitStack() as stack:
        server, ends = stack.enter_context(socket.create_server(("127.0.0.1", 0))), {}
        ports = {name: host.link(f"any:{name}", server.getsockname(), "framed")[1] for name in "xy"}
        for caller, callee in ("ax", "bx", "cy"):
            host.run(caller, [sys.executable, "-S", "-c", ECHO, ports[callee]])
            ends[caller] = stack.enter_context(server.accept()[0])

        def ask(caller):
            ends[caller].sendall(b"\0\0\0\x010")
            return ends[caller].recv(5, socket.MSG_WAITALL)[4:].decode()

        yield ask


@pytest.mark.parametrize(
    ("link", "ordinal", "answers", "hit"),
    [
        ("any:x", 0, "010000", "a:x up"),
        ("b:x", 0, "001000", "b:x up"),
        ("any:any", 0, "100000", "c:y down"),
        ("any:any", 5, "001000", "b:x up"),
    ],
)
def test_one_message_is_flipped_and_its_receipt_names_the_caller(
    host, ask, link, ordinal, answers, hit
):
    assert host.links.wires(link.partition(":")[0])[link] == "framed"
    host.proxy.add_toxic(link, "bitflip", {**AIM, "ordinal": ordinal}, name="one")
    assert "".join(map(ask, "cabcab")) == answers
    assert [(one.toxic, f"{one.link} {one.direction}") for one in host.proxy.receipts(link)] == [
        ("one", hit)
    ]
    host.proxy.remove_toxic(link, "one")
    assert host.doubts() == ()


def test_a_toxic_for_one_caller_is_not_applied_to_all(host, ask):
    with pytest.raises(ProxyError, match="a:x has no proxy of its own"):
        host.proxy.add_toxic("a:x", "latency", {"latency": 1})


def test_errors_count_again_when_a_stopped_service_comes_back(tmp_path):
    """Errors caused by its absence, those of every start,
    and usual ones with longer numbers are ignored.
    """
    path, log = tmp_path / "db.err", ErrorLog()
    path.write_text(f"7 error: {'memory is overcommitted; ' * 20}\n")
    log.follow("db", path, "error")
    log.begin()
    log.mute()
    with path.open("a", buffering=1) as file:
        file.write("error: no route to 10\n")
        log.resume("end of log")
        file.write(f"12345 error: {'memory is overcommitted; ' * 20}\n")
        file.write("error: no route to 11\nerror: end of log\nerror: wrong checksum\n")
    assert log.take() == [("db", "error: wrong checksum")]
