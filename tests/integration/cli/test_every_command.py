"""What all commands that flip bits have in common: their options, their files, and `replay`."""

import json
import re
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import click
import pytest

from straybit.cli import COMMANDS, cli
from straybit.cli._pytest import run_pytest

FLIP_NO_BITS = {
    *("init", "list", "links", "diff", "compose", "image", "doctor", "sweep", "report"),
    *("snapshot", "record", "prove"),
    "test",  # it has the options of the plugin
    *("cluster", "restore", "proxy"),  # these leave it to the user to add flips
}
FLIP_BITS = sorted(COMMANDS.keys() - FLIP_NO_BITS)
"""A new command is taken to flip bits until it is listed above."""
REPORTS = ("result.json", "summary.md", "junit.xml", "report.html")


def replay_options(name):
    """Return a command's options by their long names."""
    command = cli.get_command(click.Context(cli), name)
    return {flag: option for option in command.params for flag in option.opts}


@pytest.mark.parametrize("name", FLIP_BITS)
def test_a_command_that_flips_bits_has_the_common_options(name):
    """They are `--seed`, `--time`, `--json` and `--out`."""
    assert {"--seed", "--time", "--json", "--out"} <= replay_options(name).keys()


@pytest.mark.parametrize("name", FLIP_BITS)
@pytest.mark.parametrize(("text", "seconds"), [("500ms", 0.5), ("30s", 30), ("5m", 300), ("9", 9)])
def test_time_takes_the_same_durations_everywhere(name, text, seconds):
    """A bare number is in seconds."""
    option = replay_options(name)["--time"]
    assert option.type.convert(text, option, None) == seconds


CLIENT = r"""
import json, os, socket

def call(request, body=b""):
    host, port = os.environ["SHOP_URL"].removeprefix("http://").split(":")
    head = f"{request} HTTP/1.1\r\nHost: shop\r\nContent-Length: {len(body)}\r\n\r\n"
    with socket.create_connection((host, port), 5) as server:
        server.sendall(head.encode() + body)
        reply = server.makefile("rb").read()
    return json.loads(reply.partition(b"\r\n\r\n")[2])

def test_order():
    price = call("GET /apples")["price"]
    call("POST /orders", json.dumps({"price": price}).encode())
    print(price)

if __name__ == "__main__":
    test_order()
"""


class Shop(BaseHTTPRequestHandler):
    """Answers every request with one price."""

    def do_GET(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        body = b'{"price": "19.99"}'
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET  # noqa: N815 - the name that http.server calls

    def log_message(self, *_):
        pass


@pytest.fixture
def shop(straybit, monkeypatch):
    """A server at SHOP_URL, and its client in `test_shop.py`."""
    Path("test_shop.py").write_text(CLIENT)
    with ThreadingHTTPServer(("127.0.0.1", 0), Shop) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        monkeypatch.setenv("SHOP_URL", f"http://127.0.0.1:{server.server_port}")
        yield
        server.shutdown()
        thread.join()


def run_in(straybit, kind):
    """Perform a small run of this kind, and return its folder."""
    folder = Path("straybit-out", kind)
    client = ("--through", "SHOP_URL", "--out", str(folder), "--", sys.executable, "-SI")
    if kind == "check":
        straybit("check", "--flips", "4", *client, "test_shop.py")
    elif kind == "follow":
        straybit("follow", *client, "test_shop.py")
    elif kind == "campaign":
        message = "gossip-1:gossip-2/state"
        straybit("campaign", "--census", message, "--field", "status", "--out", str(folder))
    else:
        options = ("--straybit-check", "--straybit-flips=4", f"--straybit-report={folder}")
        run_pytest(["test_shop.py", *options], to_stderr=False)
    return folder


@pytest.mark.slow
@pytest.mark.usefixtures("shop")
@pytest.mark.parametrize("kind", ["check", "pytest", "follow", "campaign"])
def test_any_run_is_reported_again_and_its_findings_are_replayed(straybit, kind):
    """`report` writes the same files, and `replay` gets the same outcome for a finding."""
    folder = run_in(straybit, kind)
    reports = {name: (folder / name).read_bytes() for name in REPORTS}
    for name in REPORTS:
        (folder / name).unlink()
    done = straybit("report", str(folder))
    assert done.returncode in (0, 1), done.stdout + done.stderr
    assert {name: (folder / name).read_bytes() for name in REPORTS} == reports

    trials = json.loads(reports["result.json"])["trials"]
    trial = next(trial for trial in trials if trial["outcome"] != "INVALID")
    # A campaign's flip id alone names a new trial on the reference cluster.
    name = trial["id"] if kind in ("campaign", "pytest") else trial["flips"][0]
    done = straybit("replay", name)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search('the same: "([a-z ]+)" then, "\\1" now', done.stdout)
