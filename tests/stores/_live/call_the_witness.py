"""A plugin for the drafted suite: it waits for the witness at the end of each test.

The verdict stands by then, and the fixture has not yet repaired or restored anything.
"""

import json
import os
import re
import socket
import time

import pytest

_LEADING = re.compile(r"COMPOSE_PROJECT_NAME|STRAYBIT_\w+_\d+$")
"""The variables that lead to the copy."""


def pytest_addoption(parser):
    parser.addoption("--witness-port", type=int)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_call(item):
    began = time.time()
    try:
        return (yield)
    finally:
        call = {"test": item.name, "began": began, "ended": time.time()}
        call["variables"] = {name: os.environ[name] for name in os.environ if _LEADING.match(name)}
        address = "127.0.0.1", item.config.getoption("witness_port")
        with socket.create_connection(address) as witness:
            witness.sendall(json.dumps(call).encode() + b"\n")
            witness.recv(1)  # it closes the connection when it has seen everything
