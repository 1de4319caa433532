"""`straybit follow` with servers on this machine; tests/docker has compose applications."""

import json
import os
import shlex
import signal
import subprocess
import sys
import threading
import zlib
from contextlib import contextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import Mock, patch

import pytest
from click.testing import CliRunner
from run_files import text_in

from straybit.apps.application.session import open_session
from straybit.apps.follow.files import ALL_FILES, rewrite
from straybit.apps.follow.history.replay import judge_history
from straybit.apps.follow.options import FollowOptions
from straybit.apps.follow.tracer import ValueTracer
from straybit.cli.follow import command as follow_command

from ...faults.conftest import LocalProxy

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
        patch("straybit.apps.follow.subjects.ValueTracer", partial(ValueTracer, idle_s=0.0)),
        patch("straybit.apps.application.servers.ProxyProcess", LocalProxy),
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
    assert done.stdout.startswith("19.99 could change on both hops without anybody noticing.")
    assert "1  catalogue -> test    GET /apples   nobody noticed 99.99" in done.stdout
    assert "hop 2 of 2, test -> ledger" in done.stderr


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
    assert (
        "FAILED: damage is no longer detected from test to ledger, in POST /orders" in done.stderr
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("order", "followed"),
    [('{"weight": 1.25, "price": 19.99}', "19.99"), ('{"weight": 1.25, "price": 24.5}', "24.5")],
)
def test_a_baseline_passes_if_only_the_test_has_changed(shop, tmp_path, order, followed):
    """Its value is followed, or else the one that now stands in the same field."""
    script = TEST.partition("price = ")[0] + 'call("LEDGER_URL", "POST /orders", b\'%s\')'
    with shop(checks=True) as run:
        (tmp_path / "before.json").write_text(
            run("--json", script=script % '{"price": 19.99}').stdout
        )
        done = run("--json", "--baseline", str(tmp_path / "before.json"), script=script % order)
    assert verdicts(done) == [("test", "ledger", "noticed")]
    assert json.loads(done.stdout)["value"] == followed


@pytest.mark.slow
def test_a_run_that_fails_does_not_replace_its_baseline(shop, tmp_path):
    """Otherwise, the next run would pass."""
    with shop(checks=True) as run:
        protected = run("--json").stdout
    with shop() as run:
        assert run("--baseline", str(tmp_path / "out" / "way.json")).returncode == 1
    rewrite(tmp_path / "out")  # as `straybit report` does
    assert (tmp_path / "out" / "way.json").read_text() == protected


@pytest.mark.slow
def test_a_baseline_without_a_protected_hop_gets_a_warning(shop, tmp_path):
    (tmp_path / "before.json").write_text('{"value": "19.99", "hops": []}')
    with shop() as run:
        done = run("--baseline", str(tmp_path / "before.json"))
    assert (done.returncode, "it protects nothing" in done.stderr) == (0, True)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--", "no-such-program"], "there is no command 'no-such-program'"),
        (["--", "true"], "the environment variable NOWHERE is not set"),
        (["--reset", "db", "--", "true"], "Expected SERVICE=TEXT, not 'db'"),
        (["--repeat", "x", "--baseline", os.devnull, "--", "true"], "cannot be used with --repeat"),
    ],
)
def test_wrong_arguments_are_reported_in_one_line(tmp_path, arguments, message):
    """Wrong arguments give one error line and exit code 2."""
    assert message in refusal("--through", "NOWHERE", "--out", str(tmp_path), *arguments)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "script", "message"),
    [
        ([], "raise SystemExit('broken')", "The test does not pass without a fault"),
        ([], "def fail_with_error(): {}[404]\nfail_with_error()", "KeyError: 404"),
        ([], "raise SystemExit('error \\x1b]0;title')", r"error \x1b]0;title"),
        ([], "", "No message passed through a proxy"),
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
    and old reports are replaced.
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
    assert "<h1>No verdict" in (tmp_path / "report.html").read_text()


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
    assert not any("opensesame" in text_in(path) for path in (tmp_path / "out").iterdir())


@pytest.mark.parametrize(
    ("variables", "names"),
    [
        ({"DB_HOST": "127.0.0.1", "DB_PORT": "1"}, ["db..1"]),
        ({"DB_PORT": "1", "DB_HOST": "127.0.0.1"}, ["db..1"]),
        (
            {"DB_HOST": "127.0.0.1", "MQ_PORT": "2", "MQ_HOST": "127.0.0.2", "DB_PORT": "1"},
            ["db..1", "mq..2"],
        ),
        ({"DB_URL": "127.0.0.1:1", "DB_DSN": "127.0.0.1:2"}, ["db..1", "db..2"]),
        ({"TEST_URL": "127.0.0.1:1"}, ["test_url..1"]),
    ],
)
def test_a_server_is_named_after_the_variable_with_its_host(monkeypatch, variables, names):
    """Each server gets a link of its own, and none is called like the test."""
    server = Mock(host="127.0.0.1", port=3, **{"create.return_value.address": ("127.0.0.1", 3)})
    monkeypatch.setattr("straybit.apps.application.servers.ProxyServer", lambda *_: server)
    monkeypatch.setattr(
        "straybit.apps.application.servers.ProxyProcess", lambda: Mock(address=("127.0.0.1", 3))
    )
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with open_session(FollowOptions(test=["true"], through=[*variables]), print):
        created = {call.args[0] for call in server.create.call_args_list}
    assert sorted(created) == [f"test:{name}" for name in names]


def test_no_file_shows_the_passwords_in_a_command(tmp_path, monkeypatch):
    """They are masked in the test's command, and in the options of straybit."""
    monkeypatch.setattr("straybit.cli.follow.open_tracer", Mock(side_effect=OSError("no")))
    test = ["true", "curl", "-u", "me:sesame1", "http://me:sesame2@web", "--password", "sesame3"]
    refusal("--reset", "db=mysql -psesame4", "--out", str(tmp_path), "--", *test)
    assert "http://me:***@web" in (tmp_path / "report.html").read_text()
    assert [path.name for path in tmp_path.iterdir() if "sesame" in path.read_text()] == []


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_baseline_may_have_a_byte_order_mark(tmp_path, encoding):
    """The run gets past the files that PowerShell writes, to the next mistake."""
    baseline = tmp_path / "before.json"
    baseline.write_text('{"value": "19.99", "hops": []}', encoding)
    options = ["--baseline", str(baseline), "--through", "NOWHERE", "--out", str(tmp_path)]
    assert "NOWHERE is not set" in refusal(*options, "--", "true")


@pytest.mark.slow
def test_all_files_are_made_from_the_journal_and_a_hop_is_repeated_on_other_ports(shop, tmp_path):
    """`--json` prints way.json, and the command of a hop is in the trials and on the page."""
    out = tmp_path / "out"
    (tmp_path / "order.py").write_text(TEST)
    with shop() as run:
        done = run("--json", script=f"exec(open('{tmp_path}/order.py').read())")
    written = {path.name: text_in(path) for path in out.iterdir()}
    assert (set(written), written["way.json"]) == (set(ALL_FILES), done.stdout)
    for name in set(ALL_FILES) - {"journal.ndjson", "history.ndjson.gz"}:
        (out / name).unlink()
    result = rewrite(out)
    assert {path.name: text_in(path) for path in out.iterdir()} == written
    assert (result.verdict, result.outcomes["SILENT"]) == ("met", 2)

    trial = result.trials[1]
    assert trial.receipts
    assert f"--repeat {trial.flips[0]} " in written["report.html"]
    with served() as catalogue, served() as ledger:
        arguments = ["--out", str(out), *shlex.split(trial.replay)[2:]]
        again = in_this_process(arguments, {"CATALOGUE_URL": catalogue, "LEDGER_URL": ledger})
    assert again.stdout.startswith("19.99 could change on at least 1 hop"), again.stderr
    assert f"  2  straybit follow --repeat {trial.id} " in again.stdout
    assert [(new.flips, new.outcome) for new in rewrite(out).trials] == [(trial.flips, "SILENT")]


BREAKS_ON_THE_SECOND_HOP = TEST.replace('call("LEDGER_URL"', 'reply = call("LEDGER_URL"').replace(
    "sys.exit(", "if reply: exec(os.environ['THEN'])\nsys.exit("
)
"""Runs the code in THEN as soon as the ledger's reply is not empty."""


def ledger_that_stays_broken():
    """Return a handler whose replies are not empty once it has seen a wrong checksum."""
    damage = {}

    def post(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if str(zlib.crc32(body)) != self.headers["X-Sum"]:
            damage["broken"] = True
        self.answer(200, json.dumps(damage).encode())

    return post


@pytest.mark.slow
@pytest.mark.parametrize(
    ("then", "how", "code", "reason"),
    [
        ("sys.exit(1)", in_this_process, 2, "ever since a flip from test to ledger"),
        (f"os.kill(os.getppid(), {signal.SIGINT})", in_a_new_process, 130, "interrupted"),
    ],
)
def test_finished_hops_are_reported_when_a_run_breaks_off(shop, tmp_path, then, how, code, reason):
    """The first hop has its verdict, and the baseline in the folder is not overwritten."""
    baseline = tmp_path / "out" / "way.json"
    baseline.parent.mkdir()
    baseline.write_text('{"value": "19.99", "hops": []}')
    with shop(do_POST=ledger_that_stays_broken()) as run:
        done = run("--baseline", str(baseline), script=BREAKS_ON_THE_SECOND_HOP, how=how, THEN=then)
    assert (done.returncode, reason in done.stderr) == (code, True), done.stderr
    assert "nobody noticed 99.99" in done.stdout
    assert "Not every hop was tried." in done.stdout
    result = json.loads((tmp_path / "out" / "result.json").read_text())
    assert (result["verdict"], result["trials"][0]["outcome"]) == ("no-verdict", "SILENT")
    assert reason in result["reasons"][0]
    assert json.loads(baseline.read_text())["hops"] == []


@pytest.mark.slow
def test_a_run_without_time_for_any_hop_has_no_verdict(shop):
    """`--time` takes a unit, and the hops are listed without a verdict."""
    with shop() as run:
        done = run("--time", "0.001ms", "--json")
    assert (done.returncode, "the time limit was reached" in done.stderr) == (2, True)
    assert [hop["verdict"] for hop in json.loads(done.stdout)["hops"]] == ["unseen", "unseen"]


@pytest.mark.slow
def test_a_slow_test_shows_progress_in_a_log_and_is_stopped_by_the_time_limit(shop, monkeypatch):
    """`--time` also holds while the test runs without a flip."""
    monkeypatch.setattr("straybit.engine.experiment.allowance.MIN_PREPARATION_S", 0.0)
    monkeypatch.setattr("straybit.engine.experiment.progress.MIN_PAUSE_S", 0.1)
    with shop() as run:
        done = run("--time", "2s", script="import signal; signal.pause()")
    assert done.returncode == 2
    assert "recording the test (" in done.stderr
    assert "The time was over before the first fault" in done.stderr.splitlines()[-1]


@pytest.mark.slow
def test_state_and_reset_work_without_containers(shop, tmp_path):
    """The state shows what the command stored, also when its history is judged again."""
    receipts = tmp_path / "receipts"
    script = TEST.replace("sys.exit(", f"print(price, file=open('{receipts}', 'a'), flush=True); (")

    with shop() as run:
        run("--state", f"till=cat {receipts}", "--reset", f"till=: >{receipts}", script=script)

    route = judge_history(tmp_path / "out/history.ndjson.gz")
    assert "the state of till has 99.99" in route.hops[0].evidence
    assert receipts.read_text() == "19.99\n"
