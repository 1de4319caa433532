"""Decoders that threads share:
msgspec analyses a type on first use, and another thread may see it half done.

That thread then follows a null pointer,
and the run ends with SIGSEGV in the middle of a trial, without a message.
So all shared decoders are created while modules are imported, which ruff enforces.
"""

import json
import subprocess
import sys

import pytest

CONTROL = """
from straybit.targets.reference.control import Control

ENTRY = '{"address": 1, "status": 1, "load": 1, "generation": 1, "version": 1}'
VIEW = f'{{"name": "a", "now": 1, "state": "running", "entries": {{"a": {ENTRY}}}}}'
Control._send = lambda *_, **__: VIEW.encode()
read = Control("a", ("127.0.0.1", 1), "token").view
"""
PROXY = """
from types import SimpleNamespace
from straybit_faults.client import ProxyServer

TOXIC = '{"name": "t", "type": "bitflip", "stream": "upstream", "toxicity": 1, "attributes": {}}'
PROXIES = f'{{"a": {{"name": "a", "listen": "h:1", "upstream": "h:2", "enabled": true, "toxics": [{TOXIC}]}}}}'
server = ProxyServer()
server._http.request = lambda *_, **__: SimpleNamespace(status=200, data=PROXIES.encode())
read = server.proxies
"""
JOURNAL = """
from straybit.journal.file import _encode
from straybit.journal.records import Trial

read = lambda: _encode(Trial(id="t1", outcome="MASKED"))  # what is written is read back, before the lock is taken
"""
LEARNS = """
import msgspec

class Inner(msgspec.Struct):
    number: int

class Outer(msgspec.Struct):
    inner: Inner

read = lambda: msgspec.json.decode(b'{"inner": {"number": 1}}', type=Outer)
"""
AT_EACH_MOMENT = """
import json, os, sys, threading

def first_read(moment):
    # At the call with that number inside the first read, another thread does a complete read.
    left = iter(range(moment, -1, -1))

    def at_a_call(*_):
        if next(left, None) == 0:
            other = threading.Thread(target=read)
            other.start()
            other.join(5)

    sys.setprofile(at_a_call)
    read()
    sys.setprofile(None)
    os._exit(next(left, None) is not None)

def end_of(moment):
    pid = os.fork()
    if pid == 0:
        first_read(moment)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

ends = [end_of(0)]
while ends[-1] == 0:  # 1 means that the read was over before that moment
    ends.append(end_of(len(ends)))
print(json.dumps(ends))
"""


@pytest.fixture
def ends(tmp_path):
    """Return how a fresh process exits if another thread reads at each point of its first read,
    until one fails.
    """

    def play(reader):
        program = [sys.executable, "-c", reader + AT_EACH_MOMENT]
        done = subprocess.run(
            program, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
        )
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    return play


@pytest.mark.parametrize("reader", [CONTROL, PROXY, JOURNAL], ids=["control", "proxy", "journal"])
def test_threads_may_read_at_any_moment_of_each_others_first_read(ends, reader):
    """The process survives at every point."""
    *survived, last = ends(reader)
    assert len(survived) > 1
    assert last == 1


def test_a_type_that_is_learned_while_it_is_read_ends_the_process(ends):
    """The planted fault: if the process survived it,
    ruff would no longer need to forbid msgspec.json.decode.
    """
    assert ends(LEARNS)[-1] == -11
