"""The option with which a check reads inside TLS."""

from __future__ import annotations

from pathlib import Path

from straybit_faults.proxy.tls.certificates import ProxyCertificate

THROWAWAY = "throwaway"
MAX_PEM_SIZE = 1_048_576

ENDING_TLS = (
    "The proxy ends TLS to servers on this machine. "
    "A value that is found open there is protected in transit, and open where TLS ends. "
    "Only a checksum protects it there."
)


def read_tls_option(text: str) -> bytes:
    """Return the content of the files `CERTIFICATE,KEY`, or no bytes for `throwaway`.

    Raises ValueError.
    """
    if text == THROWAWAY:
        return b""
    paths = text.split(",")
    if len(paths) != 2:
        raise ValueError(f"to end TLS, give `{THROWAWAY}`, or two files as CERTIFICATE,KEY")
    pem = b"\n".join(map(_read_file, paths))
    ProxyCertificate(pem)  # raises if the proxy could not use it
    return pem


def _read_file(path: str) -> bytes:
    try:
        with Path(path).open("rb") as file:
            return file.read(MAX_PEM_SIZE)
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from None
