"""Log, metrics, dial table and control port: the edges every node has."""

import asyncio
import errno
import os
import subprocess
import sys

import msgspec
import pytest
import urllib3
from idle_loop import run_on_own_clock
from prometheus_client.parser import text_string_to_metric_families

from straybit_nodes.__main__ import main
from straybit_nodes.config import Dial
from straybit_nodes.control import BadCommandError, ControlServer, control_routes
from straybit_nodes.edges import DialTable
from straybit_nodes.gossip.member import member_routes
from straybit_nodes.logs import NodeLog
from straybit_nodes.metrics import Metrics
from straybit_nodes.topology import ServiceKind


def test_a_log_line_is_one_json_object(tmp_path):
    """Lines are appended, begin with time, service and event,
    and accept any value in their fields.
    """
    log = NodeLog("storage-1", str(tmp_path / "log"))
    log.write("refused", target="/ü\n", code=7)
    log.close()
    log.write("late")
    again = NodeLog("storage-1", str(tmp_path / "log"))
    again.write("started", where=object)
    again.close()
    first, second = (
        msgspec.json.decode(line) for line in (tmp_path / "log").read_bytes().splitlines()
    )
    assert list(first) == ["t", "service", "event", "target", "code"]
    assert (first["service"], first["event"], first["target"]) == ("storage-1", "refused", "/ü\n")
    assert first["t"] <= second["t"]


@pytest.mark.linux("/dev/full")
def test_a_log_that_cannot_be_written_costs_the_line_only(tmp_path):
    """A full disk does not stop a node."""
    log = NodeLog("storage-1", "/dev/full")
    log.write("started")
    log.close()
    assert log.lost == 1


def test_a_line_that_was_cut_short_is_completed(tmp_path, monkeypatch):
    """If the disk fills up in the middle of a line,
    the line counts as lost until there is room to finish it.
    """
    log = NodeLog("storage-1", str(tmp_path / "log"))
    write, room = os.write, [20]

    def fill(file, data):
        if not room:
            raise OSError(errno.ENOSPC, "No space left on device")
        return write(file, data[: room.pop()])

    with monkeypatch.context() as full:
        full.setattr(os, "write", fill)
        log.write("refused")
    assert log.lost == 1
    log.write("started")
    log.close()
    lines = [
        msgspec.json.decode(line)["event"] for line in (tmp_path / "log").read_bytes().splitlines()
    ]
    assert (lines, log.lost) == (["refused", "started"], 0)


def test_a_standard_output_that_nobody_reads_does_not_stop_a_node():
    """Lines wait for the reader of a full pipe, up to a limit;
    lines dropped beyond it are counted.
    """
    code = (
        "from straybit_nodes.logs import NodeLog; import sys; log = NodeLog('storage-1')\n"
        "for number in range(2000): log.write('refused', number=number, why='x' * 100)\n"
        "sys.stderr.write(f'{log.lost}\\n'); sys.stderr.flush(); input(); log.write('read'); "
        "log.close()"
    )
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", code], **pipes) as process:
        lost = int(process.stderr.readline())
        out, _ = process.communicate(b"\n", timeout=10)
    lines = [msgspec.json.decode(line) for line in out.splitlines()]
    assert 0 < lost < 2000
    assert [line["number"] for line in lines[:100]] == list(range(100))


def test_metrics_of_two_nodes_are_apart():
    """Each node has its own counters, with Prometheus names."""
    one, other = Metrics(), Metrics()
    for _ in range(3):
        one.count("detections", "gossip-crc")
    one.count("frames", "in", "state")

    def samples(metrics):
        families = text_string_to_metric_families(metrics.text().decode())
        return {
            (s.name, *s.labels.values()): s.value for family in families for s in family.samples
        }

    assert samples(one)["straybit_detections_total", "gossip-crc"] == 3
    assert samples(one)["straybit_frames_total", "in", "state"] == 1
    assert ("straybit_detections_total", "gossip-crc") not in samples(other)


def dial(*rows, slow=True, timeout_s=0.05):
    async def listen_and_dial():
        server = await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0)
        port = server.sockets[0].getsockname()[1]
        table = DialTable(
            [Dial(address, ServiceKind.STORAGE, "127.0.0.1", port) for address in rows],
            connect_timeout_s=timeout_s,
            slow_failure=slow,
        )
        began = asyncio.get_running_loop().time()
        try:
            _, writer = await table.connect(7, ServiceKind.STORAGE)
            writer.close()
            return "connected"
        except OSError as error:
            return type(error), asyncio.get_running_loop().time() - began
        finally:
            server.close()

    return run_on_own_clock(listen_and_dial())


def test_an_address_in_the_table_is_dialled():
    """Dialling a known address connects to its listener."""
    assert dial(7) == "connected"


def test_an_address_outside_the_table_is_a_black_hole():
    """An unknown address is not dialled and fails after the whole timeout,
    or at once without `slow_failure`.
    """
    error, seconds = dial(8)
    assert error is TimeoutError
    assert seconds == pytest.approx(0.05)
    error, seconds = dial(8, slow=False)
    assert error is ConnectionRefusedError
    assert seconds == 0


class Recorder:
    """A member that records the calls it receives."""

    state = "running"

    def __init__(self):
        self.told = []

    def view(self):
        return {"name": "gossip-1", "entries": {}}

    @property
    def frames(self):
        return self

    def since(self, since):
        return {"next": since, "frames": []}

    async def exchange(self, peer):
        self.told.append(("exchange", peer))
        return "no answer" if peer == "gossip-9" else None

    async def clear(self):
        raise BadCommandError(409, "stop it first")

    def __getattr__(self, name):
        async def told(*arguments):
            self.told.append((name, *arguments))

        return told


def ask(*requests):
    """Return the answers of a control port to (method, path, body, token)."""

    async def serve():
        member = Recorder()
        server = ControlServer(
            "s3cret", Metrics(), {**control_routes("gossip-1", member), **member_routes(member)}
        )
        await server.listener.open("127.0.0.1", 0)
        base = f"http://127.0.0.1:{server.listener.port}"

        def send(method, path, body=None, token="s3cret"):
            with urllib3.PoolManager(retries=False) as pool:
                headers = {"Authorization": f"Bearer {token}"} if token is not None else {}
                return pool.request(method, base + path, body=body, headers=headers)

        answers = [await asyncio.to_thread(send, *request) for request in requests]
        await server.listener.close()
        return answers, member.told

    return asyncio.run(serve())


@pytest.mark.parametrize("token", [None, "", "guess", "s3cret2", "\u00fc"])
@pytest.mark.parametrize("path", ["/healthz", "/metrics", "/nowhere"])
def test_every_path_wants_the_token(path, token):
    """Without the run's token nothing is revealed, not even which paths exist."""
    ((answer,), _) = ask(("GET", path, None, token))
    assert answer.status == 401


def test_commands_reach_the_member():
    """Each path calls one method, with arguments from the body."""
    answers, told = ask(
        ("GET", "/healthz"),
        ("GET", "/view"),
        ("GET", "/frames?since=7"),
        ("POST", "/exchange", b'{"peer": "gossip-2"}'),
        ("POST", "/exchange", b'{"peer": "gossip-9"}'),
        ("POST", "/exchange"),
        ("POST", "/heartbeat"),
        ("POST", "/ticks", b'{"on": false}'),
        ("POST", "/stop"),
        ("POST", "/resume", b'{"contacts": ["gossip-3"]}'),
        ("POST", "/resume"),
        ("POST", "/originate", b'{"status": 3}'),
    )
    assert {answer.status for answer in answers} == {200}
    assert [answer.json() for answer in answers[:5]] == [
        {"name": "gossip-1", "state": "running"},
        {"name": "gossip-1", "entries": {}},
        {"next": 7, "frames": []},
        {"ok": True, "error": None},
        {"ok": False, "error": "no answer"},
    ]
    assert told == [
        ("exchange", "gossip-2"),
        ("exchange", "gossip-9"),
        ("exchange", None),
        ("heartbeat",),
        ("ticks", False),
        ("stop",),
        ("resume", ("gossip-3",)),
        ("resume", None),
        ("originate", 3),
    ]


@pytest.mark.parametrize(
    ("method", "path", "body", "status"),
    [
        ("GET", "/nowhere", None, 404),
        ("GET", "/stop", None, 404),
        ("POST", "/clear", None, 409),
        ("POST", "/exchange", b'{"peer": 3}', 400),
        ("POST", "/ticks", b'{"on": 1}', 400),
        ("POST", "/originate", b'{"status": "up"}', 400),
        ("POST", "/resume", b'{"contacts": "gossip-3"}', 400),
        ("POST", "/resume", b"[]", 400),
        ("POST", "/resume", b"{", 400),
        ("POST", "/resume", b" " * 70_000, 413),
        ("GET", "/frames?since=x", None, 400),
    ],
)
def test_what_cannot_be_obeyed_is_answered_in_one_line(method, path, body, status):
    """A bad command gets a 4xx with the reason, and does not reach the member."""
    ((answer,), told) = ask((method, path, body))
    assert answer.status == status
    assert "\n" not in answer.json()["error"]
    assert not told


@pytest.mark.parametrize("content", [None, b"{", b"{}"])
def test_a_node_without_a_sound_configuration_says_so(tmp_path, capsys, content):
    """A missing or invalid file results in one line of output and exit code 2."""
    path = tmp_path / "node.json"
    if content is not None:
        path.write_bytes(content)
    assert main([str(path)]) == 2
    error = capsys.readouterr().err
    assert error.count("\n") == 1
    assert str(path) in error
    assert main([]) == 2
