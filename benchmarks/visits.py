"""Measure the writes and reads a second through an application: a visit beside `curl`."""

import argparse
import json
import secrets
import statistics
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from straybit import Compose
from straybit.backends.clock import LIVE
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.hurry import WRITERS
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.targets.compose.target import start_compose

SERVER = """
import http.server
notes = set()
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    log_message = lambda *_: None
    def do_POST(self):
        notes.add(self.rfile.read(int(self.headers["Content-Length"])))
        self.do_GET()
    def do_GET(self):
        id = self.path[1:].encode()
        body = id if id in notes else b""
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
VISIT = """
format: 1
address: http://localhost:8000
write: [{send: POST /, body: "{{ID}}"}]
read: [{send: "GET /{{ID}}"}]
"""
WEB = {
    "image": "python:3.12-slim",
    "command": ["python", "-c", SERVER],
    "init": True,
    "ports": ["127.0.0.1::8000"],
}
DESCRIPTION = {
    "visits": ["visit.yaml"],
    "write": {"visitor/curl": "curl -d $$ID localhost:8000"},
    "read": {"visitor/curl": "curl localhost:8000/$$ID"},
}


def main() -> None:
    """Print the median and the range of each rate."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=2.0)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()

    name = f"straybit-bench-{secrets.token_hex(4)}"
    with TemporaryDirectory() as folder:
        file = Path(folder, "compose.yaml")
        model = {"name": name, "services": {"web": WEB}, "x-straybit": DESCRIPTION}
        file.write_text(json.dumps(model))
        file.with_name("visit.yaml").write_text(VISIT)
        with start_compose(Compose(file), 0) as system:
            stores = system.data.stores
            rounds = [
                [measure(store, options.seconds) for store in stores] for _ in range(options.rounds)
            ]
    for number, store in enumerate(stores):
        client = "curl" if "curl" in store.name else "visit"
        for what in rounds[0][number]:
            rates = [one[number][what] for one in rounds]
            spread = f"{min(rates):.0f} to {max(rates):.0f}"
            print(f"{client}, {what}: {statistics.median(rates):.0f} a second ({spread})")


def measure(store: Store, seconds: float) -> dict[str, float]:
    """Return the rates of the workload's writes, and of reading them all back."""
    keys = UniqueKeys(store, store.path, LIVE)
    (node,) = store.nodes
    rates = {}
    for threads in (1, WRITERS):
        before, began = len(keys.acknowledged), time.monotonic()
        LIVE.together([partial(repeat, partial(keys.write, node), seconds)] * threads)
        count = len(keys.acknowledged) - before
        rates[f"writes, {threads} at once"] = count / (time.monotonic() - began)
    keys.read(node, TrialStage.BASELINE, keys.acknowledged[:1])
    began = time.monotonic()
    if not keys.read_everywhere(TrialStage.RECOVERY)[node].is_complete:
        raise SystemExit(f"{store.name} does not show all writes")
    rates["reads"] = len(keys.acknowledged) / (time.monotonic() - began)
    return rates


def repeat(call: Callable[[], object], seconds: float) -> None:
    """Call a function again and again."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        call()


if __name__ == "__main__":
    main()
