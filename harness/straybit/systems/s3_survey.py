"""Check an S3 endpoint that runs already, or one that a command starts."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager

from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.check.safety import Permit
from straybit.journal.records import Table
from straybit.systems.clients import HOST
from straybit.systems.programs import Program
from straybit.systems.s3 import Endpoint
from straybit.systems.s3_bucket import VARIABLES, BucketClient, find_keys, parse_endpoint
from straybit.targets.command import filled

RCLONE = Program(("rclone",), "brew install rclone; or name your endpoint: straybit check s3 URL", (1, 65), 1)


@contextmanager
def open_endpoint(
    words: Sequence[str], settings: Mapping[str, str], permit: Permit, seed: int
) -> Iterator[tuple[str, Endpoint]]:
    """Yield the name of an endpoint, and the system with a new bucket there. Raises ValueError and BackendError.

    `words` are its URL, or a command with {port} and {folder}, or none for rclone. `settings` are added to a command.
    """
    is_running = len(words) == 1 and re.search(r"://|:\d", words[0]) is not None
    if is_running and settings:
        raise ValueError("--set is for servers that straybit starts; leave it out")
    if words and not is_running and not any("{port}" in word for word in words):
        raise ValueError("give the endpoint as http://HOST:PORT, or -- and a command that starts it on {port}")
    name = words[0] if words else str(RCLONE)
    with ExitStack() as stack:
        fork_server = stack.enter_context(closing(ForkServer(["straybit.backends.processes.programs"])))
        host = stack.enter_context(closing(ProcessHost(fork_server, seed=seed)))
        address, bucket = parse_endpoint(name, permit) if is_running else ((HOST, host.port()), "")
        direct = stack.enter_context(closing(BucketClient(address, "today-signed")))
        if not is_running:
            words = words or (RCLONE.path, "serve", "s3", "--addr", f"{HOST}:{{port}}", "{folder}")
            options = [f"--{key}={value}" for key, value in settings.items()]
            command = [*filled(words, port=address[1], folder=host.folder), *options]
            env = {**dict(zip(VARIABLES, find_keys(), strict=True)), "RCLONE_AUTH_KEY": '"{},{}"'.format(*find_keys())}
            host.run("s3", command, env=env, ready=lambda: 0 < direct.look_for("straybit").status < 500, errors="")
        yield name, Endpoint(host, address, direct, *stack.enter_context(direct.new_bucket(bucket)))


def describe_clients(name: str, table: Table) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    rows = [[*map(str, row)] for row in table.rows]
    stored = sum(row[1].startswith("STORED") for row in rows)
    returned = sum(row[2].startswith("RETURNED") for row in rows)
    yield f"{name}: of {len(rows)} kinds of clients, {stored} had damage stored, and {returned} had damage returned."
    yield ""
    width = max(len(row[1]) for row in (table.columns, *rows)) + 2
    yield from (f"{row[0]:<13}{row[1]:<{width}}{row[2]}" for row in (table.columns, *rows))
    yield ""
    yield from (
        f"{row[0]:<13}{row[3]}" for row in rows if not all(cell.startswith(("refused", "-")) for cell in row[1:3])
    )
