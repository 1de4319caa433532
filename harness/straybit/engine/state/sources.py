"""Readers of a system's state: Redis, PostgreSQL, S3, folders, or any command's output.

Each reader returns facts by name, which `facts.py` compares.
Each fact is as small as possible, such as one field of a row or key,
so that ignoring a timestamp hides nothing else.
"""

from __future__ import annotations

import bz2
import gc
import gzip
import lzma
import os
import re
import stat
import subprocess
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from functools import partial
from importlib import import_module
from io import BytesIO
from itertools import chain, islice
from pathlib import Path
from pkgutil import resolve_name
from types import ModuleType
from typing import IO, Any, overload
from urllib.parse import parse_qs, urlsplit

import msgspec

from straybit.engine.state.facts import FactValue, StateError, StoredFacts
from straybit.engine.state.large import (
    BLOCK_BYTES,
    CHUNK_BYTES,
    LARGE_BYTES,
    LargeContent,
    digest_fact,
)
from straybit.engine.state.lines import number_lines
from straybit.quoting import gate
from straybit.quoting.tracebacks import exception_in
from straybit_faults.values import about_wire, known_schemes
from straybit_faults.wires.snapshot import data_at

Source = Callable[[], StoredFacts]

_MEMBERS = msgspec.json.Decoder(dict[str, msgspec.Raw])

MAX_FACTS = 200_000
"""Maximum number of facts. Reading more after each repetition would take longer than the test."""

TIMEOUT_S = 30.0
"""Time limit for a command, and for each reply from a server."""

MAX_CONTENT_BYTES = 33_554_432
"""Number of bytes in a folder whose content is compared.

The rest is compared by the digests of its blocks.
"""

MAX_STREAMED_FILES = 16
"""Number of large files in a folder that are compared as streams. Each keeps a file open."""

_SNAPSHOT_CHECKSUM_BYTES = 8


_Where = str | Path | Callable[[], Mapping[Any, object]]


@overload
def source_of(where: _Where) -> Callable[[], Mapping[str, str | bytes]]: ...
@overload
def source_of(where: _Where, *, streams: bool) -> Source: ...
def source_of(where: _Where, *, streams: bool = False) -> Source:
    """Return a function that reads the state, or raises StateError.

    `where` is a URL (`redis:`, `postgresql:` or `s3:`), a folder (a path,
    or text with a `/` at its end),
    a shell command, or any function that returns a mapping.
    With `streams`, a large file in a folder is a `LargeContent`, which cannot leave this process.
    """
    if callable(where):
        return lambda: {str(name): _text(value) for name, value in where().items()}
    gate.learn_from_text(str(where))
    shown = gate.quote_address(str(where))

    def state() -> StoredFacts:
        try:
            facts = dict(islice(_read(where, streams=streams), MAX_FACTS))
        except Exception as error:  # each client library has its own exception types
            reason = " ".join(str(error).split()) or type(error).__name__
            raise StateError(f"cannot read the state from {shown}: {gate.quote(reason)}") from error
        if len(facts) == MAX_FACTS:
            raise StateError(f"{shown} has more than {MAX_FACTS} facts; name a smaller part of it")
        return facts

    return state


def _read(where: str | Path, *, streams: bool) -> Iterator[tuple[str, FactValue]]:
    """Yield the facts of a folder, a server or a command."""
    if isinstance(where, Path):
        return folder_state(where, streams=streams)
    # SQLAlchemy adds the name of a driver to the scheme, as in postgresql+psycopg://.
    if url := re.fullmatch(r"(\w+)(?:\+\w+)?(://\S+)", where):
        scheme, rest = url.groups()
        read = _reader_of(scheme.lower())
        return read(scheme + rest)
    # A command may also end with a slash, as in `ls out/`.
    may_be_folder = " " not in where or os.path.isdir(where)  # noqa: PTH112 - never raises
    if where.endswith("/") and may_be_folder:
        return folder_state(Path(where), streams=streams)
    return command_state(where)


def _reader_of(scheme: str) -> Callable[[str], Iterator[tuple[str, str | bytes]]]:
    """Return the state reader for a URL scheme, as declared by the scheme's wire.

    Raises StateError.
    """
    if scheme == "s3":
        return s3_state
    wire, _ = known_schemes().get(scheme, ("", 0))
    reader = about_wire(wire).state if wire else ""
    if not reader:
        raise StateError(f"{scheme}: URLs cannot be read; use a command that prints the data")
    read: Callable[[str], Iterator[tuple[str, str | bytes]]] = resolve_name(reader)
    return read


def _import_library(*names: str) -> ModuleType:
    """Import the first of those packages that is installed in the user's environment."""
    for name in names:
        with suppress(ImportError):
            return import_module(name)
    raise StateError(f"this needs the package {names[0]}: pip install {names[0]}")


def _text(value: object) -> str:
    return value.decode("utf-8", "backslashreplace") if isinstance(value, bytes) else str(value)


def _members(text: str | bytes) -> dict[str, str]:
    """Return the members of a JSON object as text. Raises MsgspecError for anything else.

    They are not parsed, because a float would round 0.1234567890123456789.
    """
    return {name: _text(bytes(value)).strip() for name, value in _MEMBERS.decode(text).items()}


# -- Redis and Valkey ------------------------------------------------------------------------------


def _dump(client: Any, key: bytes) -> object:  # noqa: ANN401 - the user's library
    return client.dump(key)


_READERS_BY_TYPE: dict[bytes, Callable[[Any, bytes], object]] = {
    b"string": lambda client, key: client.get(key),
    b"hash": lambda client, key: client.hgetall(key),
    b"list": lambda client, key: client.lrange(key, 0, -1),
    b"set": lambda client, key: client.smembers(key),
    b"zset": lambda client, key: client.zrange(key, 0, -1, withscores=True),
    b"stream": lambda client, key: client.xrange(key),
}


def redis_state(url: str) -> Iterator[tuple[str, str]]:
    """Yield each field and element of each key in Redis or Valkey, and whether the key expires."""
    library = _import_library("redis", "valkey")
    redis_url = re.sub("^valkey", "redis", url)
    with closing(library.from_url(redis_url, socket_timeout=TIMEOUT_S)) as client:
        keys = sorted(set(client.scan_iter(count=1_000)))
        pipeline = client.pipeline(transaction=False)
        for key in keys:
            pipeline.type(key)
        key_types = pipeline.execute()
        for key, key_type in zip(keys, key_types, strict=True):
            read_value = _READERS_BY_TYPE.get(key_type, _dump)
            read_value(pipeline, key)
            pipeline.ttl(key)
        replies = pipeline.execute()
    for key, value, ttl in zip(keys, replies[::2], replies[1::2], strict=True):
        for name, element in _elements(value):
            yield f"{_text(key)} {name}".rstrip(), element
        if ttl >= 0:
            yield f"{_text(key)} expires", "yes"


def _elements(value: object) -> Iterator[tuple[str, str]]:
    match value:
        case dict():
            yield from ((_text(name), _text(item)) for name, item in value.items())
        case set():
            yield from ((_text(member), "member") for member in value)
        case list():
            yield from ((str(index), _text(item)) for index, item in enumerate(value))
        case _:
            yield "", _text(value)


# -- PostgreSQL ------------------------------------------------------------------------------------

_TABLES = """
SELECT c.oid::regclass::text, ARRAY(
    SELECT a.attname::text
    FROM pg_index i JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY(i.indkey)
    WHERE i.indrelid = c.oid AND i.indisprimary ORDER BY a.attnum)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition
    AND n.nspname !~ '^pg_|^information_schema$'
ORDER BY 1
"""


def postgres_state(url: str) -> Iterator[tuple[str, str]]:
    """Yield every column of every row, by table and primary key, and the number of rows.

    If the test has an open transaction in that database, read through it, so that uncommitted rows
    are included.
    """
    with _postgres_cursor(url) as cursor:
        cursor.execute(_TABLES)
        for table, keys in cursor.fetchall():
            # The cast to regclass has quoted the table's name.
            cursor.execute(f"SELECT to_jsonb(t.*)::text FROM {table} t ORDER BY 1")
            rows = [_members(text) for (text,) in cursor.fetchall()]
            yield f"{table}: rows", str(len(rows))
            for number, row in enumerate(rows, 1):
                name = " ".join(row[key].strip('"') for key in keys) if keys else f"row {number}"
                yield from ((f"{table} {name}: {column}", value) for column, value in row.items())


@contextmanager
def _postgres_cursor(url: str) -> Iterator[Any]:
    """Yield a cursor of this process's open transaction in that database, or else a new one."""
    library = _import_library("psycopg", "psycopg2")
    transactions = _open_transactions(library)
    if transactions and all(_has_address(connection, url) for connection in transactions):
        # Don't connect: the URL may lack the password.
        with _borrowed_cursor(library, _prefer_writer(library, transactions)) as cursor:
            yield cursor
        return

    with closing(library.connect(url)) as own, own.cursor() as own_cursor:
        own_cursor.execute(
            f"SET statement_timeout = {TIMEOUT_S * 1000:.0f}; "
            "SET default_transaction_read_only = on"
        )
        # A test may reach the same server by another name, or through a link.
        own_cursor.execute(_SERVER_START)
        server_start = own_cursor.fetchone()[0]
        in_database = [
            connection
            for connection in transactions
            if connection.info.dbname == own.info.dbname
            and _ask(library, connection, _SERVER_START) == server_start
        ]
        if not in_database:
            yield own_cursor
            return
    with _borrowed_cursor(library, _prefer_writer(library, in_database)) as cursor:
        yield cursor


@contextmanager
def _borrowed_cursor(library: ModuleType, connection: Any) -> Iterator[Any]:  # noqa: ANN401 - the user's library
    """Yield a cursor of a test's connection, and leave its transaction as it was."""
    if library.__name__ == "psycopg":
        plain_rows = {"row_factory": library.rows.tuple_row}
    else:
        plain_rows = {"cursor_factory": library.extensions.cursor}
    with connection.cursor(**plain_rows) as cursor:
        cursor.execute("SAVEPOINT straybit")
        try:
            yield cursor
        finally:
            cursor.execute("ROLLBACK TO SAVEPOINT straybit; RELEASE SAVEPOINT straybit")


def _ask(library: ModuleType, connection: Any, query: str) -> object:  # noqa: ANN401 - the user's library
    """Return the only value of a query on a test's connection; None if the query fails."""
    with suppress(library.Error), _borrowed_cursor(library, connection) as cursor:
        cursor.execute(query)
        return cursor.fetchone()[0]
    return None


def _prefer_writer(library: ModuleType, connections: list[Any]) -> Any:  # noqa: ANN401 - the user's library
    """Return a connection whose transaction has written something, or else the first one."""
    if len(connections) > 1:
        for connection in connections:
            if _ask(library, connection, _HAS_WRITTEN):
                return connection
    return connections[0]


def _has_address(connection: Any, url: str) -> bool:  # noqa: ANN401 - the user's library
    """Return whether a connection has exactly the host, port and database of a URL."""
    info = connection.info
    parts = urlsplit(url)
    addresses = {f"{info.host}:{info.port}"}
    if info.port == _POSTGRES_PORT:
        addresses.add(info.host)
    return parts.netloc.rpartition("@")[2] in addresses and parts.path == f"/{info.dbname}"


def _open_transactions(library: ModuleType) -> list[Any]:
    """Return the connections of this process that are idle in a transaction."""
    is_psycopg3 = library.__name__ == "psycopg"
    connection_type = library.Connection if is_psycopg3 else library.extensions.connection
    connections = []
    for candidate in gc.get_objects():
        # `isinstance` would read `__class__`, which makes lazy proxies load.
        is_open = issubclass(type(candidate), connection_type) and not candidate.closed
        if is_open and candidate.info.transaction_status == _IN_TRANSACTION:
            connections.append(candidate)
    return connections


_SERVER_START = "SELECT extract(epoch FROM pg_postmaster_start_time())::text"
"""Identifies a server, by the microsecond at which it started."""

_HAS_WRITTEN = "SELECT txid_current_if_assigned() IS NOT NULL"

_POSTGRES_PORT = 5432

_IN_TRANSACTION = 2
"""PQTRANS_INTRANS of libpq."""


# -- S3 --------------------------------------------------------------------------------------------


def s3_state(url: str) -> Iterator[tuple[str, str]]:
    """Yield ETag, size, type and metadata of the objects in `s3://BUCKET/PREFIX?endpoint=URL`."""
    parts = urlsplit(url)
    bucket = parts.netloc
    endpoint = parse_qs(parts.query).get("endpoint", [None])[0]
    client = _import_library("boto3").client("s3", endpoint_url=endpoint)
    paginator = client.get_paginator("list_objects_v2")
    for page in paginator.paginate(Bucket=bucket, Prefix=parts.path.lstrip("/")):
        for listed in page.get("Contents", []):
            key = listed["Key"]
            head = client.head_object(Bucket=bucket, Key=key)
            properties = {name: head.get(name) for name in _S3_PROPERTIES}
            for name, value in (properties | head["Metadata"]).items():
                yield f"{key}: {name}", str(value)


_S3_PROPERTIES = ("ETag", "ContentLength", "ContentType", "ContentEncoding")


# -- folders ---------------------------------------------------------------------------------------


def folder_state(top: Path, *, streams: bool = False) -> Iterator[tuple[str, FactValue]]:
    """Yield the content, mode and modification time of every file, and the target of every link."""
    bytes_left = MAX_CONTENT_BYTES
    streams_left = MAX_STREAMED_FILES if streams else 0
    for path in sorted(top.rglob("*")):
        name = str(path.relative_to(top))
        status = path.lstat()
        yield f"{name}: mode", stat.filemode(status.st_mode)
        if stat.S_ISREG(status.st_mode):
            # The time is compared only if it is equal in all runs, as when it is copied.
            yield f"{name}: time", str(status.st_mtime_ns)
            facts = _file_facts(name, path, bytes_left, streams=streams_left > 0)
            yield from facts
            streams_left -= sum(isinstance(value, LargeContent) for _, value in facts)
            bytes_left = max(0, bytes_left - sum(len(value) for _, value in facts))
        elif path.is_symlink():
            yield name, f"link to {path.readlink()}"


def _file_facts(
    name: str, path: Path, max_bytes: int, *, streams: bool
) -> list[tuple[str, FactValue]]:
    """Return the facts about a file's content.

    Compressed files are decompressed first: one varying line would change all later bytes.
    """
    read = _stream_if_large if streams else _blocks
    with path.open("rb") as file:
        start = file.read(6)
    for magic, open_compressed in _COMPRESSED.items():
        if start.startswith(magic):
            # A damaged file is compared as it is.
            with suppress(OSError, EOFError, zlib.error, lzma.LZMAError):
                return list(islice(read(name, open_compressed(path), max_bytes), MAX_FACTS))
    return list(read(name, path.open("rb"), max_bytes))


_COMPRESSED: dict[bytes, Callable[[Path], Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ": lzma.open,
}


def _stream_if_large(name: str, file: IO[bytes], max_bytes: int) -> Iterator[tuple[str, FactValue]]:
    """Yield a copy of a large file, or the facts about a small one. Then close it."""
    with file:
        start = file.read(LARGE_BYTES + 1)
        if len(start) <= LARGE_BYTES:
            yield from _blocks(name, BytesIO(start), max_bytes)
            return
        is_text = _is_text(start)
        header_size = 0 if is_text else data_at(start)
        chunks: Iterator[bytes] = chain(
            [start[header_size:]], iter(partial(file.read, CHUNK_BYTES), b"")
        )
        if header_size:
            chunks = _without_last(_SNAPSHOT_CHECKSUM_BYTES, chunks)
        yield name, LargeContent.of(chunks, is_text=is_text, head_bytes=max_bytes)


def _without_last(count: int, chunks: Iterator[bytes]) -> Iterator[bytes]:
    held = b""
    for chunk in chunks:
        data = held + chunk
        held = data[-count:]
        yield data[:-count]


def _blocks(name: str, file: IO[bytes], max_bytes: int) -> Iterator[tuple[str, FactValue]]:
    """Yield the first `max_bytes` of a file and the digests of later blocks, then close it."""
    with file:
        if max_bytes:
            content = file.read(max_bytes)
            yield name, _text(content) if _is_text(content) else _strip_snapshot(content)
        while block := file.read(BLOCK_BYTES):
            yield digest_fact(name, file.tell() - len(block), block)


def _is_text(content: bytes) -> bool:
    """Return whether the content is text, even if a flip put a control character into it."""
    start = content[:BLOCK_BYTES]
    control_count = len(start) - len(start.translate(None, _CONTROLS))
    return control_count <= 1 + len(start) // 1_000


_CONTROLS = bytes({*range(32), 127} - {*b"\t\n\f\r\x1b"})


def _strip_snapshot(content: bytes) -> bytes:
    """Remove the header and the checksum of a Redis snapshot, which differ in every run."""
    start = data_at(content)
    return content[start:-_SNAPSHOT_CHECKSUM_BYTES] if start else content


# -- commands --------------------------------------------------------------------------------------


def command_state(command: str) -> Iterator[tuple[str, str]]:
    """Yield what a shell command prints: the members of a JSON object, or else its lines."""
    run = subprocess.run(command, shell=True, capture_output=True, timeout=TIMEOUT_S, check=False)
    if run.returncode:
        errors = _text(run.stderr).strip().splitlines()
        reason = f": {exception_in(errors) or errors[-1]}" if errors else ""
        raise StateError(f"exit code {run.returncode}{reason}")
    try:
        yield from _members(run.stdout).items()
    except (msgspec.MsgspecError, UnicodeDecodeError):
        # The extra line shows whether the last one was complete.
        yield from number_lines(f"{_text(run.stdout)}\n").items()
