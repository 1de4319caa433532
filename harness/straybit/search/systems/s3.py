"""An S3 endpoint: test how each kind of client handles a flipped bit in uploads and downloads.

Only the content of objects is flipped.
A flip in a request's path or headers could reach somebody else's data.
"""

from __future__ import annotations

import random
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from typing import Self

from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.chaos.checkers.objects import WRONG
from straybit.chaos.faults.flips import BitFlip
from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.s3_clients import Reply
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.experiment.trials import TrialDriver
from straybit.search.ledger import Ledger
from straybit.search.ledger_client import LedgerClient
from straybit.search.systems.clients import HOST
from straybit.search.systems.programs import Program
from straybit.search.systems.s3_bucket import KEY_VARIABLES, BucketClient, find_keys, parse_endpoint
from straybit.target import Address, Answer, Host, Step, System
from straybit.targets.command import filled
from straybit_faults.flip import Flip

CLIENTS = {
    "default": "today-default",
    "signed-only": "today-signed",
    "crc32": "today-crc32",
    "sha256": "today-sha256",
    "content-md5": "2008-md5",
    "none": "today-off",
    "multipart": "today-default",
}
"""The mode of each client. Each client has its own link, `CLIENT:s3`."""
OBJECT_BYTES = 1024
_MESSAGES = (("up", "request", "PUT *"), ("down", "reply", "GET *"))
"""The direction, kind and identity of the messages that are flipped."""

RCLONE = Program(
    ("rclone",),
    "brew install rclone; or name your endpoint: straybit check s3 URL",
    oldest=(1, 65),
    newest=1,
)


class Endpoint(System):
    """An S3 endpoint under test.

    Each trial writes a new key to `bucket`, and appends the key to `keys`.
    `direct` is a client that bypasses the proxy and does not verify checksums.
    """

    is_stepped = True

    def __init__(
        self, host: Host, address: Address, direct: BucketClient, bucket: str, keys: list[str]
    ) -> None:
        self.backend = host
        self._direct = direct
        self._bucket = bucket
        self._keys = keys
        self._clients = {
            name: BucketClient(host.link(f"{name}:s3", address, "http1"), mode)
            for name, mode in CLIENTS.items()
        }
        self._body = payload(host.seed, "object", OBJECT_BYTES)
        self._ledger = Ledger()

    def driver(self) -> TrialDriver[Self]:
        """Return a driver that runs each trial on this endpoint, with a new key."""
        return TrialDriver(supply_system=self._with_new_key, budgets={"detected": 0.05})

    def steady(self) -> list[str]:
        """See System."""
        if self._direct.probe_bucket(self._bucket).ok:
            return []
        return ["the bucket cannot be listed"]

    def drive(self, link: str) -> Iterator[Answer]:
        """Write an object, and read it if that succeeded."""
        name = link.partition(":")[0]
        key = self._keys[-1]
        with closing(self._clients[name]) as client:
            checked = LedgerClient(client, self._ledger, bucket=self._bucket)
            reply = checked.put(key, self._body, multipart=name == "multipart")
            yield _as_answer(f"PUT /{self._bucket}/{key}", reply)
            if reply.ok:
                yield self._download(client)

    def reread(self) -> Iterator[Answer]:
        """Read the object directly, because the server may have stored a rejected upload."""
        yield self._download(self._direct)

    def go_on(self) -> Iterator[Step]:
        """Do nothing between requests."""
        yield None

    @contextmanager
    def _with_new_key(self) -> Iterator[Self]:
        self._keys.append(f"t{len(self._keys) + 1:03}")
        yield self

    def _download(self, client: BucketClient) -> Answer:
        key = self._keys[-1]
        read = LedgerClient(client, self._ledger, bucket=self._bucket).get(key)
        return _as_answer(f"GET /{self._bucket}/{key}", read.reply, read.verdict)


def _as_answer(request: str, reply: Reply, verdict: str = "") -> Answer:
    """Only a read has a `verdict`, which also covers a 404. Any other error counts as noticed."""
    is_explained = reply.status == 404 and verdict
    return Answer(
        request=request,
        wrong=WRONG.get(verdict, ""),
        noticed_by=reply.noticed_by if is_explained else reply.refusal,
        lost=reply.is_lost,
    )


def plan_objects(*, bits: int, seed: int, repeat: Flip | None = None) -> list[Flip]:
    """Return a control and `bits` flips for each client and direction, or only `repeat`.

    Raises ValueError if `repeat` is not in the content of an object.
    """
    chosen_bits = random.Random(seed).sample(range(8 * OBJECT_BYTES), bits + 1)
    flips: list[Flip] = []
    for client in CLIENTS:
        for direction, kind, identity in _MESSAGES:
            for number, bit in enumerate(chosen_bits):
                flip = BitFlip(
                    f"{client}:s3",
                    direction=direction,
                    message=kind,
                    identity=identity,
                    field="body",
                    bit=bit,
                    control=number == 0,
                )
                flips.append(flip)

    if repeat is None:
        return flips
    if _without_bit(repeat) not in map(_without_bit, flips):
        raise ValueError(f"{repeat} is not in the content of an object; use a flip from the report")
    return [repeat]


def _without_bit(flip: Flip) -> str:
    return str(flip).rpartition("/")[0]


@contextmanager
def open_endpoint(
    words: Sequence[str], settings: Mapping[str, str], allowlist: HostAllowlist, seed: int
) -> Iterator[tuple[str, Endpoint]]:
    """Yield the name of an endpoint, and the system with a new bucket there.

    `words` is either the endpoint's URL, or a server command with {port} and {folder} placeholders.
    If `words` is empty, rclone is started.
    `settings` are appended to the command as options. Raises ValueError and BackendError.
    """
    is_url = len(words) == 1 and re.search(r"://|:\d", words[0]) is not None
    if is_url and settings:
        raise ValueError("--set is for servers that straybit starts; leave it out")
    if words and not is_url and not any("{port}" in word for word in words):
        raise ValueError(
            "give the endpoint as http://HOST:PORT, or -- and a command that starts it on {port}"
        )
    name = words[0] if words else str(RCLONE)
    running = parse_endpoint(name, allowlist) if is_url else None

    with ExitStack() as stack:
        fork_server = ForkServer(["straybit.backends.processes.programs"])
        stack.callback(fork_server.close)
        host = stack.enter_context(closing(ProcessHost(fork_server, seed=seed)))
        address, wanted_bucket = running or ((HOST, host.port()), "")
        direct = stack.enter_context(closing(BucketClient(address, "today-signed")))
        if running is None:
            _start_server(host, words, settings, port=address[1], client=direct)
        bucket, keys = stack.enter_context(direct.new_bucket(wanted_bucket))
        yield name, Endpoint(host, address, direct, bucket, keys)


def _start_server(
    host: ProcessHost,
    words: Sequence[str],
    settings: Mapping[str, str],
    *,
    port: int,
    client: BucketClient,
) -> None:
    """Run the user's command, or rclone, and wait until it answers `client`."""
    words = words or (RCLONE.path, "serve", "s3", "--addr", f"{HOST}:{{port}}", "{folder}")
    command = [*filled(words, port=port, folder=host.folder)]
    command += [f"--{name}={value}" for name, value in settings.items()]

    access_key, secret_key = find_keys()
    environment = dict(zip(KEY_VARIABLES, (access_key, secret_key), strict=True))
    environment["RCLONE_AUTH_KEY"] = f'"{access_key},{secret_key}"'

    def is_ready() -> bool:
        return 0 < client.probe_bucket("straybit").status < 500

    host.run("s3", command, env=environment, ready=is_ready, errors="")
