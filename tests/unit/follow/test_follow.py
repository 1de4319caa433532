"""`straybit follow` with servers on this machine; tests/docker has compose applications."""

import json
import os
import subprocess
import sys
import threading
import zlib
from contextlib import contextmanager, nullcontext
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import Mock, patch

import pytest
from click.testing import CliRunner

from straybit.capture.allowlist import HostAllowlist
from straybit.cli.follow import command as follow_command
from straybit.follow.hops import Hop, HopVerdict
from straybit.follow.subjects import through_servers
from straybit.follow.tracer import ValueTracer
from straybit.passwords import Secrets
from straybit.targets.compose.traffic import link_ends

from ..faults.conftest import LocalProxy

TEST = r"""
import json, os, socket, sys, zlib

def call(variable, request, body=b""):
    host, port = os.environ[variable].removeprefix("http://").split(":")
    head = f"{request} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {len(body)}\r\nX-Sum: {zlib.crc32(body)}\r\n\r\n"
    with socket.create_connection((host, port), 5) as server:
        server.sendall(head.encode() + body)
        answer = server.makefile("rb").read()
    assert answer.split()[1] == b"200", answer.splitlines()[0]
    return json.loads(answer.partition(b"\r\n\r\n")[2])

price = call("CATALOGUE_URL", "GET /apples")["price"]
call("LEDGER_URL", "POST /orders", json.dumps({"price": price}).encode())
sys.exit(os.environ.get("EXACT") and price != 19.99 and "a wrong price")
"""
"""Reads a price, and orders for it.

It runs once for each flip, and importing urllib would take most of that time.
"""
PYTHON = (sys.executable, "-SIc")


class Shop(BaseHTTPRequestHandler):
    """A catalogue with one price, and a ledger that takes orders.

    `checks` says whether it compares checksums.
    """

    checks = False

    def do_GET(self):
        self.answer(200, b'{"price": 19.99}')

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_wrong = self.checks and str(zlib.crc32(body)) != self.headers["X-Sum"]
        self.answer(422 if is_wrong else 200, b"{}")

    def answer(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextmanager
def served(**settings):
    """The URL of a server."""
    with ThreadingHTTPServer(("127.0.0.1", 0), type("Handler", (Shop,), settings)) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield "http://{}:{}".format(*server.server_address)
        finally:
            server.shutdown()
            thread.join()


def in_a_new_process(arguments, environment):
    """Run the command line."""
    words = [sys.executable, "-c", "from straybit.cli import main; main()", "follow", *arguments]
    env = {**os.environ, **environment}
    return subprocess.run(words, env=env, capture_output=True, text=True, timeout=120, check=False)


def in_this_process(arguments, environment):
    """Run the command and its proxy,
    without watching for messages that the servers here never send on their own.
    """
    with (
        patch("straybit.follow.subjects.Search", partial(ValueTracer, idle_s=0.0)),
        patch("straybit.follow.subjects.ProxyProcess", LocalProxy),
    ):
        done = CliRunner().invoke(
            follow_command, arguments, env=environment, catch_exceptions=False
        )
    return subprocess.CompletedProcess(arguments, done.exit_code, done.stdout, done.stderr)


def refusal(*arguments, **environment):
    """Run the command in this process, and return its error message."""
    done = CliRunner().invoke(follow_command, arguments, env=environment)
    assert (done.exit_code, done.stdout) == (2, "")
    return done.stderr.splitlines()[-1]


@pytest.fixture
def shop(tmp_path):
    """The options and environment that lead the test through its two servers."""

    @contextmanager
    def opened(**settings):
        with served() as catalogue, served(**settings) as ledger:
            options = [
                "--through",
                "CATALOGUE_URL",
                "--through",
                "LEDGER_URL",
                "--out",
                str(tmp_path / "out"),
            ]

            def run(*more, script=TEST, how=in_this_process, **environment):
                urls = {"CATALOGUE_URL": catalogue, "LEDGER_URL": ledger}
                return how([*options, *more, "--", *PYTHON, script], urls | environment)

            yield run

    return opened


def verdicts(done):
    """The hops in the output of `--json`."""
    assert done.returncode == 0, done.stderr
    return [
        (hop["sender"], hop["receiver"], hop["verdict"]) for hop in json.loads(done.stdout)["hops"]
    ]


@pytest.mark.slow
def test_a_value_is_followed_to_where_nobody_notices_a_change(shop):
    """`straybit follow` chooses a value, finds its hops,
    and reports those where a change goes unnoticed.
    """
    with shop() as run:
        done = run(how=in_a_new_process)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("19.99 could change on all 2 hops without anybody noticing.")
    assert "1  catalogue -> test    GET /apples   nobody noticed 99.99" in done.stdout


@pytest.mark.slow
def test_a_server_checksum_protects_a_hop_and_a_test_does_not(shop, tmp_path):
    """A server with a checksum protects a hop; a test that knows the right value does not."""
    with shop(checks=True) as run:
        protected = run("--json", EXACT="yes")
    assert verdicts(protected) == [("catalogue", "test", "test"), ("test", "ledger", "noticed")]
    (tmp_path / "before.json").write_text(protected.stdout)
    with shop() as run:
        done = run("--baseline", str(tmp_path / "before.json"), EXACT="yes")
    assert done.returncode == 1
    assert "FAILED: damage is no longer noticed from test to ledger, in POST /orders" in done.stderr


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--", "no-such-program"], "there is no command 'no-such-program'"),
        (["--", "true"], "the environment variable NOWHERE is not set"),
        (["--reset", "db", "--", "true"], "'db' is not SERVICE=TEXT"),
    ],
)
def test_wrong_arguments_are_reported_in_one_line(tmp_path, arguments, message):
    """Wrong arguments give one error line and exit code 2."""
    assert message in refusal("--through", "NOWHERE", "--out", str(tmp_path), *arguments)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "script", "message"),
    [
        ([], "raise SystemExit('broken')", "the test does not pass without a flip"),
        ([], "", "no message of the test or of a service passed a proxy"),
        (["--follow", "20.01"], TEST, "20.01 was not found in any message"),
    ],
)
def test_what_cannot_be_followed_is_reported_in_one_line(shop, options, script, message):
    """A value that cannot be followed gives one error line and exit code 2."""
    with shop() as run:
        done = run(*options, script=script)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr.splitlines()[-1]


def test_servers_elsewhere_need_a_permission(monkeypatch, tmp_path):
    """A non-loopback address needs permission (0.0.0.0 reaches this test's server),
    and old reports are removed.
    """
    (tmp_path / "report.html").write_text("all is well")
    monkeypatch.setattr("docker.from_env", Mock(side_effect=OSError("no engine")))
    with served() as url:
        message = refusal(
            "--through",
            "URL",
            "--out",
            str(tmp_path),
            "true",
            URL=url.replace("127.0.0.1", "0.0.0.0"),
        )
    assert "allow it with --may-damage 0.0.0.0" in message
    assert not (tmp_path / "report.html").exists()


@pytest.mark.slow
def test_a_check_of_the_range_protects_nothing_and_secrets_stay_out(shop, tmp_path):
    """Small changes pass. The token is in a URL, in the test's failure and in the command."""
    test = TEST.replace("/apples", "/apples?token=opensesame").replace(
        '"a wrong price"', '"Error: opensesame"'
    )

    def post(self):
        price = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["price"]
        self.answer(200 if abs(price - 19.99) < 0.5 else 422, b"{}")

    with shop(do_POST=post) as run:
        done = run("--json", script=test, EXACT="yes", API_TOKEN="opensesame")
    assert verdicts(done) == [("catalogue", "test", "test"), ("test", "ledger", "unnoticed")]
    assert ["opensesame" in path.read_text() for path in (tmp_path / "out").iterdir()] == [
        False
    ] * 3


@pytest.mark.parametrize(
    ("variables", "names"),
    [
        ({"DB_HOST": "127.0.0.1", "DB_PORT": "1"}, ["db"]),
        ({"DB_PORT": "1", "DB_HOST": "127.0.0.1"}, ["db"]),
        ({"DB_URL": "127.0.0.1:1", "DB_DSN": "127.0.0.1:2"}, ["db", "db"]),
        ({"TEST_URL": "127.0.0.1:1"}, ["test_url"]),
    ],
)
def test_a_server_is_named_after_the_variable_with_its_host(monkeypatch, variables, names):
    """Each server gets a link of its own, and none is called like the test."""
    server = Mock(host="127.0.0.1", port=3, **{"create.return_value.address": ("127.0.0.1", 3)})
    monkeypatch.setattr("straybit.follow.subjects.ProxyServer", lambda *_: server)
    monkeypatch.setattr(
        "straybit.follow.subjects.ProxyProcess", lambda: Mock(address=("127.0.0.1", 3))
    )
    monkeypatch.setattr("straybit.follow.subjects.Search", Mock())
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with through_servers(["true"], [*variables], HostAllowlist(()), print):
        created = {call.args[0] for call in server.create.call_args_list}
    assert [link_ends(link)[1] for link in created] == names


@pytest.mark.parametrize(
    ("words", "shown"),
    [
        (["true", "run", "e2e"], "true run e2e"),
        (["true", "-u", "me:sesame"], "true ..."),
        (["true", "mysql -psesame"], "true ..."),
        (["true", "http://me:sesame@web"], "true http://me:***@web"),
    ],
)
def test_the_report_leaves_out_options_since_they_may_be_passwords(
    monkeypatch, tmp_path, words, shown
):
    """The report names the test, but shows neither its options nor those of straybit."""
    ends = {"caller": "test", "callee": "web", "sender": "test", "receiver": "web"}
    hop = Hop(**ends, message="POST /orders", value="19.99", verdict=HopVerdict.UNNOTICED)
    search = Mock(secrets=Secrets(), values=lambda _: ["19.99"], follow=lambda _: [hop])
    arguments = ["--reset", "db=mysql -psesame", "--out", str(tmp_path), "--", *words]
    monkeypatch.setattr("straybit.cli.follow.through_containers", lambda *_: nullcontext(search))
    monkeypatch.setattr("sys.argv", ["straybit", "follow", *arguments])
    assert CliRunner().invoke(follow_command, arguments).exit_code == 0
    report = (tmp_path / "report.html").read_text()
    assert ("sesame" in report, f">{shown}</code>" in report) == (False, True)
