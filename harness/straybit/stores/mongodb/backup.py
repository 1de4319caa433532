"""The parts of MongoDB's usual backup that depend on the server. This module does no I/O."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import Any

_LOGIN = '-u "$STRAYBIT_USER" -p "$STRAYBIT_PASSWORD" --authenticationDatabase {source}'
_LOCK = """\
trap 'mongosh "$@" --quiet --eval "db.fsyncUnlock()"' EXIT
mongosh "$@" --quiet --eval "db.fsyncLock()"  # a single server has no oplog, so writes must wait"""
_FOUND_SET = """\
mongosh "$@" --quiet --eval {script}"""
_INITIATE = (
    "try {{ rs.conf() }} catch {{ rs.initiate({config}) }}; while (!db.hello().primary) sleep(200)"
)
_MEMBER_KEYS = ("_id", "host", "arbiterOnly")


def backup_values(config: Mapping[str, Any] | None, auth_source: str | None) -> dict[str, str]:
    """`config` is that of its replica set. Without an `auth_source`, it needs no login."""
    login = _LOGIN.format(source=shlex.quote(auth_source)) if auth_source else ""
    common = {"login": login, "drop": "" if login else "--drop"}  # that would end its own login
    if config is None:
        return {**common, "lock": _LOCK, "oplog": "", "found_set": "", "replay": ""}
    members = [{key: one[key] for key in _MEMBER_KEYS if key in one} for one in config["members"]]
    script = _INITIATE.format(config=json.dumps({"_id": config["_id"], "members": members}))
    hosts = ",".join(member["host"] for member in members)
    whole_set = shlex.quote(f"{config['_id']}/{hosts}")
    return {
        **common,
        "lock": "",
        "oplog": "--oplog",
        "found_set": _FOUND_SET.format(script=shlex.quote(script)),
        "replay": f"--oplogReplay --host {whole_set}",
    }
