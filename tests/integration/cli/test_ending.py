"""Stopping the command line with a signal: cleanup, the exit code, and the report of leftovers."""

import signal
import subprocess
import sys
import threading
from types import SimpleNamespace

import click
import pytest

from straybit.backends import BackendError
from straybit.backends.signals import TimeLimit, TimeLimitReached
from straybit.cli import main

ALL_STOPPED = "everything it started has been stopped"


@pytest.fixture
def play(monkeypatch, capsys):
    """Run a function as a command; return the exit code and standard error.

    Signals have their usual effect, also under nohup.
    """
    before = {
        number: signal.signal(number, signal.SIG_DFL) for number in (signal.SIGTERM, signal.SIGHUP)
    }

    def play(work):
        monkeypatch.setitem(
            sys.modules, "straybit.cli.doctor", SimpleNamespace(command=click.command()(work))
        )
        monkeypatch.setattr(sys, "argv", ["straybit", "doctor"])
        with pytest.raises(SystemExit) as ended:
            main()
        return ended.value.code, capsys.readouterr().err.strip()

    yield play
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.mark.parametrize(
    ("number", "code", "how"),
    [
        (signal.SIGINT, 130, "interrupted"),
        (signal.SIGTERM, 143, "stopped by SIGTERM"),
        (signal.SIGHUP, 129, "stopped by SIGHUP"),
    ],
)
def test_a_signal_cleans_up_and_sets_the_exit_code(play, number, code, how):
    """By Ctrl-C, by `timeout` or a job that is cancelled, by a terminal that is closed."""
    cleaned = []

    def work():
        try:
            signal.raise_signal(number)
        finally:
            cleaned.append(True)

    assert play(work) == (code, f"straybit: {how}; {ALL_STOPPED}")
    assert cleaned == [True]


def test_two_signals_at_once_are_one_request(play):
    """`timeout` signals its command and then the whole group.

    The second signal does not interrupt the cleanup.
    """
    cleaned = []

    def work():
        try:
            signal.raise_signal(signal.SIGTERM)
        finally:
            signal.raise_signal(signal.SIGTERM)
            cleaned.append(True)

    assert play(work)[0] == 143
    assert cleaned == [True]


def test_a_quick_second_control_c_lets_the_cleanup_finish(play):
    """Pressing Ctrl-C twice in a row counts once, so everything is really stopped."""
    cleaned = []

    def work():
        try:
            signal.raise_signal(signal.SIGINT)
        finally:
            signal.raise_signal(signal.SIGINT)
            cleaned.append(True)

    assert play(work) == (130, f"straybit: interrupted; {ALL_STOPPED}")
    assert cleaned == [True]


@pytest.mark.parametrize("first", ["Ctrl-C", "time limit"])
def test_control_c_during_the_cleanup_does_not_claim_that_all_has_stopped(play, monkeypatch, first):
    """A later Ctrl-C aborts the cleanup, and the last line says that something may be left."""
    monkeypatch.setattr("straybit.backends.signals.SAME_REQUEST_S", 0)

    def work():
        try:
            if first == "time limit":
                raise TimeLimitReached(1)
            signal.raise_signal(signal.SIGINT)
        finally:
            signal.raise_signal(signal.SIGINT)

    code, errors = play(work)
    assert code == 130
    assert "interrupted again while cleaning up; something may still be running" in errors
    assert ALL_STOPPED not in errors


def test_a_command_that_reports_the_interrupt_itself_still_exits_with_130(play):
    """The exit code is the signal's, whatever the verdict of the finished part was."""

    def work():
        try:
            signal.raise_signal(signal.SIGINT)
        except KeyboardInterrupt:
            sys.exit(0)

    assert play(work) == (130, "")


def test_a_time_limit_interrupts_a_wait():
    """The limit also ends a blocking call, and the earlier handler is restored."""
    handler = signal.getsignal(signal.SIGTERM)
    with pytest.raises(TimeLimitReached, match=r"0\.05 s"), TimeLimit(0.05).enforced():
        threading.Event().wait(30)
    assert signal.getsignal(signal.SIGTERM) is handler


def test_sigterm_within_a_time_limit_is_not_taken_for_the_limit(play):
    """The exit code is still that of the signal."""

    def work():
        with TimeLimit(60).enforced():
            signal.raise_signal(signal.SIGTERM)

    assert play(work) == (143, f"straybit: stopped by SIGTERM; {ALL_STOPPED}")


def test_an_error_is_printed_without_secrets_and_control_characters(play):
    """The text of an error may come from another program."""

    def work():
        raise BackendError("db wrote \x1b[2J about postgres://me:hunter2-x@db/shop")

    code, errors = play(work)
    assert code == 2
    assert "db wrote" in errors
    assert "\x1b" not in errors
    assert "hunter2-x" not in errors


def test_the_usual_handlers_are_back_and_an_ignored_signal_stays_so(play):
    """A command started by `nohup` survives the end of its terminal."""
    usual = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        assert play(lambda: signal.raise_signal(signal.SIGHUP)) == (0, "")
    finally:
        signal.signal(signal.SIGHUP, usual)
    assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL


def fails_to_clean_up(text, left="", *, number=signal.SIGINT, again=False):
    """Return a command that gets a signal and fails to clean up; `again` sends a second one."""

    def work():
        try:
            try:
                signal.raise_signal(number)
            finally:
                error = BackendError(text)
                error.left = left
                raise error
        finally:
            if again:
                signal.raise_signal(signal.SIGINT)

    return work


@pytest.mark.parametrize("again", [False, True])
def test_leftovers_are_named_with_the_command_that_removes_them(play, again):
    """It does not matter whether the error or the interrupt came last."""
    code, errors = play(
        fails_to_clean_up("the engine is gone", "containers of the run straybit-1", again=again)
    )
    assert code == 130
    assert errors == (
        "straybit: interrupted, and cleaning up failed: the engine is gone; "
        "containers of the run straybit-1 "
        "may be left: `straybit sweep` removes containers, and processes exit by themselves"
    )


def test_an_error_that_says_itself_what_to_do_is_enough(play):
    """The advice is not printed twice, and the exit code is the signal's."""
    text = "down failed; what is left carries the label straybit.run=x: `straybit sweep` removes it"
    code, errors = play(fails_to_clean_up(text, number=signal.SIGTERM))
    assert (code, errors) == (143, f"straybit: stopped by SIGTERM, and cleaning up failed: {text}")


def test_an_error_before_the_interrupt_does_not_count(play):
    """The interrupt came during a wait for a service, and everything was stopped."""

    def work():
        try:
            ask()
        except BackendError:
            signal.raise_signal(signal.SIGINT)

    def ask():
        raise BackendError("gossip-1 was not ready")

    assert play(work) == (130, f"straybit: interrupted; {ALL_STOPPED}")


def test_a_command_that_has_its_own_words_ends_with_the_signals_code(play):
    """For example, `straybit restore` reports its progress."""

    def work():
        try:
            signal.raise_signal(signal.SIGTERM)
        except KeyboardInterrupt:
            raise click.ClickException("interrupted after nothing") from None

    assert play(work) == (143, "Error: interrupted after nothing")


def test_a_signal_is_not_forgotten_where_an_error_has_nothing_behind_it(play):
    """This happens to an error that passes through an ExitStack."""

    def work():
        try:
            signal.raise_signal(signal.SIGTERM)
        except KeyboardInterrupt:
            error = BackendError("down failed: `straybit sweep` removes it")
        raise error

    assert play(work) == (
        143,
        (
            "straybit: stopped by SIGTERM, and cleaning up failed: down failed: "
            "`straybit sweep` removes it"
        ),
    )


WAITS = """
import os, signal, sys, types, click
from straybit.cli import main

@click.command()
def wait():
    try:
        os.write(1, b"waits\\n")  # print may write twice when a signal comes before it returns
        signal.pause()
    finally:
        print("cleaned up", flush=True)

sys.modules["straybit.cli.doctor"] = types.SimpleNamespace(command=wait)
sys.argv = ["straybit", "doctor"]
main()
"""


def test_a_terminated_process_exits_with_143():
    """The exit code is checked from another process."""
    with subprocess.Popen(
        [sys.executable, "-c", WAITS], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout.readline() == "waits\n"
        process.terminate()
        out, errors = process.communicate(timeout=30)
    assert (process.returncode, out, errors.strip()) == (
        143,
        "cleaned up\n",
        f"straybit: stopped by SIGTERM; {ALL_STOPPED}",
    )


CRASHES = """
import os, signal
from straybit import cli

cli.cli.main = lambda **_: os.kill(os.getpid(), signal.SIGSEGV)
cli.main()
"""


def test_a_crash_in_a_library_prints_a_traceback():
    """A segmentation fault prints a traceback and keeps its own exit code."""
    done = subprocess.run(
        [sys.executable, "-c", CRASHES], capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == -signal.SIGSEGV
    assert "Segmentation fault" in done.stderr
    assert 'File "<string>", line 5' in done.stderr
