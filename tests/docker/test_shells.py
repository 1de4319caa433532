"""Commands in containers behave as with `sh -c`, have a time limit, and leave nothing behind."""

import secrets
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest

from straybit.backends.containers import command_run, shell
from straybit.backends.containers.containers import ONE_OFF, SERVICE, Containers
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.shells import (
    MAX_CLOSING_SHELLS,
    MAX_OCCUPIED_SHELLS,
    ContainerShells,
    UserCommand,
)

pytestmark = pytest.mark.docker

MAIN = "/bin/sleep 1000"
"""The first process of each container. It reaps no orphans."""
HANG = "/bin/sleep 999"
SHELLS = {
    "dash": ("python:3.12-slim", "ln -s /bin/dash /tmp/sh; ln -s /bin/cat /bin/sleep /tmp"),
    "bash": ("python:3.12-slim", "ln -s /bin/bash /tmp/sh; ln -s /bin/cat /bin/sleep /tmp"),
    "busybox": ("chrislusf/seaweedfs:4.18", "busybox --install -s /tmp"),
    "only-sh": ("python:3.12-slim", "ln -s /bin/dash /tmp/sh"),
    "none": ("python:3.12-slim", "true"),
}
"""An image, and a script that fills /tmp, which is the only folder in the container's PATH."""

with_each_shell = pytest.mark.parametrize("db", ["dash", "bash", "busybox"], indirect=True)
with_and_without_shell = pytest.mark.parametrize("db", ["dash", "only-sh", "none"], indirect=True)


class Service:
    """One container, called db."""

    def __init__(self, engine, label):
        self.api = engine.api
        self.containers = Containers(engine, label)
        self.containers.find()
        self.id = self.containers.id_of("db")
        self.shells = ContainerShells(engine, self.containers)

    def run(self, script, timeout_s=60, key="state"):
        return self.shells.run("db", UserCommand(key, script, timeout_s))

    def processes(self):
        return [row[-1] for row in self.api.top(self.id)["Processes"]]


@pytest.fixture
def db(engine, request):
    image, setup = SHELLS[getattr(request, "param", "dash")]
    proxy_image(engine, print)  # the reaper needs it, and attaching would have built it
    label = f"straybit-test={secrets.token_hex(4)}"
    labels = [f"--label={text}" for text in (label, f"{ONE_OFF}=False", f"{SERVICE}=db")]
    options = ["--detach", "--network=none", "--user=65534", "--env=PATH=/tmp", "--entrypoint="]
    command = ["docker", "run", *options, *labels, image, *MAIN.split()]
    id = subprocess.check_output(command, text=True).strip()
    try:
        service = Service(engine, label)
        service.containers.execute("db", ["/bin/sh", "-c", f"PATH=/bin:/usr/bin; {setup}"])
        with closing(service.shells):
            yield service
    finally:
        engine.api.remove_container(id, force=True, v=True)


@pytest.fixture
def hanging(db, until):
    """Runs a command that hangs, and expects the block to make it fail."""

    @contextmanager
    def hang():
        with ThreadPoolExecutor() as pool:
            result = pool.submit(db.run, HANG)
            until(lambda: HANG in db.processes())
            yield
            with pytest.raises(EngineError, match="`state` failed in db"):
                result.result(timeout=20)

    return hang


@with_each_shell
def test_a_command_prints_the_same_as_with_docker_exec(db):
    """Nothing that one command does affects the next, although one shell starts them all."""
    scripts = [
        "cd /etc; export LEFT=over; umask 077; exec >/dev/null; exit 0",
        'pwd; umask; echo "$0 $# $LEFT $STRAYBIT_SHELL"',
        "cat; read line || echo no input",
        "printf 'no end of line'",
        r"printf 'a\000\377\r\n\n'",
        "echo 'grüß \\ \"' >&2 # a comment",
        "cat <<END\n  two\n\nlines\nEND",
        "/usr/bin/seq 500000",
        "/bin/grep SigIgn /proc/self/status",
        "(sleep 0.1; echo late) & echo early",
        f"echo {'long' * 25_000}",
        "",
    ]
    expected = [db.containers.execute("db", ["sh", "-c", script]) for script in scripts]
    assert [db.run(script) for script in scripts] == expected
    print_session = "set -- $(cat /proc/$$/stat); echo $6"
    assert db.run(print_session) == db.run(print_session)


@with_each_shell
def test_a_failure_quotes_the_output_but_not_the_command(db):
    """This includes syntax errors, after which the shell still works."""
    reasons = {
        "exit 3": "exit code 3$",
        "echo no quorum; false": "no quorum$",
        "echo redis://ann:Canary2@db; false": r"redis://ann:\*\*\*@db$",
        "fi": ".*yntax error",
        "echo 'open": ".*(nterminated|EOF)",
    }
    for script, reason in reasons.items():
        with pytest.raises(EngineError, match=f"^`state` failed in db: {reason}") as raised:
            db.run(f"true -pw Canary1; {script}")
        assert "Canary" not in str(raised.value)
    assert db.run("echo ok") == "ok\n"


@with_each_shell
def test_a_command_that_times_out_does_not_go_on(db, until):
    """Its last words are kept, and not even a zombie remains."""
    with pytest.raises(EngineError, match=r"not finish within 2 s \(it printed: waiting\)"):
        db.run(f"echo waiting; until sh -c '{HANG} | cat'; do :; done; : >/tmp/late", 2)
    until(lambda: db.processes() == [MAIN])
    assert ") Z " not in db.run("cat /proc/[0-9]*/stat; test ! -e /tmp/late")


@with_each_shell
def test_a_timeout_ends_all_children(db, until):
    """They may ignore signals, lose their parent, or have their own group or session."""
    children = f"({HANG} &); /usr/bin/setsid {HANG} & /usr/bin/timeout 999 {HANG}"
    with pytest.raises(EngineError, match="did not finish within 2 s$"):
        db.run(f"trap '' INT TERM; {children}", 2)
    until(lambda: db.processes() == [MAIN])


@with_and_without_shell
def test_a_plain_command_has_a_time_limit(db, until):
    """It is killed, whichever programs the image has."""
    with pytest.raises(EngineError, match="did not finish within 2 s"):
        db.run(HANG, 2)
    until(lambda: db.processes() == [MAIN])


def test_endless_output_is_a_failure(db, monkeypatch, until):
    """The command is ended long before its time limit."""
    monkeypatch.setattr(command_run, "MAX_OUTPUT_BYTES", 1 << 20)
    with pytest.raises(EngineError, match="printed more than 1 MiB"):
        db.run("/usr/bin/yes")
    until(lambda: db.processes() == [MAIN])


def test_background_jobs_last_until_the_end(db, until):
    """Their output reaches no later command, and only a job with its own session stays."""
    db.run(f"{HANG} >/dev/null 2>&1 & /usr/bin/setsid {MAIN} >/dev/null 2>&1 &", key="reset")
    db.run("while sleep 0.05; do echo noise; done &")
    assert db.run("sleep 0.2; echo ok") == "ok\n"
    with pytest.raises(EngineError, match="did not finish"):
        db.run("sleep 99", 0.2)
    assert HANG in db.processes()
    db.shells.close()
    until(lambda: db.processes() == [MAIN, MAIN])


def test_shells_with_background_jobs_do_not_pile_up(db, monkeypatch, until):
    """The oldest is closed."""
    monkeypatch.setattr(shell, "LATE_OUTPUT_S", 0)
    for _ in range(MAX_OCCUPIED_SHELLS + 2):
        db.run(f"{HANG} &")
    until(lambda: db.processes().count(HANG) == MAX_OCCUPIED_SHELLS)


@with_and_without_shell
def test_a_pause_fails_commands_at_once(db, hanging, until):
    """Until then, a command that hangs delays no other."""
    with hanging():
        assert db.run("/bin/echo ok") == "ok\n"
        db.containers.pause("db")
    with pytest.raises(EngineError, match="is not running"):
        db.run("/bin/true")
    db.containers.unpause("db")
    assert db.run("/bin/echo ok") == "ok\n"
    until(lambda: HANG not in db.processes())


def test_a_pause_by_another_program_is_noticed(db, hanging):
    """The command does not wait for its time limit."""
    with hanging():
        db.api.pause(db.id)


@with_and_without_shell
def test_commands_work_again_after_a_restart(db, hanging):
    """The kill fails the running command, and a shell that was free is replaced."""
    with hanging():
        db.run("/bin/true")
        db.containers.kill("db")
    with pytest.raises(EngineError, match="is not running"):
        db.run("/bin/true")
    db.containers.start("db")
    assert db.run("/bin/echo ok") == "ok\n"


def test_closing_ends_a_running_command(db, hanging, until):
    """Only the container's own process remains."""
    with hanging():
        db.shells.close()
    until(lambda: db.processes() == [MAIN])


@pytest.mark.parametrize("db", ["none"], indirect=True)
def test_a_plain_command_runs_without_sh(db):
    """Its failure is still a failure, and a pipe is refused."""
    assert db.run("/bin/echo 'a  b'") == "a  b\n"
    with pytest.raises(EngineError, match="`state` failed in db: exit code 1"):
        db.run("/bin/false now")
    with pytest.raises(EngineError, match="db has no `sh`, which the command needs"):
        db.run("/bin/echo a | /bin/false")


def test_commands_that_time_out_do_not_pile_up(db, monkeypatch):
    """No new shell starts while too many are still ending their commands."""
    with monkeypatch.context() as patch:
        patch.setattr(shell.ContainerShell, "has_exited", lambda _: False)
        for _ in range(MAX_CLOSING_SHELLS):
            with pytest.raises(EngineError, match="did not finish"):
                db.run(HANG, timeout_s=0.2)
        with pytest.raises(EngineError, match="did not finish"):
            db.run("true", timeout_s=2)
    assert db.run("echo again") == "again\n"


def test_ending_a_command_reads_about_other_processes_only_once(db, until):
    """Otherwise many commands that time out together would starve their container."""
    db.run("for n in $(/usr/bin/seq 200); do /bin/sleep 998 >/dev/null 2>&1 & done", key="reset")
    one_scan = len(db.run("cat /proc/[0-9]*/stat", key="read"))
    # The command outlasts SIGINT, and keeps noting how much the supervisor has read.
    script = """
        trap '' INT
        set -- $(cat /proc/$$/stat)
        supervisor=$(($6 + 1))
        until /bin/grep -q "^PPid:.$6$" /proc/$supervisor/status; do : $((supervisor += 1)); done
        while read -r name count </proc/$supervisor/io; do echo $count; sleep 0.02; done >/tmp/bytes
    """
    with pytest.raises(EngineError, match="did not finish"):
        db.run(script, timeout_s=2)
    until(lambda: not any("supervisor" in process for process in db.processes()))
    assert one_scan / 2 < int(db.run("cat /tmp/bytes").split()[-1]) < 3 * one_scan
