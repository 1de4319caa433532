"""Messages that explain why `pytest --straybit-check` had nothing to flip, with advice."""

from __future__ import annotations

import pytest

from straybit.apps.scan.planner import draw
from straybit.apps.scan.pytest.network import RedirectedNetwork
from straybit.apps.scan.result import MORE_TIME, CheckResult
from straybit.apps.scan.session import CheckSession
from straybit.engine.capture.link_names import display_name
from straybit.engine.capture.logins import UNKNOWN
from straybit.engine.capture.messages import CapturedMessage

NO_TIME = f"time ran out before the first flip; {MORE_TIME}"


def explain_no_tests(network: RedirectedNetwork, session: pytest.Session) -> str:
    """Return why no test can be checked."""
    if not session.testscollected:
        return "there are no tests to run"
    if session.testsfailed == session.testscollected:
        return "all tests fail; only passing tests can be repeated"
    if network.forbidden:
        return explain_forbidden(network)
    if network.redirect.others:
        others = ", ".join(sorted(network.redirect.others))
        return f"tests use {others}; only TCP connections can be checked"
    if network.replaced:
        test = min(network.replaced)
        return f"{test} replaces Python's socket.connect, so its connections cannot be seen"

    no_test = "no test"
    if session.testsfailed:
        no_test = "failing tests cannot be repeated, and no other test"
    return (
        f"{no_test} made a TCP connection in this process; "
        "for C drivers and other processes, name the variable with the server's address: "
        "--straybit-through=DATABASE_URL; for other languages, see straybit check --help"
    )


def explain_forbidden(network: RedirectedNetwork) -> str:
    """Return advice on allowing the forbidden servers, or an empty string if there are none."""
    servers = list(network.forbidden)
    if not servers:
        return ""
    first_host = servers[0].rpartition(":")[0]
    return (
        f"tests use {', '.join(servers)}, whose data a flipped bit can damage; "
        f"allow it with --straybit-may-damage={first_host}"
    )


def explain_only_logins(check: CheckSession) -> str:
    """Return why nothing is flipped, if every message may be the login of an unknown protocol."""
    if any(target.all_values for target in check.targets()):
        return ""
    messages: list[CapturedMessage] = []
    for recording in check.recordings.values():
        messages += recording.captures[-1].messages
    if {message.wire for message in messages} != {UNKNOWN}:
        return ""
    return (
        f"the protocol of {display_name(messages[0].link)} is unknown, "
        "and all tests get the same answers, so logins cannot be told from data; run more tests"
    )


def explain_no_flips(result: CheckResult | None) -> str:
    """Return why no flip was delivered."""
    if result is None:
        return "pytest stopped before the check began"
    if result.skipped:
        skipped = result.skipped[0]
        return f"no test could be repeated; {skipped.subject} {skipped.why}"
    if not result.targets:
        return "no message could be flipped: tests must send the same messages in each run"
    if next(draw(result.targets, result.seed), None) is None:
        return "no message has a value to flip, such as an argument, a column or a body"
    if not result.repetitions:
        return NO_TIME
    return "no flip reached its receiver"
