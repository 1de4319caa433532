"""A shop whose client compares a checksum: the product that the stored baselines are about."""

import http.client
import http.server
import zlib

PRICES = {"apple": "1.25", "pear": "2.75", "melon": "19.99"}


class Corrupt(Exception):
    """The server's checksum does not fit the price."""


class Server(http.server.BaseHTTPRequestHandler):
    """Answers `GET /NAME` with a price and its CRC."""

    protocol_version = "HTTP/1.1"
    wbufsize = -1  # a reply in one piece, or the receipt of its flip has no `crc`

    def do_GET(self):
        """Send the price, or 404."""
        body = PRICES.get(self.path[1:], "").encode()
        self.send_response_only(200 if body else 404)
        self.send_header("X-CRC32", str(zlib.crc32(body)))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Print nothing: damaged requests are expected here."""


def price_of(port, name):
    """Return the price of one piece."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=5)
    connection.request("GET", f"/{name}")
    answer = connection.getresponse()
    body = answer.read()
    connection.close()
    if zlib.crc32(body) != int(answer.headers["X-CRC32"]):
        raise Corrupt(name)
    return float(body)


if __name__ == "__main__":
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Server)
    print(server.server_port, flush=True)
    server.serve_forever()
