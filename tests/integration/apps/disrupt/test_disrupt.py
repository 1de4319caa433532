"""`straybit disrupt` with a server on this machine; tests/docker has compose applications."""

import json
import socketserver
import sqlite3
import sys
import threading
import xml.etree.ElementTree as ET
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer

import msgspec
import pytest
from click.testing import CliRunner

from straybit.apps.disrupt.explorer import describe_progress
from straybit.apps.disrupt.files import ALL_FILES, rewrite
from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.rules.rulings import judge_history
from straybit.cli.disrupt import command
from straybit.cli.report import command as report_command

from ...faults.conftest import LocalProxy

CLIENT = r"""
import os, socket, sys

def post(path):
    host, port = os.environ["BANK_URL"].removeprefix("http://").split(":")
    body = '{"id": %s, "cents": 1999}' % os.environ[os.environ.get("ID", "STRAYBIT_ID")]
    with socket.create_connection((host, port), 9) as bank:
        bank.sendall(f"POST {path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        return bank.makefile("rb").read()[9:12] == b"200"

if "AUDIT_URL" in os.environ:
    host, port = os.environ["AUDIT_URL"].removeprefix("tcp://").split(":")
    with socket.create_connection((host, port), 9) as audit:
        audit.sendall(bytes.fromhex(os.environ["AUDIT_SAYS"]))
        audit.recv(1)

os.environ["PID"] = str(os.getpid())
for path in os.environ.get("PATHS", "/charges").split():
    is_done = any(post(path) for _ in range(int(os.environ.get("TRIES", 1))))
    if not is_done and not os.environ.get("IGNORES"):
        sys.exit("the charge failed")
"""
"""Charges an order. Importing urllib would take most of its time."""


class Bank(BaseHTTPRequestHandler):
    """Writes a line for each charge; `/once` only if it does not have that line.

    `/forget` removes all lines. `/book` writes to SQLite instead, and logs each attempt there.
    """

    def do_POST(self):
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        line = f"{self.path[1:]} {order['id']} {order['cents']}\n"
        ledger = self.server.ledger
        if self.path == "/forget":
            ledger.write_text("")
        elif self.path == "/book":
            with closing(sqlite3.connect(ledger.with_name("bank.db"))) as db, db:
                db.execute("INSERT INTO attempt VALUES (:id)", order)
                db.execute("INSERT OR IGNORE INTO booking VALUES (:id, :cents)", order)
        elif self.path != "/once" or line not in ledger.read_text():
            with ledger.open("a") as file:
                file.write(line)
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def log_message(self, *_):
        pass


@pytest.fixture
def disrupt(tmp_path, monkeypatch):
    """Runs the command on a new bank. The result has the JSON report as `report`, if it exists."""
    monkeypatch.setattr("straybit.apps.application.servers.ProxyProcess", LocalProxy)
    monkeypatch.setattr("straybit.apps.disrupt.subjects.QUIET_S", 0.1)
    monkeypatch.setattr("straybit.apps.disrupt.baseline.MAX_IDLE_S", 0.0)
    monkeypatch.setattr("straybit.apps.disrupt.runs.LOOK_PAUSE_S", 0.02)
    monkeypatch.setattr("straybit.apps.disrupt.baseline.SPARE_S", 0.0)
    monkeypatch.setattr("straybit.apps.disrupt.options.MIN_PATIENCE_S", 0.5)
    monkeypatch.setattr("straybit.apps.disrupt.options.PATIENCE_FACTOR", 0)
    monkeypatch.setattr(
        "straybit.apps.disrupt.explorer.LATE_S", 60.0
    )  # only for the test's timeout
    monkeypatch.chdir(tmp_path)
    ledger = tmp_path / "ledger"
    ledger.touch()

    def run(*options, state="cat ledger", **environment):
        arguments = ["--through", "BANK_URL", "--budget", "60s", "--out", "out", *options]
        arguments += ["--state", f"bank={state}"] if state else []
        environment["BANK_URL"] = "http://{}:{}".format(*server.server_address)
        done = CliRunner().invoke(
            command,
            [*arguments, "--", sys.executable, "-SIc", CLIENT],
            env=environment,
            catch_exceptions=False,
        )
        file = tmp_path / "out" / "disruptions.json"
        done.report = json.loads(file.read_text()) if file.exists() else None
        print(done.output)
        return done

    with ThreadingHTTPServer(("127.0.0.1", 0), Bank) as server:
        server.ledger = ledger
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield run
        server.shutdown()
        thread.join()


def verdicts(done):
    return {one["fault"]: one["verdict"] for one in done.report["disruptions"]}


def test_a_retry_without_a_key_is_a_finding_with_all_its_files(disrupt, tmp_path):
    done = disrupt("--only", "lost", TRIES="2")

    assert done.exit_code == 1
    assert verdicts(done) == {"reply lost": "duplicated", "request lost": "survived"}
    assert done.stdout.startswith("POST /charges can happen twice. 1 of 2 disruptions did no harm;")
    assert "charges: 2 new rows instead of 1" in done.stdout
    assert "unique key" in done.stdout
    assert "--exclude bank=charges" in done.stdout
    assert done.report["unread"] == []
    finding = done.report["disruptions"][0]
    assert (finding["caller"], finding["callee"]) == ("test", "bank")
    assert finding["message"] == "POST /charges"
    assert (finding["step"], finding["is_finding"]) == ("POST /charges", True)
    assert "executed again: test -> bank POST /charges" in finding["evidence"]
    assert finding["recovered_s"] >= 0
    assert "fault: reply lost" in [event["what"] for event in finding["timeline"]]
    assert {one["reason"] for one in done.report["untried"]} == {"--only or --repeat left it out"}

    out = tmp_path / "out"
    assert ET.parse(out / "junit.xml").find(".//failure") is not None
    assert len(json.loads((out / "result.json").read_text())["trials"][0]["receipts"]) == 1
    files = {name: (out / name).read_bytes() for name in ALL_FILES}
    (out / "report.html").unlink()
    rewrite(out)
    assert {name: (out / name).read_bytes() for name in ALL_FILES} == files
    assert b"Messages and faults" in files["report.html"]
    history = msgspec.json.decode(files["history.json"], type=DisruptHistory)
    assert judge_history(history)[finding["id"]].reason == finding["reason"]


@pytest.mark.slow
def test_sqlite_is_read_and_the_printed_option_excludes_a_table(disrupt):
    """The booking is idempotent, but a table of attempts grows with each retry."""
    with closing(sqlite3.connect("bank.db")) as db:
        db.executescript("CREATE TABLE attempt (id); CREATE TABLE booking (id PRIMARY KEY, cents)")
    options = ["--sqlite", "bank=bank.db", "--only", "reply lost"]

    (finding,) = disrupt(*options, state="", PATHS="/book", TRIES="2").report["disruptions"]
    done = disrupt(*options, *finding["exclude"].split(), state="", PATHS="/book", TRIES="2")

    assert finding["reason"] == "happened twice: attempt: 2 new rows instead of 1"
    assert (done.exit_code, verdicts(done)) == (0, {"reply lost": "survived"})


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(self.request.recv(1024))


@pytest.fixture
def audit_url():
    """The address of a second server, which returns what it gets."""
    with socketserver.TCPServer(("127.0.0.1", 0), Echo) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield "tcp://{}:{}".format(*server.server_address)
        server.shutdown()
        thread.join()


TLS_RECORDS = b"\x16\x03\x01\x00\x04\x01\x00\x00\x00" + b"\x17\x03\x03\x00\x05salad"


@pytest.mark.parametrize(
    ("sent", "reason"),
    [
        (TLS_RECORDS, "it is encrypted with TLS"),
        (b"\xfe\xed my own protocol", "its protocol is unknown"),
        (b"GET / HTTP/1.1\r\nContent-Length: many\r\n\r\n", "a connection could not be read"),
    ],
    ids=["TLS", "an unknown protocol", "a broken stream"],
)
def test_traffic_that_was_not_read_is_listed(disrupt, tmp_path, audit_url, sent, reason):
    """The faults on the other link do no harm, which must not read as an all-clear."""
    options = ["--through", "AUDIT_URL", "--only", "bank request lost"]
    done = disrupt(*options, TRIES="2", AUDIT_URL=audit_url, AUDIT_SAYS=sent.hex())

    assert verdicts(done) == {"request lost": "survived"}
    assert done.stdout.splitlines()[0].endswith("Some traffic was not read.")
    assert any(unread["reason"].startswith(reason) for unread in done.report["unread"])
    sentence = f"Not read between test and audit: {reason}"
    assert sentence in done.stdout
    for name in ("report.html", "summary.md", "result.json"):
        assert sentence in (tmp_path / "out" / name).read_text()
    skipped = [case.get("message") for case in ET.parse("out/junit.xml").iter("skipped")]
    assert any(message.startswith(f"no verdict: {reason}") for message in skipped)
    assert "no verdict: not tried, because --only or --repeat left it out" in skipped


@pytest.mark.slow
def test_a_control_does_not_replace_the_baseline(disrupt, tmp_path):
    """It passes without a finding, so the known ones would be forgotten."""
    disrupt("--only", "reply lost", TRIES="2")
    baseline = tmp_path / "out" / "disruptions.json"
    known = baseline.read_text()
    assert disrupt("--control", f"--baseline={baseline}", TRIES="2").exit_code == 0
    assert baseline.read_text() == known


@pytest.mark.slow
def test_a_finding_can_be_repeated_and_only_fails_if_the_baseline_lacks_it(disrupt, tmp_path):
    first = disrupt("--only", "reply lost", "--json", TRIES="2")
    (tmp_path / "known.json").write_text(first.stdout)
    words = first.report["disruptions"][0]["repeat"].split()

    again = disrupt(*words[2:4], "--baseline", "known.json", TRIES="2")
    other = disrupt("--only", "503 after", "--baseline", "known.json", TRIES="2")

    assert (again.exit_code, verdicts(again)) == (0, {"reply lost": "duplicated"})
    assert other.exit_code == 1
    assert "Not in the baseline: test -> bank POST /charges, 503 after" in other.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("environment", "fault", "verdict"),
    [
        ({"TRIES": "2", "PATHS": "/once"}, "reply lost", "survived"),
        ({"IGNORES": "yes"}, "503 before", "lost"),
        ({"IGNORES": "yes", "PATHS": "/debit /credit"}, "debit 429", "lost"),
        ({"IGNORES": "yes", "PATHS": "/charges /charges"}, "last 429", "partial"),
        ({"TRIES": "2"}, "reply cut", "survived"),
        ({}, "request lost", "failed"),
        ({}, "down", "failed"),
        ({}, "reply late", "survived"),
        ({"PATHS": "/debit /credit"}, "credit request lost", "failed"),
        ({"TRIES": "2", "PATHS": "/charges /forget"}, "charges reply lost", "duplicated"),
    ],
    ids=[
        "a retry with a key",
        "an ignored error",
        "one of two writes ignored",
        "the last of two writes",
        "a client that only reads the status",
        "an error and no work",
        "an outage",
        "a late reply",
        "the second step fails",
        "a clean-up",
    ],
)
def test_the_verdict_comes_from_the_state(disrupt, environment, fault, verdict):
    done = disrupt("--only", fault, **environment)

    assert list(verdicts(done).values()) == [verdict]
    assert done.exit_code == {"lost": 1, "partial": 1, "duplicated": 1}.get(verdict, 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "options", "retry"),
    [("/once", [], "heals"), ("/charges", [], "doubles"), ("/charges", ["--no-resend"], None)],
)
def test_an_interrupted_step_is_sent_again(disrupt, path, options, retry):
    """The test generates its own id, so straybit repeats the request that it has captured."""
    done = disrupt("--only", "reply lost", *options, PATHS=path, ID="PID")

    (disruption,) = done.report["disruptions"]
    assert (disruption["verdict"], disruption["retry"]) == ("interrupted", retry)
    assert disruption["evidence"][0] == f"{path[1:]}: 1 new row"
    assert ("is sent again" in done.stderr) == (retry is not None)
    assert f"Note: POST {path} can fail and leave work behind." in done.stdout
    assert ("idempotency key" in done.stdout) == (retry == "doubles")
    assert done.exit_code == 0


@pytest.mark.slow
def test_the_gate_needs_an_answer_that_is_no_worse(disrupt, tmp_path, monkeypatch):
    """In the baseline, a retry healed the step, and one message was sent that is now gone."""
    known = disrupt("--only", "reply lost").report
    known["disruptions"][0]["retry"] = "heals"
    known["disruptions"].append(known["disruptions"][0] | {"id": "x", "message": "POST /old"})
    (tmp_path / "known.json").write_text(json.dumps(known))
    options = ["--only", "reply lost", "--baseline", "known.json"]

    worse = disrupt(*options)
    unknown = disrupt(*options, "--no-resend")
    monkeypatch.setattr("straybit.engine.experiment.allowance.TimeAllowance.left_s", lambda _: 0.0)
    untried = disrupt(*options, "--only", "request lost", "--seed", "2")

    assert (worse.exit_code, unknown.exit_code, untried.exit_code) == (1, 2, 2)
    assert "no longer causes them: test -> bank POST /old" in worse.stdout
    assert "was not tried, because the time limit was reached" in untried.stderr


@pytest.mark.slow
def test_a_state_may_ask_a_server_that_has_one_thread(disrupt, monkeypatch):
    """That server cannot answer while it waits for a request that the proxy holds."""
    monkeypatch.setattr(ThreadingHTTPServer, "process_request", HTTPServer.process_request)
    state = "curl -s --noproxy '*' $BANK_URL >/dev/null; cat ledger"

    done = disrupt("--only", "reply lost", state=state, TRIES="2")

    assert verdicts(done) == {"reply lost": "duplicated"}
    assert "the whole test is one step" in done.stdout


def test_a_baseline_in_a_newer_format_is_refused(disrupt, tmp_path):
    """Its entries may mean something else."""
    (tmp_path / "new.json").write_text('{"schema": 2, "budget_s": 5, "disruptions": []}')
    done = disrupt("--baseline", "new.json")
    assert done.exit_code == 2
    assert "has format 2" in done.stderr


@pytest.mark.slow
def test_shards_are_joined_and_a_missing_one_is_noticed(disrupt, tmp_path):
    """Together, the shards try each fault once."""
    for number in "12":
        options = ["--only=lost", "--only=503", f"--shard={number}/2", f"--out={number}"]
        assert disrupt(*options, TRIES="2", PATHS="/once").exit_code == 0

    part = CliRunner().invoke(report_command, ["1", "--out", "part"])
    whole = CliRunner().invoke(report_command, ["1", "2", "--out", "whole"])

    assert (part.exit_code, whole.exit_code) == (2, 0)
    assert "Shard 2/2 is missing" in part.stderr
    assert whole.stdout.startswith("4 of 4 disruptions did no harm")
    assert len(json.loads((tmp_path / "whole/result.json").read_text())["trials"]) == 4


@pytest.mark.slow
def test_a_key_in_a_row_reaches_no_file(disrupt, tmp_path):
    """The `state` has no names of columns."""
    key = "Kp27wXe90bNvq4Hd68RtUz13"
    (tmp_path / "state.sh").write_text(f"sed 's/$/ {key}/' ledger")
    done = disrupt("--only", "reply lost", state="sh state.sh", TRIES="2")

    assert "row of charges" in done.stdout
    assert "<masked, hash " in done.stdout
    outputs = [done.output, *(file.read_text() for file in (tmp_path / "out").iterdir())]
    assert not any(key in output for output in outputs)


@pytest.mark.slow
def test_a_test_that_needs_its_reset_is_judged_too(disrupt):
    """The bank ignores the same order in a second run."""
    options = ["--reset", "bank=: >ledger", "--only", "before"]
    done = disrupt(*options, PATHS="/once", ID="FIXED", FIXED="7", IGNORES="yes")

    assert verdicts(done) == {"503 before": "lost", "429 before": "lost"}


@pytest.mark.slow
def test_a_control_finds_nothing_in_a_defective_client(disrupt):
    done = disrupt("--control", TRIES="2")

    assert done.exit_code == 0
    assert list(verdicts(done).values()) == ["survived"] * 8


@pytest.mark.slow
def test_the_time_limit_names_what_was_not_tried(disrupt, monkeypatch):
    """One fault is tried although the set-up has used all the time."""
    monkeypatch.setattr("straybit.engine.experiment.allowance.TimeAllowance.left_s", lambda _: 0.0)
    done = disrupt("--time", "5m", PATHS="/once")
    shuffled = disrupt("--time", "5m", "--seed", "2", PATHS="/once")

    assert list(verdicts(done)) == ["reply lost"] != list(verdicts(shuffled))
    assert not done.report["finished"]
    assert "Not tried, because the time limit was reached" in done.stdout
    assert "These faults remain: request lost (1), 503 after (1)," in done.stdout


@pytest.mark.slow
def test_each_repeat_is_tried_and_a_finding_is_written_at_once(disrupt, tmp_path):
    """The `state` command sees the report while the second fault is tried."""
    first = disrupt("--only", "lost", TRIES="2")
    repeats = [f"--repeat={one['id']}" for one in first.report["disruptions"]]

    again = disrupt(*repeats, state="cp out/summary.md early.md; cat ledger", TRIES="2")

    assert verdicts(again) == {"reply lost": "duplicated", "request lost": "survived"}
    assert again.stderr.index("can happen twice") < again.stderr.index("2 of 2, ")
    assert "can happen twice" in (tmp_path / "early.md").read_text()


@pytest.mark.slow
def test_the_middle_one_of_three_equal_writes_is_hit(disrupt):
    """Its id repeats it."""
    environment = {"TRIES": "2", "PATHS": "/charges /charges /charges"}
    (finding,) = disrupt("--only", "step 2 reply lost", **environment).report["disruptions"]
    again = disrupt("--repeat", finding["id"], **environment)

    assert finding["place"] == "step 2"
    assert verdicts(again) == {"reply lost": "duplicated"}


@pytest.mark.parametrize(
    ("state", "message"),
    [
        ("", "There is no store that straybit can read. Add a command"),
        ("echo the same", "The test changes nothing in bank."),
        ("echo x >>ticks; wc -l <ticks", "The data changes differently in each run"),
        ("cat nowhere", "--state bank exited with 1: cat: nowhere"),
    ],
)
def test_a_state_that_cannot_give_an_answer_is_refused_in_one_line(disrupt, state, message):
    done = disrupt(state=state)

    assert done.exit_code == 2
    assert message in done.stderr.splitlines()[-1]
    assert done.report is None


@pytest.mark.slow
def test_a_slow_state_shows_progress_and_is_stopped_by_the_time_limit(disrupt, monkeypatch):
    """`--time` also holds before the first fault."""
    monkeypatch.setattr("straybit.engine.experiment.allowance.MIN_PREPARATION_S", 0.0)
    monkeypatch.setattr("straybit.engine.experiment.progress.MIN_PAUSE_S", 0.1)

    done = disrupt("--time", "2s", state="exec tail -f ledger")

    assert done.exit_code == 2
    assert "recording the test (" in done.stderr
    assert "The time was over before the first fault" in done.stderr.splitlines()[-1]


@pytest.mark.parametrize(
    ("done", "time_s", "text"),
    [
        (1, None, "Trying 2 of 40"),
        (10, None, "Trying 11 of 40, about 6 min left"),
        (10, 240, "Trying 11 of 40, about 2 min left"),
        (39, None, "Trying 40 of 40, about 1 min left"),
    ],
)
def test_the_remaining_time_follows_the_pace_so_far(done, time_s, text):
    """It is never more than the time limit leaves."""
    assert describe_progress(done, 40, 120, time_s) == text
