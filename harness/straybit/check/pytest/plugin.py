"""`pytest --straybit-check`: pytest's hooks, in the order in which pytest calls them."""

from __future__ import annotations

import os
import shlex
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import msgspec
import pytest

from straybit.capture.allowlist import HostAllowlist
from straybit.capture.candidates import draw, shots_of
from straybit.capture.link_names import display_name
from straybit.capture.logins import UNKNOWN
from straybit.check.driver import HANG_FACTOR
from straybit.check.gates import flip_baseline, judge_gates
from straybit.check.pytest import forkserver
from straybit.check.pytest.answers import Answers, answers_in, without_logins
from straybit.check.pytest.child import ChildPlugin
from straybit.check.pytest.network import NETWORK, RedirectedNetwork
from straybit.check.pytest.options import on_command_line, setting
from straybit.check.pytest.settings import CheckSettings, words
from straybit.check.pytest.time_budget import FLIPPING, LAST, WAITING, affordable
from straybit.check.pytest.worker import FORK_SERVER, TestRunner
from straybit.check.report.coverage import coverage_of
from straybit.check.report.files import write_files
from straybit.check.report.terminal import result_lines
from straybit.check.result import MORE_TIME, Result, Skipped, merge
from straybit.check.session import CheckSession
from straybit.check.worst_findings import confirm
from straybit.experiment.runner import OutOfTimeError
from straybit.journal.head import describe_run
from straybit.journal.records import Expectation
from straybit.passwords import without_passwords
from straybit.state.facts import StateError
from straybit_faults.client import ProxyError

NO_VERDICT = 2
"""The exit code if nothing could be checked."""

NO_TIME = f"time ran out before the first flip; {MORE_TIME}"

NEEDED = ("through", "state", "may-damage")
"""Options without which a repeated flip may end differently."""

OUTPUT = "straybit_check"
"""The key under which an xdist worker passes on its result."""

_CHILD: pytest.StashKey[ChildPlugin] = pytest.StashKey()
"""The key under which a test process keeps its plugin."""

_RESULT = msgspec.msgpack.Decoder(Result)


@contextmanager
def _as_usage_error() -> Iterator[None]:
    """Make pytest print an invalid option, or why the proxy did not start, in one line."""
    try:
        yield
    except (ValueError, ProxyError) as error:
        raise pytest.UsageError(f"straybit: {error}") from error


def start_check(config: pytest.Config) -> None:
    """Redirect all connections through a proxy and start the fork server,
    except in xdist's controller.

    This returns again in each test process. Raises UsageError.
    """
    is_worker = "PYTEST_XDIST_WORKER" in os.environ
    if not is_worker and getattr(config.known_args_namespace, "numprocesses", None):
        return
    with _as_usage_error():
        permit = HostAllowlist(words(setting(config, "may-damage")))
        network = config.stash[NETWORK] = RedirectedNetwork(
            permit, words(setting(config, "through"))
        )
    config.pluginmanager.register(network, "straybit-network")
    found = forkserver.start(network.enter_child)
    if isinstance(found, forkserver.PytestForkServer):
        config.stash[FORK_SERVER] = found
    else:
        config.stash[_CHILD] = ChildPlugin(config, found)


def plugin_for(config: pytest.Config) -> CheckPlugin | ChildPlugin:
    """Return the plugin of this process, which checks tests,
    or repeats them for another process.
    """
    if _CHILD not in config.stash:
        return CheckPlugin(config)
    config.stash[_CHILD].configure(config)
    return config.stash[_CHILD]


class CheckPlugin:
    """Finds out which tests use the network, then repeats them with flipped bits.

    Under xdist each worker checks the tests that it ran, and the controller adds up the results.
    """

    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        with _as_usage_error():
            self.settings = CheckSettings(config)
        self.networked: dict[str, float] = {}
        """Tests whose test function sent something, and how many seconds it took."""
        self.answers: dict[str, Answers] = {}
        """What servers answered to each of these tests, if their protocol is unknown."""
        self.deadline = 0.0
        """When the check has to end, in CLOCK_MONOTONIC seconds."""
        self.results: list[Result] = []
        self.trouble = ""
        """The reason for having no verdict."""
        self.idle = ""
        """The reason for having nothing to flip.

        It only counts if no other worker had something.
        """
        self.gates: tuple[Expectation, ...] = ()
        self.reported: Result | None = None
        """The sum of all results, if any flip was delivered."""
        self.is_interrupted = False
        self.network = config.stash.get(NETWORK, None)

    # -- the tests as usual ------------------------------------------------------------------------

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Find out whether the test function sends anything."""
        assert self.network is not None
        began = time.monotonic()
        answer = yield
        took_s = time.monotonic() - began
        exchange = self.network.links.exchange(began)
        if exchange.messages:
            self.networked[item.nodeid] = took_s
            self.answers[item.nodeid] = answers_in(exchange)
        return answer

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """Run all tests as usual, then repeat those that use the network."""
        answer = yield
        if self.network is not None:
            self._check(session, self.network)
        return answer

    # -- the check ---------------------------------------------------------------------------------

    def _check(self, session: pytest.Session, network: RedirectedNetwork) -> None:
        network.forbid()
        if not self.networked:
            self.idle = _explain_no_tests(network, session)
            return
        try:
            only = network.links.names(self.settings.links)
        except ValueError as error:
            self.idle = str(error)
            return
        self.deadline = time.monotonic() + self.settings.time_s
        own = {
            item.nodeid
            for item in session.items
            if "straybit_link" in getattr(item, "fixturenames", ())
        }
        found = {test: took_s for test, took_s in self.networked.items() if test not in own}
        tests = affordable(found, self.settings.time_s)
        runner = TestRunner(session, tests, self.deadline)
        seed, control = self.settings.seed, self.settings.control
        check = CheckSession(
            network.links, runner, inside=runner, seed=seed, only=only, control=control
        )
        try:
            why = "flips bits itself, with straybit_link"
            check.skipped.extend(Skipped(test, why) for test in self.networked if test in own)
            self._announce_tests(len(tests))
            tried: list[str] = []
            check.record(self._in_time(runner, tests, tried))
            if (
                self.settings.repeat is None
            ):  # otherwise the flip is given, and a single test would have none
                check.driver.recordings = without_logins(check.recordings, self.answers)
            if len(tried) < len(found):
                why = f"there was no time to repeat them; {MORE_TIME}"
                check.skipped.append(Skipped(f"{len(found) - len(tried)} slow tests", why))
            network.seal()
            self.idle = (
                _explain_only_logins(check) if check.recordings else _explain_forbidden(network)
            )
            self._announce_targets(check)
            self._flip(check)
        except OutOfTimeError:
            if not check.repetitions:
                self.trouble = NO_TIME
        except (ProxyError, StateError) as error:
            self.trouble = str(error)
        finally:
            self.results.append(check.result())
            runner.close()

    def _in_time(self, runner: TestRunner, tests: Sequence[str], tried: list[str]) -> Iterator[str]:
        """Yield tests to record, and add them to `tried`, until only the time for flips is left.

        Limit the time for each test, in case it hangs.
        The first one is exempt, because it may start servers.
        """
        until = self.deadline - FLIPPING * self.settings.time_s
        with self._progress("recording tests", len(tests)) as advance:
            for test in tests:
                began = time.monotonic()
                if tried:
                    if began > until:
                        break
                    runner.deadline = min(
                        until,
                        began + WAITING * self.settings.time_s + HANG_FACTOR * self.networked[test],
                    )
                tried.append(test)
                yield test
                advance()
        runner.deadline = self.deadline
        if time.monotonic() > self.deadline:
            raise OutOfTimeError

    def _flip(self, check: CheckSession) -> None:
        if self.settings.repeat is not None:
            check.repetitions += [
                check.repeat(shot) for shot in shots_of(self.settings.repeat, check.targets())
            ]
            if not check.repetitions:
                self.idle = "no test sends the message that --straybit-repeat names"
            return
        began = time.monotonic()
        with self._progress("flipping bits", self.settings.flips) as advance:
            check.on_repetition = lambda _: advance()
            if self.settings.baseline is not None:
                flip_baseline(check, self.settings.baseline, self._left_s())
            check.run(self.settings.flips, self._left_s())
            took_s = time.monotonic() - began
            confirm(check)
        self._say(f"{len(check.repetitions)} flips in {took_s:.1f} s")

    def _left_s(self) -> float:
        """Return the time for flips. Some more is needed at the end, to repeat findings."""
        return max(0.0, self.deadline - time.monotonic() - LAST * self.settings.time_s)

    # -- what people see ---------------------------------------------------------------------------

    @property
    def terminal(self) -> Any:  # noqa: ANN401 - pytest.TerminalReporter, None in workers
        """The reporter that prints while tests run."""
        return self.config.pluginmanager.getplugin("terminalreporter")

    def _say(self, text: str) -> None:
        if self.terminal is not None:
            self.terminal.write_line(f"straybit: {text}")

    def _announce_tests(self, tests: int) -> None:
        """Before the first repetition, say what takes so long."""
        if self.terminal is not None:
            self.terminal.ensure_newline()
            if self.config.get_terminal_writer().width_of_current_line:  # the dots of pytest -q
                self.terminal.write_line("")
        count = "1 test that uses" if tests == 1 else f"{tests} tests that use"
        self._say(
            f"repeating {count} the network, {self.settings.time_s:g} s at most (--straybit-time)"
        )

    def _announce_targets(self, check: CheckSession) -> None:
        """Before the first flip, print what was found and what may be damaged."""
        targets = check.targets()
        if not targets:
            return
        links = sorted({(target.sent.link, target.sent.wire) for target in targets})
        servers = ", ".join(f"{display_name(link)} ({wire})" for link, wire in links)
        tests = len({target.test for target in targets})
        senders = "1 test sends" if tests == 1 else f"{tests} tests send"
        self._say(f"{senders} {len(targets)} messages over {servers}")
        self._say("flipped bits can damage any data on these servers")

    @contextmanager
    def _progress(self, what: str, total: int) -> Iterator[Callable[[], None]]:
        """Show a counter on a terminal; print nothing elsewhere."""
        done = -1
        terminal = self.terminal if self.terminal is not None and self.terminal.isatty else None

        def advance() -> None:
            nonlocal done
            done += 1
            if terminal is not None:
                terminal.rewrite(f"straybit: {what}, {done} of {total}", erase=True)

        advance()
        yield advance
        if terminal is not None:
            terminal.rewrite("", erase=True)

    def pytest_keyboard_interrupt(self) -> None:
        """Record that the check is not complete."""
        self.is_interrupted = True

    # -- the end -----------------------------------------------------------------------------------

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:  # noqa: ANN401 - xdist ships no type for it
        """Add the result of an xdist worker."""
        output = getattr(node, "workeroutput", {}).get(OUTPUT)
        if output is not None:
            result, trouble, idle = output
            self.results += [_RESULT.decode(result)] if result else []
            self.trouble = self.trouble or trouble
            self.idle = (
                (idle or self.idle) if result else (self.idle or idle)
            )  # a worker that had tests knows more

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Check the gates, write the files, and set the exit code."""
        result = merge(self.results) if self.results else None
        if hasattr(self.config, "workerinput"):
            data = b"" if result is None else msgspec.msgpack.encode(result)
            self.config.workeroutput[OUTPUT] = (data, self.trouble, self.idle)  # type: ignore[attr-defined]
            return
        if result is None or not coverage_of(result.repetitions).total.flips:
            self.trouble = self.trouble or self.idle or _explain_no_flips(result)
            session.exitstatus = NO_VERDICT
            return
        options = without_passwords(on_command_line(self.config, *NEEDED))
        result = self.reported = msgspec.structs.replace(result, options=options)
        if self.settings.repeat is None:  # one flip says nothing about a limit
            self._judge(result)
        if self.trouble:
            session.exitstatus = NO_VERDICT
        elif not all(gate.met for gate in self.gates) and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        command = shlex.join(
            without_passwords(["pytest", *map(str, self.config.invocation_params.args)])
        )
        head = describe_run(
            "check", command=command, id="", backend="", seed=self.settings.seed, target="pytest"
        )
        write_files(result, self.settings.folder, head, self.gates, self.trouble)

    def _judge(self, result: Result) -> None:
        """Compare the result with the limit,
        and create a baseline if there is none and the check is complete.
        """
        baseline = self.settings.baseline
        new = (
            self.settings.baseline_file
            if baseline is None and not (self.is_interrupted or self.trouble)
            else None
        )
        found = judge_gates(
            result, fail_under=self.settings.fail_under, baseline=baseline, new_baseline=new
        )
        self.gates = found.expectations
        self.trouble = self.trouble or found.trouble

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the table, the worst findings and the gates, or why there are none."""
        terminalreporter.section("straybit: would anyone notice a flipped bit?")
        if self.trouble:
            terminalreporter.write_line(f"straybit: no verdict: {self.trouble}")
        if self.reported is None:
            return
        for line in result_lines(self.reported):
            terminalreporter.write_line(line)
        for gate in self.gates:
            detail = f": {gate.detail}" if gate.detail else ""
            terminalreporter.write_line(f"{'ok' if gate.met else 'FAILED'}: {gate.text}{detail}")
        terminalreporter.write_line(f"Report: {self.settings.folder / 'report.html'}")

    def pytest_unconfigure(self) -> None:
        """Stop the proxy and the fork server."""
        if self.network is not None:
            self.config.stash[FORK_SERVER].close()
            self.network.close()


def _explain_no_tests(network: RedirectedNetwork, session: pytest.Session) -> str:
    """Return why no test can be checked, and what to do."""
    if not session.testscollected:
        return "there are no tests to run"
    if session.testsfailed == session.testscollected:
        return "all tests fail; only passing tests can be repeated"
    if network.forbidden:
        return _explain_forbidden(network)
    if network.redirect.others:
        return (
            f"tests use {', '.join(sorted(network.redirect.others))}; "
            "only TCP connections can be checked"
        )
    if network.replaced:
        return (
            f"{min(network.replaced)} replaces Python's socket.connect, "
            "so its connections cannot be seen"
        )
    none = (
        "failing tests cannot be repeated, and no other test" if session.testsfailed else "no test"
    )
    return (
        f"{none} made a TCP connection in this process; "
        "for C drivers and other processes, name the variable with the "
        "server's address: --straybit-through=DATABASE_URL; "
        "for other languages, see straybit check --help"
    )


def _explain_forbidden(network: RedirectedNetwork) -> str:
    """Return how to allow the servers on which tests may not be repeated.

    An empty string if there are none.
    """
    if not network.forbidden:
        return ""
    host = next(iter(network.forbidden)).rpartition(":")[0]
    servers = ", ".join(network.forbidden)
    return (
        f"tests use {servers}, whose data a flipped bit can damage; "
        f"allow it with --straybit-may-damage={host}"
    )


def _explain_only_logins(check: CheckSession) -> str:
    """Return why nothing is flipped,
    if the only protocol is unknown and no answer depends on a test.
    """
    sent = [
        message
        for recording in check.recordings.values()
        for message in recording.exchanges[-1].messages
    ]
    if (
        any(target.values for target in check.targets())
        or not sent
        or any(message.wire != UNKNOWN for message in sent)
    ):
        return ""
    return (
        f"the protocol of {display_name(sent[0].link)} is unknown, "
        "so its logins are recognised by answers "
        "that all tests get, and no answer depends on the test; run more tests"
    )


def _explain_no_flips(result: Result | None) -> str:
    if result is None:
        return "pytest stopped before the check began"
    if result.skipped:
        return f"no test could be repeated; {result.skipped[0].subject} {result.skipped[0].why}"
    if not result.targets:
        return "no message could be flipped: tests must send the same messages in each run"
    if next(draw(result.targets, result.seed), None) is None:
        return "no message has a value to flip, such as an argument, a column or a body"
    if not result.repetitions:
        return NO_TIME
    return "no flip reached its receiver"
