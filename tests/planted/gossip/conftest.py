"""Plant the defects that cases.json lists for each test, and write results.json."""

import json
import os
from collections import defaultdict
from contextlib import closing, suppress
from pathlib import Path

import pytest

from straybit import TrialFailed
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import Containers
from straybit.backends.containers.engine import EngineError, find_engine

HERE = Path(__file__).parent
NODE_TIMEOUT_S = 30

_results = defaultdict(dict)


def pytest_generate_tests(metafunc):
    cases = json.loads((HERE / "cases.json").read_text())
    planted = [defects for test, defects in cases if test == metafunc.function.__name__]
    metafunc.parametrize("defects", planted, indirect=True)


@pytest.fixture(scope="session")
def nodes():
    label = f"com.docker.compose.project={os.environ['COMPOSE_PROJECT_NAME']}"
    with closing(find_engine()) as engine:
        containers = Containers(engine, label)
        containers.find()
        yield containers


def run_in_each(nodes, script):
    """Repeat a script in each node until it succeeds, and return the words of the output."""
    outputs = {}

    def have_all_succeeded():
        for name in set(nodes) - outputs.keys():
            with suppress(EngineError):
                outputs[name] = nodes.execute(name, ["bash", "-c", script])
        return outputs.keys() == set(nodes)

    assert LIVE.wait_until(have_all_succeeded, NODE_TIMEOUT_S), f"{script!r} keeps failing"
    return " ".join(outputs.values()).split()


@pytest.fixture(autouse=True)
def defects(request, nodes):
    """Gives the nodes new data and their defects, before the fixture `cluster` sees them.

    The containers stay, because starting and attaching takes longer than a test.
    """
    words = request.param.replace("+", " ")
    run_in_each(nodes, f"echo {words} >/tmp/defects && grep -x ok </dev/tcp/127.0.0.1/7004")
    run_in_each(nodes, "timeout 5 grep -x ok </dev/tcp/127.0.0.1/7001")
    yield
    _results[request.node.name]["witness"] = run_in_each(nodes, "sort -u /tmp/witness")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item, call):
    """Record the last attempt. Only TrialFailed in the test itself counts as a failure."""
    result = _results[item.name]
    if call.when == "setup":
        result.update(verdict="no verdict", message="", witness=[])
    if call.excinfo is not None:
        has_failed = call.when == "call" and call.excinfo.errisinstance(TrialFailed)
        result["verdict"] = "failed" if has_failed else "no verdict"
        result["message"] += f"{call.excinfo.typename}: {call.excinfo.value}\n"
    elif call.when == "call":
        result["verdict"] = "passed"


def pytest_sessionfinish():
    (HERE / "results.json").write_text(json.dumps(_results))
