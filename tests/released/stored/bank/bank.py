"""A bank that verifies the checksum of a deposit, unless VERIFY is `no`,
and sends balances without one.

`python bank.py serve [HOST PORT]` runs the server.
`python bank.py` deposits 19.99 at BANK_URL and prints the balance;
`python bank.py balance` only prints it.
"""

import http.client
import os
import sys
import zlib

AMOUNT = b"19.99"


def serve(host="127.0.0.1", port="0"):
    """Print the port, and answer requests."""
    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

    class Bank(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        balance = b"24.50"

        def do_POST(self):
            amount = self.rfile.read(int(self.headers["Content-Length"]))
            if os.environ.get("VERIFY") != "no" and self.headers["X-CRC32"] != str(
                zlib.crc32(amount)
            ):
                print("turned a deposit away", flush=True)
                self.reply(400, b"")
                return
            if "LEDGER_URL" in os.environ:
                request(os.environ["LEDGER_URL"], "HEAD", "/")
            Bank.balance = amount
            self.reply(200, b"")

        def do_GET(self):
            self.reply(200, Bank.balance)

        def reply(self, status, body):
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    server = ThreadingHTTPServer((host, int(port)), Bank)
    print(server.server_port, flush=True)
    server.serve_forever()


def request(url, method, path, body=None, headers=()):
    """Return the body of the reply; exit if the server rejects the request."""
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=5)
    connection.request(method, path, body, dict(headers))
    reply = connection.getresponse()
    if reply.status != 200:
        sys.exit(f"error: HTTP {reply.status}")
    return reply.read()


if __name__ == "__main__":
    if sys.argv[1:2] == ["serve"]:
        serve(*sys.argv[2:])
    bank_url = os.environ["BANK_URL"]
    if sys.argv[1:] != ["balance"]:
        request(bank_url, "POST", "/deposits", AMOUNT, {"X-CRC32": str(zlib.crc32(AMOUNT))})
    print(request(bank_url, "GET", "/balance").decode())
