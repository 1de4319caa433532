"""Errors in a target are reported in one line with its name, the method and advice.

No process is left.
"""

import re
import shlex
import sys
import threading
from contextlib import closing

import msgspec
import psutil
import pytest
from quick import quick

from straybit import BitFlip, Flip, InvalidTrial, Trial
from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.target import Answer, System
from straybit.targets.command import Command
from straybit.targets.pool import Pool
from straybit.targets.start import find_target, start_reusable

SERVER = [
    sys.executable,
    "-ISc",
    (
        "import signal, socket, sys; socket.create_server(('127.0.0.1', int(sys.argv[1]))); "
        "signal.pause()"
    ),
]


class Shop(System):
    """A server that accepts connections and says nothing."""

    wire = "raw"

    def start(self, backend):
        self.port = backend.port()
        backend.run("shop", [*SERVER, str(self.port)])
        backend.link("client:shop", ("127.0.0.1", self.port), self.wire)
        return quick(self)

    def steady(self):
        return ()

    def drive(self, link):
        return ()


def shop(**methods):
    """A target with some methods of its own."""
    return type("Shop", (Shop,), methods)()


FLIP = Flip.parse("1/client:shop/up/at/0/3/1")


@pytest.fixture(autouse=True)
def nothing_left():
    """Every process that a target started is gone."""
    yield
    assert not [
        child
        for child in psutil.Process().children(recursive=True)
        if "create_server" in str(child.cmdline())
    ]


def late(*_):
    """Hang."""
    threading.Event().wait(5)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "says"),
    [
        (shop(start=lambda *_: 1 / 0), "Shop.start raised ZeroDivisionError: division by zero"),
        (shop(start=lambda *_: None), "Shop.start returned None; return a straybit.target.System"),
        (shop(wire="rawe"), "there is no wire 'rawe'; did you mean 'raw'"),
        (shop(steady=lambda _: "no"), r"Shop.steady returned 'no'; return a list of str"),
    ],
)
def test_a_target_that_does_not_start(start_target, target, says):
    """A target that fails, has the wrong type or is misconfigured raises TargetError."""
    with pytest.raises(TargetError, match=says), start_target(target):
        pass


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "limit_s", "says"),
    [
        (
            shop(start=late),
            0.1,
            "Shop.start did not return within 0.1 s; put a timeout on what it waits for",
        ),
        (
            shop(start=lambda self, _: self, steady=lambda _: ["it is shut"]),
            1.0,
            "Shop is not steady: it is shut",
        ),
    ],
    ids=["hangs", "never steady"],
)
def test_a_target_that_does_not_start_in_time(start_target, target, limit_s, says):
    """A target that hangs or is never steady raises TargetError."""
    target.start_within_s = limit_s
    with pytest.raises(TargetError, match=says), start_target(target):
        pass


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "answer", "says"),
    [
        (
            "drive",
            lambda *_: [Answer(request="x"), "y"],
            "Shop.drive returned .*; return a list of Answer",
        ),
        ("drive", lambda *_: {}["no"], "Shop.drive raised KeyError: 'no'"),
        ("state", lambda _: ["x"], r"Shop.state returned \['x'\]; return {service: {fact: value}}"),
        ("notices", late, "Shop.notices did not return within 0.5 s"),
    ],
)
def test_a_system_that_answers_wrongly_in_a_trial(start_target, method, answer, says):
    """A trial is invalid if a method of the system misbehaves, whatever the test expects."""
    with start_target(shop(**{method: answer})) as system:
        if answer is late:
            system.call_within_s = 0.5
        with pytest.raises(InvalidTrial, match=says), Trial(system, FLIP):
            pass


def test_one_trial_at_a_time(start_target):
    """A second concurrent trial is refused, since each answer is returned only once."""
    with start_target(shop()) as system:
        first = Trial(system, FLIP)
        first.begin()
        with pytest.raises(InvalidTrial, match="Shop runs one trial at a time"):
            Trial(system, FLIP).begin()
        first.revert()
        assert first.finish().outcome == "INVALID"
        Trial(system, FLIP).begin()


def test_a_flip_on_a_link_that_is_not_there(start_target):
    """The error for a flip on an unknown link lists the existing links."""
    with (
        start_target(shop()) as system,
        pytest.raises(ValueError, match="there is no link client:till; client has client:shop"),
    ):
        system.trial(BitFlip("client:till", message="data", field="bytes", bit=1))


def test_a_service_that_dies_at_the_start_shows_its_last_output(start_target):
    """The error for a service that dies at the start quotes its last output."""

    def start(self, backend):
        backend.run("till", [sys.executable, "-ISc", "raise SystemExit('no paper')"])
        return self

    dead = shop(start=start, steady=lambda _: ["no till answers"])
    with (
        pytest.raises(
            TargetError, match="Shop is not steady: no till answers; till exited: .*no paper"
        ),
        start_target(dead),
    ):
        pass


def test_a_system_that_never_becomes_steady_is_closed(start_target):
    """A system that never becomes steady is closed,
    and an error in `close` does not hide the cause.
    """
    closed = []
    target = shop(steady=lambda _: ["no"], close=lambda _: closed.append(1) or 1 / 0, start=crash)
    with pytest.raises(TargetError, match="Shop is not steady: no"), start_target(target):
        pass
    assert closed


def crash(self, backend):
    """Start a service that ends with an error."""
    Shop.start(self, backend)
    backend.run("till", ["false"])
    return self


@pytest.mark.slow
def test_a_service_that_has_died_makes_the_next_trial_invalid(start_target):
    """A dead service makes the next trial invalid, even if `steady` only asks another service."""
    with start_target(shop(start=crash, sent_within_s=0.1)) as system:
        assert LIVE.wait_until(system.backend.exits, 5)
        with pytest.raises(
            InvalidTrial, match="not steady before the flip: till exited with status 1"
        ):
            with Trial(system, FLIP, budgets={"recovered": 0.1}):
                pass


def test_a_job_that_is_done_is_no_dead_service(start_target):
    """A setup command that exits successfully does not count as a dead service."""

    def start(self, backend):
        backend.run("migrate", ["true"])
        return Shop.start(self, backend)

    with start_target(shop(start=start)) as system:
        assert LIVE.wait_until(system.backend.exits, 5)
        assert system.backend.doubts() == ()


def test_processes_that_a_service_started_end_with_it(start_target, tmp_path):
    """Child processes of a service are stopped with the system,
    even if they would outlive the service.
    """
    code = (
        "import signal, subprocess; print(subprocess.Popen(['sleep', '99']).pid, flush=True); "
        "signal.pause()"
    )

    def start(self, backend):
        backend.run("shop", [sys.executable, "-ISc", code])
        return self

    with start_target(shop(start=start), folder=tmp_path) as system:
        assert LIVE.wait_until(lambda: system.backend.last_output("shop").strip().isdigit(), 5)
        child = psutil.Process(int(system.backend.last_output("shop")))
        folder = system.backend.folder
    assert LIVE.wait_until(
        lambda: not child.is_running() or child.status() == psutil.STATUS_ZOMBIE, 5
    )
    assert not folder.exists()


def test_systems_can_share_a_fork_server(start_target, forks):
    """The services of a system end with it,
    and the caller's fork server can then start the next system.
    """
    fork_server = forks.get()
    for _ in range(2):
        with start_target(shop()) as system:
            service = psutil.Process(system.backend.pid("shop"))
            assert service.ppid() == fork_server.pid
        assert not service.is_running()


def test_a_system_stops_its_own_fork_server():
    """Without a shared fork server, a system starts one, which ends with it."""
    with start_reusable(shop()) as started:
        fork_server = psutil.Process(started.system.backend.pid("shop")).parent()
    assert not fork_server.is_running()


@pytest.mark.slow
def test_a_system_is_used_again_unless_something_is_wrong_with_it(forks):
    """A system is reused unless a test left a toxic or a paused service,
    or a trial found damage.
    """
    target = shop()
    with closing(Pool()) as pool:

        def system():
            return pool.get("shop", lambda: start_reusable(target, forks=forks)).system

        first = system().backend
        assert system().backend is first
        first.pause("shop")
        second = system().backend
        second.proxy.add_toxic("client:shop", "latency", {"latency": 5})
        third = system()
        backends = {first, second, third.backend}
        third.trial(FLIP)  # never judged
        assert len(backends | {system().backend}) == 4


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "says"),
    [
        ({"client": "sh -c 'echo $$'"}, "sh .* printed '.*', but earlier '.*'"),
        (
            {"client": "sleep 9", "client_within_s": 0.1},
            "sleep 9 was killed: it did not exit within 0.1 s",
        ),
    ],
)
def test_a_client_that_cannot_tell_right_from_wrong(start_target, changes, says):
    """A client whose output varies, or that hangs, is reported before the trial."""
    command = Command(server=shlex.join([*SERVER, "{port}"]), client="true", wire="raw")
    with start_target(command) as system:
        system._command = msgspec.structs.replace(command, **changes)
        assert re.search(says, "; ".join(system.prepare(())))


@pytest.mark.slow
def test_a_client_that_hangs_leaves_no_process_behind(start_target, tmp_path):
    """A client that hangs is killed together with its shell and children,
    since many clients are scripts.
    """
    command = Command(server=shlex.join([*SERVER, "{port}"]), client="true", wire="raw")
    script = f"sleep 60 & echo $! >{shlex.quote(str(tmp_path / 'pid'))}; wait"

    def has_ended():
        try:
            return (
                psutil.Process(int((tmp_path / "pid").read_text())).status() == psutil.STATUS_ZOMBIE
            )
        except psutil.NoSuchProcess:
            return True

    with start_target(command) as system:
        system._command = msgspec.structs.replace(
            command, client=shlex.join(["sh", "-c", script]), client_within_s=1.0
        )
        assert "did not exit within 1 s" in "; ".join(system.steady())
        assert LIVE.wait_until(has_ended, 5)


def test_a_client_ends_with_its_system(start_target):
    """Closing the system, as after Ctrl-C, stops a client that is still running."""
    command = Command(server=shlex.join([*SERVER, "{port}"]), client="true", wire="raw")
    with start_target(command) as system:
        system._command = msgspec.structs.replace(command, client="sleep 8")
        asking = threading.Thread(target=system.steady)
        asking.start()
        assert LIVE.wait_until(lambda: system._client.args[0] == "sleep", 5)
    asking.join(5)
    assert not asking.is_alive()


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("shop", "there is no target 'shop'.*; pass MODULE:ATTR"),
        ("no_such:Shop", "target 'no_such:Shop' cannot be loaded: ModuleNotFoundError"),
        ("json:dumps", r"target 'json:dumps' has no method start\(backend\)"),
    ],
)
def test_a_target_that_cannot_be_found(name, says):
    """A target that cannot be found raises TargetError, however it is named."""
    with pytest.raises(TargetError, match=says):
        find_target(name)


def test_services_can_share_a_machine(start_target):
    """Services can be assigned to one machine, so that their damage counts as that machine's."""

    def start(self, backend):
        Shop.start(self, backend)
        backend.run("till", [*SERVER, str(backend.port())], server="box")
        backend.run("stock", [*SERVER, str(backend.port())], server="box")
        return self

    with start_target(shop(start=start)) as system:
        assert [system.backend.server(name) for name in ("shop", "till", "stock")] == [
            "shop",
            "box",
            "box",
        ]
