"""Which links have their TLS ended, and with which certificate."""

from __future__ import annotations

from straybit_faults.proxy.tls.certificates import ProxyCertificate


class TlsPolicy:
    """Certificates by the name of a link, and by the host of an upstream. Empty at first."""

    def __init__(self) -> None:
        self.by_link: dict[str, ProxyCertificate] = {}
        self.by_host: dict[str, ProxyCertificate] = {}

    def certificate_for(self, link: str, host: str) -> ProxyCertificate | None:
        """Return the certificate for a new connection, or None if its TLS passes unread."""
        return self.by_link.get(link) or self.by_host.get(host)
