"""Commands that print stored data, for the official images of databases.

A wire names its function as `state_command`.

This module does no I/O.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable, Iterator, Sequence

from straybit.capture.message_names import general_name
from straybit.capture.messages import CapturedMessage
from straybit_faults.operation import OperationKind

_REDIS_READERS = {
    r"SET\w*|INCR\w*|DECR\w*|APPEND": "get {}",
    r"HM?SET\w*|HINCR\w*": "hvals {}",
    r"[LR]PUSH": "lrange {} 0 -1",
    r"SADD": "smembers {}",
    r"ZADD|ZINCRBY": "zrange {} 0 -1 withscores",
}
_STARTUP_HEAD = 8
"""Size of the length and the version in PostgreSQL's first message."""
_TABLE = re.compile(r"""[\w"`][\w."`]*""")


def _targets(requests: Iterable[CapturedMessage]) -> list[str]:
    operations = (request.operation for request in requests)
    names = (
        operation.resource for operation in operations if operation.kind is OperationKind.WRITE
    )
    return list(dict.fromkeys(filter(_TABLE.fullmatch, names)))


def _selects(requests: Iterable[CapturedMessage]) -> Iterator[str]:
    for table in _targets(requests):
        label = re.sub(r"[\"`]", "", table)
        yield f"select '{label}', t.* from {table} t"


def for_postgres(requests: Sequence[CapturedMessage]) -> str:
    """Return a command that prints the tables that were written, or an empty string."""
    options = " ".join(f"-c {_in_double_quotes(query)}" for query in _selects(requests))
    return options and f"psql {_postgres_login(requests)} -At {options}"


def _postgres_login(requests: Sequence[CapturedMessage]) -> str:
    """Return the application's user and database, or else those of the official image."""
    for request in requests:
        if request.kind == "startup":
            words = request.data[_STARTUP_HEAD:].decode(errors="replace").split("\0")
            settings = dict(zip(words[::2], words[1::2], strict=False))
            user = settings.get("user", "postgres")
            return shlex.join(["-U", user, "-d", settings.get("database", user)])
    return '-U "${POSTGRES_USER:-postgres}" $POSTGRES_DB'


def for_mysql(requests: Sequence[CapturedMessage]) -> str:
    """Return a command that prints the tables that were written, or an empty string."""
    queries = "; ".join(_selects(requests))
    return queries and (
        "MYSQL_PWD=${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD} "
        "$(command -v mariadb || command -v mysql) -uroot -N "
        f"${{MARIADB_DATABASE:-$MYSQL_DATABASE}} -e {_in_double_quotes(queries)}"
    )


def for_mongodb(requests: Sequence[CapturedMessage]) -> str:
    """Return a command that prints the collections that were written, or an empty string."""
    statements = []
    for name in _targets(requests):
        if "." not in name:  # a bulk write names no collection
            continue
        database, _, collection = map(json.dumps, name.partition("."))
        documents = f"db.getSiblingDB({database}).getCollection({collection}).find()"
        statements.append(f"{documents}.forEach(d => print({collection}, JSON.stringify(d)))")
    return f"mongosh --quiet --eval {shlex.quote('; '.join(statements))}" if statements else ""


def for_redis(requests: Sequence[CapturedMessage]) -> str:
    """Return a command that prints the keys that were written, or an empty string."""
    loops = {}
    queues = {
        general_name(request.identity).partition(" ")[2]
        for request in requests
        if request.operation.kind is OperationKind.FETCH
    }
    for request in requests:
        verb, _, pattern = general_name(request.identity).partition(" ")
        for verbs, reader in _REDIS_READERS.items():
            if pattern and pattern not in queues and re.fullmatch(verbs, verb, re.IGNORECASE):
                read = reader.format('"$k"')
                loops[pattern] = (
                    f"redis-cli --scan --pattern {shlex.quote(pattern)} | while read -r k; do "
                    f"redis-cli {read} | awk -v k=\"$k\" '{{print k, $0}}'; done"
                )
    return "; ".join(loops.values())


def _in_double_quotes(text: str) -> str:
    return '"' + re.sub(r'(["`$\\])', r"\\\1", text) + '"'
