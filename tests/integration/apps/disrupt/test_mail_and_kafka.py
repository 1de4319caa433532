"""SMTP and Kafka in whole commands, with `--through`."""

import json
import os
import socketserver
import subprocess
import sys
import threading
from contextlib import ExitStack, suppress

import pytest
from kafka_calls import CALLS

MAIN = [sys.executable, "-c", "from straybit.cli import main; main()"]
ADDRESS = "import os; host, port = os.environ['SERVER'].split(':')\n"
METADATA_REQUEST, METADATA_REPLY = (message[1:] for message in CALLS["java"]["Metadata"])

SEND_MAIL = """
import contextlib, smtplib
mail = f"Subject: invoice {os.environ['STRAYBIT_ID']}\\n\\nPlease pay 19.99"
for _ in range(ATTEMPTS):
    with contextlib.suppress(OSError), smtplib.SMTP(host, int(port), "shop", 60) as server:
        server.sendmail("shop@a.test", "buyer@b.test", mail)
        break
"""
ASK_FOR_BROKERS = f"""
import socket
with socket.create_connection((host, port), 60) as broker:
    broker.sendall({METADATA_REQUEST!r})
    broker.recv(4096)
"""

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


class MailSink(socketserver.StreamRequestHandler):
    """Accepts every mail, and stores none."""

    def handle(self):
        with suppress(ConnectionError):
            self.wfile.write(b"220 ready\r\n")
            for line in self.rfile:
                verb = line[:4].upper()
                if verb == b"DATA":
                    self.wfile.write(b"354 go on\r\n")
                    if b".\r\n" not in self.rfile:
                        return
                self.wfile.write(b"221 bye\r\n" if verb == b"QUIT" else b"250 ok\r\n")


class RecordedBroker(socketserver.StreamRequestHandler):
    """Repeats a real broker's reply to Metadata."""

    def handle(self):
        if self.rfile.read(len(METADATA_REQUEST)):
            self.wfile.write(METADATA_REPLY)


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a command of straybit between a script and a server."""

    def run(handler, script, *words):
        server = stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        stack.callback(server.shutdown)
        (tmp_path / "client.py").write_text(ADDRESS + script)
        command = [*MAIN, *words, "--through", "SERVER", "--", sys.executable, "-SI", "client.py"]
        environment = {**os.environ, "SERVER": "{}:{}".format(*server.server_address)}
        done = subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
        )
        print(done.stderr, done.stdout)
        return done

    with ExitStack() as stack:
        yield run


@pytest.mark.parametrize(
    ("attempts", "verdicts"), [(2, ["duplicated", "survived"]), (1, ["survived", "lost"])]
)
def test_a_mail_that_is_sent_twice_or_never_is_found_without_a_state(run, attempts, verdicts):
    """First the reply is lost, and then the mail itself."""
    script = SEND_MAIL.replace("ATTEMPTS", str(attempts))
    options = ("--only", "MESSAGE lost", "--wait", "1s", "--json")
    report = json.loads(run(MailSink, script, "disrupt", *options).stdout)
    found = [disruption["verdict"] for disruption in report["disruptions"]]
    assert [verdict.replace("slow", "survived") for verdict in found] == verdicts  # a busy machine


def test_a_flip_id_from_before_the_smtp_wire_repeats(run):
    """Version 0.4 called the mail `data`, and counted it as the client's fifth message."""
    script = "os.environ['STRAYBIT_ID'] = '7'" + SEND_MAIL.replace("ATTEMPTS", "1")
    flip = "1/tests:mail/up/data/4/payload/267"
    done = run(MailSink, script, "check", "--repeat", flip, "--json")
    assert done.returncode == 0
    assert "99.99" in done.stdout


@pytest.mark.parametrize("command", ["check", "follow", "disrupt"])
def test_a_kafka_broker_is_refused(run, command):
    """Its clients would only send their first request through the proxy."""
    done = run(RecordedBroker, ASK_FOR_BROKERS, command)
    assert done.returncode == 2
    assert "would bypass the proxy" in " ".join(done.stderr.split())
    assert "Traceback" not in done.stderr
