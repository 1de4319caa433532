"""Self-signed certificates for test servers on loopback."""

import ssl
import subprocess
from contextlib import suppress
from pathlib import Path

from servers import program


class Certificate:
    """A new certificate for localhost, with its files in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.file, self.key = folder / "server.crt", folder / "server.key"
        command = [
            program("openssl", "openssl"),
            "req",
            "-x509",
            "-nodes",
            "-subj",
            "/CN=localhost",
        ]
        command += ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        command += ["-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"]
        command += ["-out", self.file, "-keyout", self.key]
        subprocess.run(command, check=True, capture_output=True)
        self.pem = self.file.read_bytes() + self.key.read_bytes()

    def for_server(self) -> ssl.SSLContext:
        """Return a context that shows this certificate."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.file, self.key)
        return context

    def for_client(self) -> ssl.SSLContext:
        """Return a context that accepts only this certificate."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.file)
        return context


def trusting_client() -> ssl.SSLContext:
    """Return a context that accepts any certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def client_hello() -> bytes:
    """Return the first record of a client that asks the server `db` for HTTP/2 or HTTP/1.1."""
    context, sent = trusting_client(), ssl.MemoryBIO()
    context.set_alpn_protocols(["h2", "http/1.1"])
    with suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="db").do_handshake()
    return sent.read()
