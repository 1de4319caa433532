"""The live test of a store: one `init`, a few drafted tests, and a witness for each verdict."""

import json
import os
import re
import shlex
import socketserver
import threading
from contextlib import contextmanager
from dataclasses import dataclass

import pytest
from drafting import ROOT, run_suite
from ruamel.yaml import YAML

from ..recordings import PYTEST, STORES, record
from .comparison import Claim, find_disagreements
from .containers import recording_exits

LIVE = [pytest.mark.docker, pytest.mark.timeout(1200)]
"""The markers of a live test."""
RECORD = "STRAYBIT_RECORD"
"""Set by `make record-stores`: a test that passes replaces its recorded histories."""
REPORTS = ROOT / "straybit-out" / "live"
RATE = 100
"""Requests per second. At the default rate, a recording would be ten times as large."""


@dataclass(frozen=True)
class Expected:
    """The one status that a drafted test must have, and a pattern for its outcome and reason."""

    status: str
    reason: str


PASSES = Expected("passed", "")
LOSES_WRITES = Expected("failed", r".* acknowledged (writes?|messages?) (is|are) missing")
STORES_WRONG_DATA = Expected("failed", r".* acknowledged writes? (is|are) changed on")
AS_WITNESSED = None
"""For a fault that harms a store in some runs only. Each test must agree with the witness."""


def slow_down(project):
    """Give each store of the drafted description the `RATE`, unless it has a rate."""
    yaml = YAML()
    yaml.preserve_quotes = True
    description = yaml.load(project.description)
    for store in description["x-straybit"]["stores"].values():
        store.setdefault("rate", RATE)
    yaml.dump(description, project.description)


def run_live(project, folder, witness, expected):
    """Run these tests of the project's suite in their order, and return the output.

    `folder` is where their recordings belong, below tests/stores.
    """
    report = REPORTS / folder
    output, verdicts, observations = _run_with_witness(project, report, witness, expected)
    assert (report / "histories.ndjson").exists(), output

    problems = []
    for test in json.loads((report / "result.json").read_text())["tests"]:
        name = test["id"].partition("::")[2]
        found = list(_check_expectation(expected[name], verdicts[name]))
        if history := _last_history(report, test["id"]):
            claim = Claim.read(test, history)
            found += find_disagreements(claim, witness.owed(history), *observations[name])
        else:
            found.append("it has no trial")
        problems += [f"{name}: {line}" for line in found]
    assert verdicts.keys() == expected.keys(), output
    assert not problems, "\n".join([*problems, output])

    keep_recordings(report, folder)
    return output


def keep_recordings(report, folder):
    """Check that a run can be recorded. With `RECORD`, replace the recordings in that folder."""
    store, _, cluster = folder.partition("/")
    kept = STORES / store / "histories" / cluster
    record(report, kept if os.environ.get(RECORD) else report / "recordings")


def _check_expectation(expected, verdict):
    if expected is AS_WITNESSED:
        return
    if not re.match(f"{expected.status} (?:{expected.reason})", verdict):
        yield f"expected {expected}, got: {verdict}"


def _last_history(report, test_id):
    with (report / "histories.ndjson").open() as file:
        own = [history for history in map(json.loads, file) if history["title"] == test_id]
    return own[-1] if own else None


def _run_with_witness(project, report, witness, names):
    """Also return the testimony at the end of each test, with the exits during it."""
    calls = []

    def testify(call):
        variables = call["variables"]
        copy = variables["COMPOSE_PROJECT_NAME"]
        assert copy != project.name
        calls.append((call, witness.testify(copy, variables)))

    tests = [f"{project.tests.relative_to(project.folder)}::{name}" for name in names]
    with _listening(testify) as port, recording_exits() as exits:
        plugin = ["-p", "tests.stores._live.call_the_witness", f"--witness-port={port}"]
        command = f"{PYTEST} {shlex.join([*plugin, *tests])}"
        output, verdicts = run_suite(project, report, command=command, has_data=not witness.state)

    observations = {}
    for call, testimony in calls:
        of_copy = (one for one in exits if one.project == call["variables"]["COMPOSE_PROJECT_NAME"])
        own_exits = [one for one in of_copy if call["began"] <= one.at <= call["ended"]]
        observations[call["test"]] = testimony, own_exits
    return output, verdicts, observations


@contextmanager
def _listening(on_call):
    """Yield a port, and pass each line that arrives there to a function. Raises its errors."""
    errors = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            try:
                on_call(json.loads(self.rfile.readline()))
            except Exception as error:
                errors.append(error)

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
            thread.join()
    if errors:
        raise errors[0]
