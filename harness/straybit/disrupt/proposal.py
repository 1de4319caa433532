"""Propose `state` commands for the tables and keys that a test has written.

This module does no I/O.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence

from straybit.capture.messages import CapturedMessage
from straybit.targets.compose.conversation import general_name, is_fetch, target_of, verb_of
from straybit.targets.compose.traffic import link_ends
from straybit_faults.wire import Direction

_SQL_WRITES = ("INSERT", "UPDATE", "REPLACE", "MERGE")
_MONGO_WRITES = ("insert", "update", "findAndModify")
_REDIS_READERS = {
    r"SET\w*|INCR\w*|DECR\w*|APPEND": "get {}",
    r"HM?SET\w*|HINCR\w*": "hvals {}",
    r"[LR]PUSH": "lrange {} 0 -1",
    r"SADD": "smembers {}",
    r"ZADD|ZINCRBY": "zrange {} 0 -1 withscores",
}
_PASSING = re.compile(r"session|cache|lock|token|csrf|heartbeat", re.IGNORECASE)
"""Names of data that is no result of an order."""
_STARTUP_HEAD = 8
"""Size of the length and the version in PostgreSQL's first message."""
_TABLE = re.compile(r"""[\w."`]+""")


def propose_state(run: Iterable[CapturedMessage]) -> dict[str, str]:
    """Return a command for each database, which runs in a container of its official image."""
    requests = defaultdict(list)
    for message in run:
        # A consumer may have asked for its job before the run began.
        is_wanted = message.direction is Direction.UP or is_fetch(message)
        if is_wanted and not _PASSING.search(target_of(message)):
            requests[link_ends(message.link)[1], message.wire].append(message)
    writers: dict[str, Callable[[Sequence[CapturedMessage]], str]] = {
        "postgres": _for_postgres,
        "mysql": _for_mysql,
        "mongodb": _for_mongodb,
        "resp": _for_redis,
    }
    commands = {
        service: writers[wire](messages)
        for (service, wire), messages in requests.items()
        if wire in writers
    }
    return {service: command for service, command in commands.items() if command}


def as_yaml(commands: dict[str, str]) -> str:
    """Return the lines for a compose file, in which `$$` is a dollar sign."""
    lines = ["x-straybit:", "  state:"]
    for service, command in commands.items():
        lines += [f"    {service}: >-", f"      {command.replace('$', '$$')}"]
    return "\n".join(lines)


def _targets(requests: Iterable[CapturedMessage], verbs: Sequence[str]) -> list[str]:
    names = (target_of(request) for request in requests if verb_of(request) in verbs)
    return list(dict.fromkeys(filter(_TABLE.fullmatch, names)))


def _selects(requests: Iterable[CapturedMessage]) -> Iterator[str]:
    for table in _targets(requests, _SQL_WRITES):
        label = re.sub(r"[\"`]", "", table)
        yield f"select '{label}', t.* from {table} t"


def _for_postgres(requests: Sequence[CapturedMessage]) -> str:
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


def _for_mysql(requests: Sequence[CapturedMessage]) -> str:
    queries = "; ".join(_selects(requests))
    return queries and (
        "MYSQL_PWD=${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD} "
        "$(command -v mariadb || command -v mysql) -uroot -N "
        f"${{MARIADB_DATABASE:-$MYSQL_DATABASE}} -e {_in_double_quotes(queries)}"
    )


def _for_mongodb(requests: Sequence[CapturedMessage]) -> str:
    statements = []
    for name in _targets(requests, _MONGO_WRITES):
        database, _, collection = map(json.dumps, name.partition("."))
        documents = f"db.getSiblingDB({database}).getCollection({collection}).find()"
        statements.append(f"{documents}.forEach(d => print({collection}, JSON.stringify(d)))")
    return f"mongosh --quiet --eval {shlex.quote('; '.join(statements))}" if statements else ""


def _for_redis(requests: Sequence[CapturedMessage]) -> str:
    loops = {}
    queues = {
        general_name(request.identity).partition(" ")[2]
        for request in requests
        if is_fetch(request)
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
