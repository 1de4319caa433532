"""The balancer between a client and scripted storage nodes."""

import asyncio
from contextlib import asynccontextmanager

import msgspec
import pytest
from idle_loop import run_on_own_clock

from straybit_nodes.balancer import relay as relay_module
from straybit_nodes.balancer.server import LIMITS, BalancerNode
from straybit_nodes.config import Dial, NodeConfig
from straybit_nodes.edges import Edges
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.machine import MACHINE, Machine
from straybit_nodes.storage.listener import Limits
from straybit_nodes.storage.placement import holders
from straybit_nodes.storage.record import STAMP_HEADER, make_stamp, seal_stamp, unseal_stamp
from straybit_nodes.topology import ServiceKind, Topology

TOPOLOGY = Topology.sized()
OK = b'HTTP/1.1 200 OK\r\nContent-Length: 2\r\nETag: "x"\r\nX-Odd-Case: 1\r\n\r\nok'


class Member:
    """A gossip member that knows all members and grants every place."""

    state = "held"

    def __init__(self, denied=()):
        self.denied = denied
        self.placed = []

    def entries(self):
        return {m.name: {"address": m.address, "status": 1} for m in TOPOLOGY.members()}

    def marked(self):
        return frozenset()

    def view(self):
        return {"inflight": 0}

    async def open(self):
        return None

    async def close(self):
        return None

    async def resume(self, contacts):
        self.state = "running"

    async def stop(self):
        self.state = "stopped"

    def __getattr__(self, name):
        async def nothing(*_):
            return None

        return nothing

    @asynccontextmanager
    async def place(self, peer):
        self.placed.append(peer)
        if peer in self.denied:
            raise ConnectionError("denied")
        yield TOPOLOGY.service(peer).address


class Backend:
    """Storage nodes on sockets that read each request completely,
    then answer according to `script`.
    """

    def __init__(self, script):
        self.script = list(script)
        self.heard = []

    async def serve(self, reader, writer):
        head = await reader.readuntil(b"\r\n\r\n")
        lower = head.lower()
        body = b""
        if b"content-length: " in lower:
            body = await reader.readexactly(
                int(lower.split(b"content-length: ")[1].split(b"\r\n")[0])
            )
        elif b"transfer-encoding: chunked" in lower:
            body = await reader.readuntil(b"0\r\n\r\n")
        self.heard.append((head, body))
        reply = self.script.pop(0)
        if reply is None:
            await reader.read()
        else:
            writer.write(reply)
        writer.close()


class OnLoopClock(Machine):
    def monotonic(self):
        return asyncio.get_running_loop().time()


def talk(tmp_path, script, *requests, member=None, deadline_s=1.0, limits=LIMITS):
    """Send `requests` over one connection.

    Return the replies, what storage nodes received, log lines and metrics.
    """
    return run_on_own_clock(
        _talk(tmp_path, script, requests, member or Member(), Rules(deadline_s=deadline_s), limits)
    )


async def _talk(tmp_path, script, requests, member, rules, limits):
    MACHINE.set(OnLoopClock())
    backend = Backend(script)
    server = await asyncio.start_server(backend.serve, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    log = tmp_path / "lb.ndjson"
    config = NodeConfig(
        service=TOPOLOGY.service("lb-2"),
        members=TOPOLOGY.members(),
        dials=tuple(
            Dial(m.address, ServiceKind.STORAGE, "127.0.0.1", port) for m in TOPOLOGY.members()
        ),
        listen=("127.0.0.1", 0),
        control=("127.0.0.1", 0),
        gossip_listen=("127.0.0.1", 0),
        token="t",
        data_dir=str(tmp_path),
        held=False,
        rules=rules,
        log=str(log),
    )
    edges = Edges(config)
    node = BalancerNode(config, edges, member, limits)
    await node.open()
    reader, writer = await asyncio.open_connection("127.0.0.1", node.listener.port)
    for request in requests:
        writer.write(request)
    answer = await reader.read()
    writer.close()
    await node.close()
    server.close()
    edges.log.close()
    lines = [msgspec.json.decode(line) for line in log.read_bytes().splitlines()]
    return (
        answer,
        backend.heard,
        [line for line in lines if line["event"] == "request"],
        edges.metrics,
    )


def count(metrics, name):
    return metrics.totals[name][()]


PUT = (
    b"PUT /photos/a%20b/%C3%BC//..%2F?x=%20+y HTTP/1.1\r\nHost: s3.example:80\r\n"
    b"X-Odd-Case: Yes\r\n"
    b"Content-MD5: abc\r\nContent-Length: 4\r\nConnection: close\r\n\r\nbody"
)


def test_the_request_goes_on_byte_for_byte(tmp_path):
    """Target, headers and body reach the coordinator as the client wrote them."""
    answer, heard, (line,), metrics = talk(tmp_path, [OK], PUT)
    ((head, body),) = heard
    assert head.startswith(b"PUT /photos/a%20b/%C3%BC//..%2F?x=%20+y HTTP/1.1\r\n")
    assert b"\r\nHost: s3.example:80\r\nX-Odd-Case: Yes\r\nContent-MD5: abc\r\n" in head
    assert head.count(b"Content-Length: 4") == 1
    assert body == b"body"
    assert answer.startswith(b"HTTP/1.1 200 OK\r\n")
    assert b'ETag: "x"' in answer
    assert answer.endswith(b"\r\n\r\nok")
    assert (line["status"], line["tries"], line["checksum"], line["code"]) == (
        200,
        1,
        "content-md5",
        "",
    )
    assert (count(metrics, "checksum_requests"), count(metrics, "checksum_rejected")) == (1, 0)


def test_a_refused_digest_is_logged_and_counted(tmp_path):
    """The balancer counts what the alarm needs:
    requests with a digest that get a 400 with an integrity code.
    """
    body = b"<Error><Code>BadDigest</Code></Error>"
    reply = b"HTTP/1.1 400 Bad Request\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)
    answer, _, (line,), metrics = talk(tmp_path, [reply], PUT)
    assert answer.startswith(b"HTTP/1.1 400 ")
    assert (line["status"], line["code"], line["tries"]) == (400, "BadDigest", 1)
    assert (count(metrics, "checksum_requests"), count(metrics, "checksum_rejected")) == (1, 1)


def test_refusals_of_one_client_are_counted_apart(tmp_path):
    """The most refusals on one connection are counted.

    The alarm ignores them, since that client may be broken.
    """
    body = b"<Error><Code>BadDigest</Code></Error>"
    reply = b"HTTP/1.1 400 Bad Request\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)
    kept = PUT.replace(b"Connection: close\r\n", b"")
    _, _, lines, metrics = talk(tmp_path, [reply] * 3, kept, kept, PUT)
    assert len(lines) == 3
    assert (
        count(metrics, "checksum_rejected"),
        count(metrics, "checksum_rejected_one_client"),
    ) == (3, 3)


def test_a_request_without_a_digest_is_not_counted(tmp_path):
    """The hash of a GET's empty body does not count as a digest."""
    get = (
        b"GET /photos/k HTTP/1.1\r\nHost: x\r\nx-amz-content-sha256: %b\r\n"
        b"Connection: close\r\n\r\n"
    ) % (b"0" * 64)
    _, _, (line,), metrics = talk(tmp_path, [OK], get)
    assert line["checksum"] == ""
    assert count(metrics, "checksum_requests") == 0


def test_another_coordinator_is_tried_when_no_reply_came(tmp_path):
    """If a connection closes without any reply, the request is sent to the next holder."""
    member = Member()
    answer, heard, (line,), _ = talk(tmp_path, [b"", b"", OK], PUT, member=member)
    assert answer.startswith(b"HTTP/1.1 200 OK")
    assert len(heard) == 3
    assert line["tries"] == 3
    nodes = holders([f"storage-{n}" for n in range(4, 9)], "photos", "a b/ü//../")
    assert member.placed == [name.replace("storage", "gossip") for name in nodes]
    assert line["coordinator"] == nodes[2]


def test_three_tries_are_all(tmp_path):
    """After three coordinators without a reply the client gets 503."""
    answer, heard, (line,), _ = talk(tmp_path, [b""] * 3, PUT)
    assert answer.startswith(b"HTTP/1.1 503 ")
    assert b"<Code>ServiceUnavailable</Code>" in answer
    assert (len(heard), line["tries"], line["code"], line["coordinator"]) == (
        3,
        3,
        "ServiceUnavailable",
        "",
    )


def test_a_denied_place_counts_as_no_reply(tmp_path):
    """A coordinator that gossip cannot reach is skipped without sending a request."""
    nodes = holders([f"storage-{n}" for n in range(4, 9)], "photos", "a b/ü//../")
    member = Member(denied={nodes[0].replace("storage", "gossip")})
    answer, heard, (line,), _ = talk(tmp_path, [OK], PUT, member=member)
    assert answer.startswith(b"HTTP/1.1 200 OK")
    assert (len(heard), line["tries"]) == (1, 2)


@pytest.mark.parametrize(
    "reply",
    [
        b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok",
        b"HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\nok",
        b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nok",
        b"HTTP/1.1 200 OK\r\nno colon\r\n\r\n",
        b"rubbish\r\n\r\n",
        b"HTTP/1.1 200",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    ],
)
def test_a_broken_reply_is_502_and_no_other_try(tmp_path, reply):
    """A reply that has started but cannot be read ends the request,
    since the write may have happened.
    """
    answer, heard, (line,), _ = talk(tmp_path, [reply, OK], PUT)
    assert answer.startswith(b"HTTP/1.1 502 ")
    assert (len(heard), line["code"]) == (1, "BadGateway")


def test_an_error_of_the_coordinator_is_passed_on(tmp_path):
    """A 503 counts as a reply, so no other node is tried."""
    reply = b"HTTP/1.1 503 Slow Down\r\nContent-Length: 0\r\n\r\n"
    answer, heard, _, _ = talk(tmp_path, [reply, OK], PUT)
    assert answer.startswith(b"HTTP/1.1 503 Slow Down")
    assert len(heard) == 1


def test_a_coordinator_that_hangs_leaves_time_for_another(tmp_path):
    """A try is abandoned early enough for a second one within the deadline."""
    answer, heard, (line,), _ = talk(tmp_path, [None, OK], PUT)
    assert answer.startswith(b"HTTP/1.1 200 OK")
    assert (len(heard), line["tries"]) == (2, 2)


def test_without_a_retry_left_one_try_is_all(tmp_path, monkeypatch):
    """If the retry budget is exhausted, an unanswered request fails immediately."""
    monkeypatch.setattr(relay_module.RetryBudget, "take", lambda _: False)
    answer, heard, (line,), _ = talk(tmp_path, [None, OK], PUT)
    assert answer.startswith(b"HTTP/1.1 503 ")
    assert (len(heard), line["tries"]) == (1, 1)


def test_all_tries_together_have_a_deadline(tmp_path):
    """If every coordinator hangs,
    the client still gets an answer within the configured deadline.
    """
    answer, heard, (line,), _ = talk(tmp_path, [None] * 3, PUT, deadline_s=0.2)
    assert answer.startswith(b"HTTP/1.1 503 ")
    assert len(heard) == 2
    assert line["seconds"] == pytest.approx(relay_module.TRIES * 0.2, abs=0.001)


def test_framing_is_kept(tmp_path):
    """A chunked body stays chunked, a PUT without a length gets none,
    and the balancer answers Expect itself.
    """
    chunked = (
        b"PUT /photos/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n"
        b"Connection: close\r\n\r\n"
        b"3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n"
    )
    _, ((head, body),), _, _ = talk(tmp_path, [OK], chunked)
    assert b"Transfer-Encoding: chunked" in head
    assert b"Content-Length" not in head
    assert body == b"5\r\nabcde\r\n0\r\n\r\n"
    _, ((head, body),), _, _ = talk(
        tmp_path, [OK], b"PUT /photos/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    )
    assert b"Content-Length" not in head
    _, ((head, body),), _, _ = talk(
        tmp_path,
        [OK],
        b"PUT /photos/k HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
    )
    assert b"Content-Length: 0" in head
    expecting = PUT.replace(b"Connection: close", b"Expect: 100-continue\r\nConnection: close")
    answer, ((head, _),), _, _ = talk(tmp_path, [OK], expecting)
    assert answer.startswith(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK")
    assert b"Expect" not in head


def test_a_client_keeps_its_connection(tmp_path):
    """Several requests share one client connection,
    but each uses a new connection to a coordinator.
    """
    first = PUT.replace(b"Connection: close\r\n", b"")
    answer, heard, lines, _ = talk(tmp_path, [OK, OK], first, PUT)
    assert answer.count(b"HTTP/1.1 200 OK") == 2
    assert (len(heard), len(lines)) == (2, 2)


def test_a_head_keeps_the_length_of_what_it_has_no_body_of(tmp_path):
    """The reply to HEAD contains the object's length."""
    reply = b"HTTP/1.1 200 OK\r\nContent-Length: 12345\r\n\r\n"
    answer, _, _, _ = talk(
        tmp_path, [reply], b"HEAD /photos/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    )
    assert b"Content-Length: 12345" in answer
    assert answer.endswith(b"\r\n\r\n")


def test_a_body_that_is_too_large_is_refused(tmp_path):
    """A body that would not fit into memory is refused before it is read."""
    huge = PUT.replace(b"Content-Length: 4", b"Content-Length: 999999999").replace(b"body", b"")
    answer, heard, (line,), _ = talk(tmp_path, [], huge, limits=Limits(linger_s=0.02))
    assert b"EntityTooLarge" in answer
    assert (heard, line["code"]) == ([], "EntityTooLarge")


def test_requests_beyond_the_bound_are_told_to_slow_down(tmp_path):
    """A balancer limits the number of concurrent requests and answers SlowDown to further ones."""
    answer, heard, (line,), _ = talk(tmp_path, [], PUT, limits=Limits(inflight=0))
    assert b"<Code>SlowDown</Code>" in answer
    assert (heard, line["tries"], line["code"]) == ([], 0, "SlowDown")


@pytest.mark.parametrize("sizes", [(50_000_000,), (50_000_000, 100)])
def test_a_coordinator_that_says_what_it_reads_is_given_time(tmp_path, monkeypatch, sizes):
    """An interim reply that announces a size extends the deadline of the try,
    whatever follows it.
    """
    waits = "".join(f"HTTP/1.1 100 Continue\r\nx-straybit-size: {size}\r\n\r\n" for size in sizes)
    late = []

    async def serve(self, reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        self.heard.append((b"", b""))
        writer.write(waits.encode())
        await asyncio.sleep(0.3)  # longer than one try and than all of them
        late.append(True)
        writer.write(OK)
        writer.close()

    monkeypatch.setattr(Backend, "serve", serve)
    get = b"GET /photos/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    answer, heard, (line,), _ = talk(tmp_path, [], get, deadline_s=0.2)
    assert answer.startswith(b"HTTP/1.1 200 OK")
    assert (len(heard), line["tries"], late) == (1, 1, [True])


@pytest.mark.parametrize(("interim", "status"), [(13, 200), (64, 200), (65, 502)])
def test_an_upload_of_many_parts_is_answered(tmp_path, interim, status):
    """Completing 64 MiB brings 13 interim replies; a reply that never ends is refused."""
    waits = b"HTTP/1.1 100 Continue\r\nx-straybit-size: 10485760\r\n\r\n"
    answer, heard, _, _ = talk(tmp_path, [waits * interim + OK], PUT)
    assert answer.startswith(f"HTTP/1.1 {status} ".encode())
    assert len(heard) == 1


@pytest.mark.parametrize(
    ("range_", "more_s"), [("bytes=0-2097152", 1), ("bytes=5-", 0), ("bytes=9-1", 0)]
)
def test_a_range_is_given_time_for_its_size(range_, more_s):
    """Requested data extends the deadline just like sent data."""
    request = relay_module.Request("GET", "/photos/k", (("Range", range_),), b"", "none")
    assert relay_module.allowance_s(request) == more_s


def outdated(stamp):
    """Return a coordinator's reply to a write that needs a stamp larger than `stamp`."""
    header = f"{STAMP_HEADER}: {seal_stamp(stamp)}\r\n".encode()
    return b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n" + header + b"\r\n"


def stamps(heard):
    heads = (head.decode().lower().split("\r\n") for head, _ in heard)
    return [
        unseal_stamp(line.partition(": ")[2])
        for head in heads
        for line in head
        if STAMP_HEADER in line
    ]


def test_a_write_keeps_its_stamp_in_every_try(tmp_path):
    """A write has one stamp, however many coordinators receive it.

    A client cannot choose the stamp.
    """
    forged = PUT.replace(
        b"Host:", f"{STAMP_HEADER}: {seal_stamp(make_stamp(1, 'x'))}\r\nHost:".encode()
    )
    _, heard, _, _ = talk(tmp_path, [b"", b"", OK], forged)
    assert len(stamps(heard)) == 3
    assert len(set(stamps(heard))) == 1
    assert stamps(heard)[0] > make_stamp(1, "x")


def test_a_read_is_stamped(tmp_path):
    """The stamp tells a coordinator that it may announce how much it reads."""
    _, heard, _, _ = talk(
        tmp_path, [OK], b"GET /photos/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    )
    assert all(stamps(heard))
    assert len(stamps(heard)) == 1


def test_a_write_that_needs_a_newer_stamp_gets_one(tmp_path):
    """If a clock is behind, the write is repeated with a stamp larger than the newest one."""
    newest = make_stamp(10**19, "x")
    answer, heard, _, _ = talk(tmp_path, [outdated(newest), OK], PUT)
    assert answer.startswith(b"HTTP/1.1 200 OK")
    first, second = stamps(heard)
    assert first < newest < second


def test_a_write_that_may_have_happened_gets_no_newer_stamp(tmp_path):
    """After an unanswered try the write may have been read,
    so the client is told that the outcome is unknown.
    """
    answer, heard, _, _ = talk(tmp_path, [b"", outdated(make_stamp(10**19, "x")), OK], PUT)
    assert answer.startswith(b"HTTP/1.1 503 ")
    assert len(heard) == 2


def test_a_copy_is_sent_once(tmp_path):
    """A second try could copy a newer source, so a copy without an answer fails."""
    copy = PUT.replace(b"Host:", b"x-amz-copy-source: photos/j\r\nHost:")
    answer, heard, _, _ = talk(tmp_path, [b"", OK], copy)
    assert answer.startswith(b"HTTP/1.1 503 ")
    assert len(heard) == 1


def test_a_reply_beyond_the_memory_bound_is_not_read(tmp_path):
    """The total memory of request bodies and of replies that wait for their clients is limited."""
    replies = [
        b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size + bytes(size) for size in (101, 100)
    ]
    get = b"GET /photos/k HTTP/1.1\r\nHost: x\r\n%b\r\n"
    requests = (get % b"", get % b"Connection: close\r\n")
    answer, _, lines, _ = talk(tmp_path, replies, *requests, limits=Limits(memory=100))
    assert b"<Code>SlowDown</Code>" in answer
    assert [line["status"] for line in lines] == [503, 200]
