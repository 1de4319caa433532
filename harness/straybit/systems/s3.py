"""An S3 endpoint: test how each kind of client handles a flipped bit
in an upload and in a download.

Only the content of objects is flipped.
A flip in a request's path or headers could reach somebody else's data.
"""

from __future__ import annotations

import random
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager

from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.capture.allowlist import HostAllowlist
from straybit.journal.records import Table
from straybit.journal.records import Trial as Record
from straybit.outcome import Outcome
from straybit.systems.clients import HOST
from straybit.systems.programs import Program
from straybit.systems.s3_bucket import VARIABLES, BucketClient, find_keys, parse_endpoint
from straybit.target import Address, Answer, Host, Step, System
from straybit.targets.command import filled
from straybit.trial.flips import BitFlip
from straybit.trial.trial import Trial
from straybit.workload.ledger import payload
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction

CLIENTS = {
    **{
        "default": "today-default",
        "signed-only": "today-signed",
        "crc32": "today-crc32",
        "sha256": "today-sha256",
    },
    **{"content-md5": "2008-md5", "none": "today-off", "multipart": "today-default"},
}
"""The mode of each client, which is the caller of its own link."""
SIZE = 1024
_WAYS = (("up", "request", "PUT *"), ("down", "reply", "GET *"))
_WORDS = {
    Direction.UP: {
        Outcome.DETECTED: "refused",
        Outcome.NOTICED: "STORED, but noticed",
        Outcome.SILENT: "STORED",
    },
    Direction.DOWN: {Outcome.DETECTED: "refused", Outcome.SILENT: "RETURNED"},
}

RCLONE = Program(
    ("rclone",), "brew install rclone; or name your endpoint: straybit check s3 URL", (1, 65), 1
)


class Endpoint(System):
    """Writes a new key of `bucket` in each trial, and adds it to `keys`.

    `direct` reads without checks or a proxy.
    """

    is_stepped = True

    def __init__(
        self, host: Host, address: Address, direct: BucketClient, bucket: str, keys: list[str]
    ) -> None:
        self.backend, self._direct, self._bucket, self._keys = host, direct, bucket, keys
        self._clients = {
            name: BucketClient(host.link(f"{name}:s3", address, "http1"), mode)
            for name, mode in CLIENTS.items()
        }
        self._body, self._is_stored = payload(host.seed, "object", SIZE), False

    def steady(self) -> list[str]:
        """See System."""
        return [] if self._direct.look_for(self._bucket).ok else ["the bucket cannot be listed"]

    def drive(self, link: str) -> Iterator[Answer]:
        """Write an object, and read it if that succeeded."""
        name, key = link.partition(":")[0], self._keys[-1]
        with closing(self._clients[name]) as client:
            put = (client.put_in_parts if name == "multipart" else client.put)(
                self._bucket, key, self._body
            )
            self._is_stored = put.ok
            yield Answer(
                request=f"PUT /{self._bucket}/{key}", noticed_by=put.refusal, lost=put.is_lost
            )
            yield from self._get(client) if put.ok else ()

    def reread(self) -> Iterator[Answer]:
        """Read what the server holds: it may have stored an upload that it refused."""
        return self._get(self._direct)

    def go_on(self) -> Iterator[Step]:
        """Nothing happens between requests."""
        yield None

    def play(self, id: str, flip: Flip) -> Record:
        """Play one trial."""
        self._keys.append(id)
        return Trial(self, flip, id=id, budgets={"detected": 0.05}, raises=False).play()

    def _get(self, client: BucketClient) -> Iterator[Answer]:
        got, request = (
            client.get(self._bucket, self._keys[-1]),
            f"GET /{self._bucket}/{self._keys[-1]}",
        )
        wrong = (
            "returned other bytes than were written" if got.ok and got.body != self._body else ""
        )
        if self._is_stored or got.status != 404:
            yield Answer(request=request, wrong=wrong, noticed_by=got.refusal, lost=got.is_lost)


def plan_objects(*, bits: int, seed: int) -> list[Flip]:
    """Return a control and `bits` flips for each client and direction."""
    return [
        BitFlip(
            f"{name}:s3",
            direction=way,
            message=kind,
            identity=identity,
            field="body",
            bit=bit,
            control=not number,
        )
        for name in CLIENTS
        for way, kind, identity in _WAYS
        for number, bit in enumerate(random.Random(seed).sample(range(8 * SIZE), bits + 1))
    ]


def tabulate_clients(trials: Sequence[Record]) -> Table:
    """Return a row for each client, with the worst trial in each direction,
    and the command that repeats the worst.
    """
    cells: dict[str, dict[str, str]] = {name: {} for name in CLIENTS}
    for trial in sorted(
        trials, key=lambda one: (not one.flips[0].endswith("/control"), one.outcome.rank)
    ):
        flip = Flip.parse(trial.flips[0])
        by = "".join(f" ({name.rpartition(':')[2]})" for name in trial.detected_by[:1])
        if not (flip.control and trial.outcome is Outcome.MASKED):
            word = (
                "fails without a flip"
                if flip.control
                else _WORDS[flip.direction].get(trial.outcome, trial.outcome)
            )
            cells[flip.link.caller] = {
                flip.direction: f"{word}{by}",
                "repeat": trial.replay,
                **cells[flip.link.caller],
            }
    rows = tuple(
        (name, one.get("up", "-"), one.get("down", "-"), one["repeat"])
        for name, one in cells.items()
        if one
    )
    return Table(
        name="clients",
        columns=("client", "damaged upload", "damaged download", "repeat"),
        rows=rows,
    )


@contextmanager
def open_endpoint(
    words: Sequence[str], settings: Mapping[str, str], permit: HostAllowlist, seed: int
) -> Iterator[tuple[str, Endpoint]]:
    """Yield the name of an endpoint, and the system with a new bucket there.

    Raises ValueError and BackendError.
    `words` are its URL, or a command with {port} and {folder}, or none for rclone.
    `settings` are added to a command.
    """
    is_running = len(words) == 1 and re.search(r"://|:\d", words[0]) is not None
    if is_running and settings:
        raise ValueError("--set is for servers that straybit starts; leave it out")
    if words and not is_running and not any("{port}" in word for word in words):
        raise ValueError(
            "give the endpoint as http://HOST:PORT, or -- and a command that starts it on {port}"
        )
    name = words[0] if words else str(RCLONE)
    running = parse_endpoint(name, permit) if is_running else None
    with ExitStack() as stack:
        fork_server = stack.enter_context(
            closing(ForkServer(["straybit.backends.processes.programs"]))
        )
        host = stack.enter_context(closing(ProcessHost(fork_server, seed=seed)))
        address, bucket = running or ((HOST, host.port()), "")
        direct = stack.enter_context(closing(BucketClient(address, "today-signed")))
        if not is_running:
            words = words or (RCLONE.path, "serve", "s3", "--addr", f"{HOST}:{{port}}", "{folder}")
            options = [f"--{key}={value}" for key, value in settings.items()]
            command = [*filled(words, port=address[1], folder=host.folder), *options]
            env = {
                **dict(zip(VARIABLES, find_keys(), strict=True)),
                "RCLONE_AUTH_KEY": '"{},{}"'.format(*find_keys()),
            }
            host.run(
                "s3",
                command,
                env=env,
                ready=lambda: 0 < direct.look_for("straybit").status < 500,
                errors="",
            )
        yield name, Endpoint(host, address, direct, *stack.enter_context(direct.new_bucket(bucket)))


def describe_clients(name: str, table: Table) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    rows = [[*map(str, row)] for row in table.rows]
    stored = sum(row[1].startswith("STORED") for row in rows)
    returned = sum(row[2].startswith("RETURNED") for row in rows)
    yield (
        f"{name}: of {len(rows)} kinds of clients, {stored} had damage stored, "
        f"and {returned} had damage returned."
    )
    yield ""
    width = max(len(row[1]) for row in (table.columns, *rows)) + 2
    yield from (f"{row[0]:<13}{row[1]:<{width}}{row[2]}" for row in (table.columns, *rows))
    yield ""
    yield from (
        f"{row[0]:<13}{row[3]}"
        for row in rows
        if not all(cell.startswith(("refused", "-")) for cell in row[1:3])
    )
