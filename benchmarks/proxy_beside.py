"""The proxy beside an earlier commit, and beside HAProxy inside TLS; about two minutes.

    python benchmarks/proxy_beside.py COMMIT [--rounds N] [--only plain|tls]

Each figure is the median of the ratios within a round, with its quartiles; above 1, ours is better.
Rates need an idle machine. The work per second of processor time depends less on that.
Inside TLS, both proxies decrypt and encrypt again, with the same certificate and default ciphers.
Toxiproxy is included if STRAYBIT_TOXIPROXY names it.
"""

from __future__ import annotations

import argparse
import os
import random
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from proxy import (
    BUSY_S,
    GOALS,
    HERE,
    MIB,
    Bench,
    free_port,
    proxy_command,
    ratio,
    running,
    wait_for,
)

from straybit_faults.client import ProxyServer
from straybit_faults.proxy.tls.certificates import upstream_context

BULK_MIB = 256
TLS_CONNECTIONS = 100
TLS_TURNS = 200
TIMEOUT_S = 60
PLAIN = {
    "bulk up": ("up", "sink", BULK_MIB * MIB, 65536),
    "bulk down": ("down", "source", BULK_MIB * MIB),
    GOALS["connect"][0]: ("connect", "echo", 4, 0.5),
    GOALS["busy"][0]: ("busy", "echo", 1000, BUSY_S),
}
HAPROXY = """\
global
 maxconn 400
defaults
 mode tcp
 timeout connect 5s
 timeout client 60s
 timeout server 60s
listen tls
 bind 127.0.0.1:{port} ssl crt {pem}
 server far 127.0.0.1:{far} ssl verify none
"""

Sample = Callable[[str], tuple[float, float]]
"""Runs a work through the named proxy. Returns the rate, and the amount that was done."""
TlsPair = tuple[ssl.SSLSocket, ssl.SSLSocket]


def processor_ns(pid: int) -> int:
    """Return how long the threads of a process have run."""
    threads = Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads)


def compare(title: str, pids: Mapping[str, int], sample: Sample, rounds: int) -> None:
    """Print a line for our proxy beside each other one."""
    rates: dict[str, list[float]] = {name: [] for name in pids}
    yields: dict[str, list[float]] = {name: [] for name in pids}
    order = random.Random(rounds)
    for _ in range(rounds):
        for name in order.sample([*pids], len(pids)):
            before = processor_ns(pids[name])
            rate, amount = sample(name)
            rates[name].append(rate)
            yields[name].append(amount / (processor_ns(pids[name]) - before))
    for other in sorted(pids.keys() - {"ours"}):
        cells = [
            "{:.2f} ({:.2f}-{:.2f})".format(*ratio(of, "ours", other)) for of in (rates, yields)
        ]
        print(f"{title:42} {other:10} {cells[0]:18} {cells[1]}", flush=True)


def compare_plain(stack: ExitStack, folder: Path, commit: str, rounds: int) -> None:
    """Compare links without TLS."""
    archive = subprocess.check_output(["git", "archive", commit, "faults"], cwd=HERE.parent)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    bench = Bench(stack, folder)
    bench.add_api("ours", proxy_command(None))
    bench.add_api(commit, proxy_command(folder))
    if toxiproxy := os.environ.get("STRAYBIT_TOXIPROXY"):
        bench.add_api("toxiproxy", [toxiproxy, "-host", "127.0.0.1", "-port"])

    def sample(title: str, name: str) -> tuple[float, float]:
        work, service, *arguments = PLAIN[title]
        rate = bench.run(work, bench.targets[name][service], *arguments)[0]
        has_fixed_time = service == "echo"
        return rate, rate if has_fixed_time else 1

    for title in PLAIN:
        compare(
            title, {name: bench.pids[name] for name in bench.apis}, partial(sample, title), rounds
        )


class TlsBench:
    """Both proxies before one TLS listener. This process is the client and the server."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        pem = folder / "server.pem"
        openssl = ["openssl", "req", "-x509", "-nodes", "-subj", "/CN=bench"]
        subprocess.run([*openssl, "-keyout", pem, "-out", pem], check=True, capture_output=True)
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(pem)
        self._thread = stack.enter_context(ThreadPoolExecutor(1))
        self._listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._listener.settimeout(TIMEOUT_S)
        far = self._listener.getsockname()[1]
        self._stack = stack

        self._ports = {"haproxy": free_port()}
        config = folder / "tls.cfg"
        config.write_text(HAPROXY.format(port=self._ports["haproxy"], pem=pem, far=far))
        haproxy = stack.enter_context(running(["haproxy", "-db", "-f", str(config)]))
        wait_for(self._ports["haproxy"])

        ours = stack.enter_context(running([*proxy_command(None), "0", "--end-tls"]))
        assert ours.stdin is not None
        assert ours.stdout is not None
        with ours.stdin:
            ours.stdin.write(f"bench\n{pem.read_text()}")
        api = ProxyServer(port=int(ours.stdout.readline().rpartition(":")[2]), token="bench")
        self._ports["ours"] = api.create("tls", f"127.0.0.1:{far}").address[1]

        self.pids = {"ours": ours.pid, "haproxy": haproxy.pid}
        self._pairs = {
            name: [self._connect(name) for _ in range(TLS_CONNECTIONS)] for name in self.pids
        }
        assert api.tls_statuses()["tls"].ended == TLS_CONNECTIONS

    def _connect(self, name: str) -> TlsPair:
        accepted = self._thread.submit(self._accept)
        plain = socket.create_connection(("127.0.0.1", self._ports[name]), TIMEOUT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client = self._stack.enter_context(upstream_context(()).wrap_socket(plain))
        client.sendall(b"x")
        server = self._stack.enter_context(accepted.result())
        server.recv(1)
        client.settimeout(None)  # a timeout costs a system call in each operation
        return client, server

    def _accept(self) -> ssl.SSLSocket:
        plain, _ = self._listener.accept()
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self._context.wrap_socket(plain, server_side=True)

    def bulk(self, name: str) -> tuple[float, float]:
        """Upload on one connection; see `Sample`."""
        client, server = self._pairs[name][0]
        block, buffer = bytes(MIB), bytearray(MIB)
        began = time.perf_counter()
        for _ in range(BULK_MIB):
            self._thread.submit(client.sendall, block)
        missing = BULK_MIB * MIB
        while missing:
            count = server.recv_into(buffer)
            assert count, f"{name} has closed the connection"
            missing -= count
        return 1 / (time.perf_counter() - began), 1

    def requests(self, name: str) -> tuple[float, float]:
        """Echo 64 bytes on all connections at once; see `Sample`."""
        pairs, request = self._pairs[name], bytes(64)
        began = time.perf_counter()
        for _ in range(TLS_TURNS):
            for client, _server in pairs:
                client.write(request)
            for _client, server in pairs:
                server.write(server.read())
            for client, _server in pairs:
                assert client.read() == request
        return 1 / (time.perf_counter() - began), 1


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--only", choices=("plain", "tls"))
    options = parser.parse_args()
    if options.rounds < 2:
        parser.error("--rounds must be at least 2")
    if options.only != "plain" and not shutil.which("haproxy"):
        parser.error("install haproxy, or use --only plain")

    print(f"{'work':42} {'beside':10} {'rate':18} per processor time")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="straybit-bench-")))
        if options.only != "tls":
            compare_plain(stack, folder, options.commit, options.rounds)
        if options.only != "plain":
            bench = TlsBench(stack, folder)
            title = f"inside TLS: requests/s on {TLS_CONNECTIONS} connections"
            compare(title, bench.pids, bench.requests, options.rounds)
            compare("inside TLS: bulk up", bench.pids, bench.bulk, options.rounds)


if __name__ == "__main__":
    main()
