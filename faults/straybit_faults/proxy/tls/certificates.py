"""The certificate that the proxy shows to clients, and the settings of both its TLS sessions."""

from __future__ import annotations

import os
import ssl
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache, lru_cache

OPENSSL_TIMEOUT_S = 15.0
MAX_CONTEXTS = 16
"""Number of contexts that are kept. Each choice of protocols (ALPN) needs its own."""

_MAKE_THROWAWAY = (
    *("openssl", "req", "-x509", "-subj", "/CN=straybit throwaway", "-days", "7", "-nodes"),
    *("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"),
    *("-pkeyopt", "ec_param_enc:named_curve", "-keyout", "/dev/stdout"),
)


class ProxyCertificate:
    """A certificate chain with its key, from `pem`; a throwaway if that is empty.

    Raises ValueError, whose message has no part of `pem`.
    """

    def __init__(self, pem: bytes = b"") -> None:
        self.is_throwaway = not pem
        self._pem = pem or _throwaway()
        self.context_for = lru_cache(MAX_CONTEXTS)(self._new_context)
        """Returns the context for a client, given the protocol that the server has chosen."""
        try:
            self.context_for(None)
        except ssl.SSLError as error:
            if error.reason in ("KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"):
                raise ValueError("the key does not belong to the certificate") from None
            raise ValueError("expected a certificate and a key as PEM, with no password") from None

    def _new_context(self, protocol: str | None) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with _as_file(self._pem) as path:
            context.load_cert_chain(path, password=b"")  # without one, OpenSSL would prompt
        # No authority is trusted, so a client that has a certificate fails its handshake.
        # Otherwise it would reach the server without its identity, and nobody might notice.
        context.verify_mode = ssl.CERT_OPTIONAL
        context.num_tickets = 0
        context.options |= ssl.OP_NO_RENEGOTIATION
        if protocol is not None:
            context.set_alpn_protocols([protocol])
        return context


@lru_cache(MAX_CONTEXTS)
def upstream_context(protocols: tuple[str, ...]) -> ssl.SSLContext:
    """Return the context for a session with a server. It accepts any certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.options |= ssl.OP_NO_RENEGOTIATION
    if protocols:
        context.set_alpn_protocols(protocols)
    return context


@cache
def _throwaway() -> bytes:
    try:
        return subprocess.run(
            _MAKE_THROWAWAY,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=True,
            timeout=OPENSSL_TIMEOUT_S,
        ).stdout
    except (OSError, subprocess.SubprocessError) as error:
        raise ValueError("a throwaway certificate needs a working `openssl` command") from error


@contextmanager
def _as_file(content: bytes) -> Iterator[str]:
    """Yield a path, since `ssl` reads keys only from files. On Linux, it is not on any disk."""
    if hasattr(os, "memfd_create"):
        with os.fdopen(os.memfd_create("pem"), "wb", buffering=0) as memory:
            memory.write(content)
            yield f"/proc/self/fd/{memory.fileno()}"
    else:
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(content)
            yield file.name
