"""A mail catcher. It writes a line for each mail to /tmp/mails, and serves that file."""

import email
import email.policy
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from aiosmtpd.controller import Controller

MAILS = Path("/tmp/mails")


class Catcher:
    async def handle_DATA(self, _server, _session, envelope):  # noqa: N802 - named by aiosmtpd
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        with MAILS.open("a") as file:  # noqa: ASYNC230 - one short line
            print("mail", *envelope.rcpt_tos, mail["Subject"], sep="|", file=file)
        return "250 OK"


MAILS.touch()
Controller(Catcher(), "0.0.0.0", 1025, server_hostname="mail", ready_timeout=60).start()
handler = partial(SimpleHTTPRequestHandler, directory=MAILS.parent)
ThreadingHTTPServer(("", 8025), handler).serve_forever()
