"""A new bucket at an S3 endpoint, which is removed afterwards with all its objects."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlsplit

from straybit.backends import BackendError
from straybit.chaos.workload.s3_clients import MODES, S3, Reply
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.quoting import gate
from straybit.target import Address

REQUEST_TIMEOUT_S = 10.0
KEY_VARIABLES = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")


def find_keys() -> tuple[str, str]:
    """Return the access key and the secret key. The defaults work if any keys are accepted."""
    access_variable, secret_variable = KEY_VARIABLES
    if secret_variable in os.environ:
        gate.learn(secret_variable, os.environ[secret_variable])
    access_key = os.environ.get(access_variable, "straybit")
    secret_key = os.environ.get(secret_variable, "straybit-secret")
    return access_key, secret_key


def parse_endpoint(url: str, allowlist: HostAllowlist) -> tuple[Address, str]:
    """Return the address in a URL, and the bucket if it names one. Raises ValueError."""
    parts = urlsplit(url if "://" in url else f"http://{url}")
    if parts.scheme != "http" or not parts.hostname:
        raise ValueError(
            "give the endpoint as http://HOST:PORT; "
            "with https, TLS notices every flip before S3 sees it"
        )
    if parts.username:
        raise ValueError(f"leave the keys out of the URL, and set {' and '.join(KEY_VARIABLES)}")
    if not allowlist.allows(parts.hostname):
        raise ValueError(
            f"the check writes damaged objects to {parts.hostname}; "
            f"allow it with --may-damage {parts.hostname}"
        )
    return (parts.hostname, parts.port or 80), parts.path.strip("/")


class BucketClient(S3):
    """A client with the user's keys and region."""

    def __init__(self, address: Address, mode: str) -> None:
        host = f"[{address[0]}]" if ":" in address[0] else address[0]
        self.url = f"http://{host}:{address[1]}"
        self._region: Any = (
            os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or "us-east-1"
        )
        super().__init__(
            self.url,
            MODES[mode],
            deadline_s=REQUEST_TIMEOUT_S,
            keys=find_keys(),
            region=self._region,
        )

    def probe_bucket(self, bucket: str) -> Reply:
        """Check that a bucket exists by listing it. Unlike HEAD, a listing returns an error code.

        A reply without the bucket's name, such as a web page, counts as a failure.
        """
        return self._call(
            lambda: {"ETag": self._client.list_objects(Bucket=bucket, MaxKeys=1)["Name"]}
        )

    @contextmanager
    def new_bucket(self, name: str = "") -> Iterator[tuple[str, list[str]]]:
        """Yield the name of a new bucket, and a list for the keys to delete with it.

        Raises BackendError.
        """
        name = name or f"straybit-{secrets.token_hex(6)}"
        listing = self.probe_bucket(name)
        if listing.code != "NoSuchBucket":
            raise BackendError(self._explain(name, listing))

        options: Any = {}
        if self._region != "us-east-1":  # S3 rejects its default region as a constraint
            options["CreateBucketConfiguration"] = {"LocationConstraint": self._region}
        creation = self._call(lambda: self._client.create_bucket(Bucket=name, **options))
        if not creation.ok:
            raise BackendError(
                f"{self.url} did not create the bucket {name} ({creation.code}); "
                "use a valid name and keys that allow it"
            )

        keys: list[str] = []
        try:
            yield name, keys
        finally:
            self._remove_bucket(name, keys)

    def _remove_bucket(self, name: str, keys: list[str]) -> None:
        for key in keys:
            if self.delete(name, key).is_lost:
                break  # the server is gone, and each further request would time out
        removal = self._call(lambda: self._client.delete_bucket(Bucket=name))
        if not removal.ok:
            raise BackendError(
                f"the bucket {name} at {self.url} could not be removed ({removal.code}); remove it"
            )

    def _explain(self, name: str, reply: Reply) -> str:
        if reply.ok:
            return f"the bucket {name} exists already; name a new one, or none"
        if reply.code in ("ParamValidationError", "InvalidBucketName"):
            return f"{name!r} is not a valid name for a bucket; name another one, or none"
        if reply.code == "SSLError":
            return f"the TLS handshake with {self.url} failed; check the scheme and the certificate"
        if reply.is_lost and not reply.is_cut_short:
            return (
                f"nothing answers at {self.url} ({reply.code}); "
                "start the server, or correct the address"
            )
        if reply.status in (400, 401, 403) and not reply.code.isdigit():
            return (
                f"{self.url} refuses the keys ({reply.code}); "
                f"set {', '.join(KEY_VARIABLES)} and AWS_REGION"
            )
        return (
            f"{self.url} does not answer like S3; "
            "give the address of its API, not that of a console"
        )
