"""What the commands of Redis and Valkey do."""

from __future__ import annotations

from straybit_faults.about import WholeMessage
from straybit_faults.operation import CallPart, OperationKind, TransactionStatus, WireOperation
from straybit_faults.wire import Direction

READ_ONLY = frozenset(
    """
    ARCOUNT ARGET ARGETRANGE ARGREP ARINFO ARLASTITEMS ARLEN ARMGET ARNEXT AROP ARSCAN BITCOUNT
    BITFIELD_RO BITPOS DBSIZE DIGEST DUMP EVALSHA_RO EVAL_RO EXISTS EXPIRETIME FCALL_RO GEODIST
    GEOHASH GEOPOS GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH GET GETBIT GETRANGE HEXISTS
    HEXPIRETIME HGET HGETALL HKEYS HLEN HMGET HPEXPIRETIME HPTTL HRANDFIELD HSCAN HSTRLEN HTTL
    HVALS KEYS LCS LINDEX LLEN LOLWUT LPOS LRANGE MGET PEXPIRETIME PFCOUNT PTTL RANDOMKEY SCAN
    SCARD SDIFF SINTER SINTERCARD SISMEMBER SMEMBERS SMISMEMBER SORT_RO SRANDMEMBER SSCAN STRLEN
    SUBSTR SUNION TOUCH TTL TYPE VCARD VDIM VEMB VGETATTR VINFO VISMEMBER VLINKS VRANDMEMBER
    VRANGE VSIM XLEN XPENDING XRANGE XREAD XREVRANGE ZCARD ZCOUNT ZDIFF ZINTER ZINTERCARD
    ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANK ZREVRANGE ZREVRANGEBYLEX
    ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION
    """.split()  # noqa: SIM905 - a literal list would take a line for each word
)
"""The commands that have the flag `readonly` in the reply of Redis 8.8 to `COMMAND`."""

WRITING = frozenset(
    """
    APPEND ARDEL ARDELRANGE ARINSERT ARMSET ARRING ARSEEK ARSET BITFIELD BITOP BLMOVE BLMPOP BLPOP
    BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN COPY DECR DECRBY DEL DELEX EXPIRE EXPIREAT FLUSHALL
    FLUSHDB GEOADD GEORADIUS GEORADIUSBYMEMBER GEOSEARCHSTORE GETDEL GETEX GETSET HDEL HEXPIRE
    HEXPIREAT HGETDEL HGETEX HINCRBY HINCRBYFLOAT HMSET HPERSIST HPEXPIRE HPEXPIREAT HSET HSETEX
    HSETNX INCR INCRBY INCRBYFLOAT INCREX LINSERT LMOVE LMPOP LPOP LPUSH LPUSHX LREM LSET LTRIM
    MIGRATE MOVE MSET MSETEX MSETNX PERSIST PEXPIRE PEXPIREAT PFADD PFDEBUG PFMERGE PSETEX RENAME
    RENAMENX RESTORE RESTORE-ASKING RPOP RPOPLPUSH RPUSH RPUSHX SADD SDIFFSTORE SET SETBIT SETEX
    SETNX SETRANGE SINTERSTORE SMOVE SORT SPOP SREM SUNIONSTORE SWAPDB TRIMSLOTS UNLINK VADD VREM
    VSETATTR XACK XACKDEL XADD XAUTOCLAIM XCFGSET XCLAIM XDEL XDELEX XIDMPRECORD XNACK XREADGROUP
    XSETID XTRIM ZADD ZDIFFSTORE ZINCRBY ZINTERSTORE ZMPOP ZPOPMAX ZPOPMIN ZRANGESTORE ZREM
    ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE ZUNIONSTORE
    """.split()  # noqa: SIM905 - a literal list would take a line for each word
)
"""Those with the flag `write`. Scripts have neither flag."""


def _each(commands: str, operation: WireOperation) -> dict[str, WireOperation]:
    return dict.fromkeys(commands.split(), operation)


_FETCH = WireOperation(OperationKind.FETCH)
_SETUP = WireOperation(OperationKind.SETUP)

_OPERATIONS = {
    **dict.fromkeys(READ_ONLY, WireOperation(OperationKind.READ)),
    **dict.fromkeys(WRITING, WireOperation(OperationKind.WRITE)),
    # The following rows say more than the flags do.
    **_each("OBJECT XINFO", WireOperation(OperationKind.READ)),  # their subcommands have the flag
    **_each(
        "DEL UNLINK HDEL LREM SREM XDEL ZREM", WireOperation(OperationKind.WRITE, removes=True)
    ),
    **_each("LPUSH LPUSHX RPUSH RPUSHX PUBLISH SPUBLISH", WireOperation(OperationKind.PUBLISH)),
    **_each("LPOP RPOP LMPOP LMOVE RPOPLPUSH ZPOPMIN ZPOPMAX ZMPOP", _FETCH),
    **_each("BLPOP BRPOP BLMPOP BLMOVE BRPOPLPUSH BZPOPMIN BZPOPMAX BZMPOP", _FETCH),
    **_each("XREAD XREADGROUP", _FETCH),
    **_each("XACK XACKDEL", WireOperation(OperationKind.ACKNOWLEDGE, removes=True)),
    "XADD": WireOperation(OperationKind.PUBLISH, keeps=True),
    "LRANGE": WireOperation(OperationKind.READ, keeps=True),
    "MULTI": WireOperation(OperationKind.BEGIN),
    "EXEC": WireOperation(OperationKind.COMMIT),
    "DISCARD": WireOperation(OperationKind.ROLLBACK),
    **_each("WATCH UNWATCH RESET PING INFO COMMAND CONFIG TIME QUIT SCRIPT", _SETUP),
    **_each("SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE", _SETUP),
}


def resp_operation(message: WholeMessage) -> WireOperation:
    """Return the operation of a command, of the command behind a reply, or of a push message."""
    command = message.identity.partition(" ")[0]
    operation = _OPERATIONS.get(command, WireOperation())
    if message.kind == "push" and operation is not _SETUP:
        return WireOperation(OperationKind.DELIVER)
    return operation


def resp_part(message: WholeMessage) -> CallPart:
    """Return the place of a message. Each command gets one reply, in order."""
    if message.direction is Direction.UP:
        return CallPart(begins=True, awaits_reply=True)
    return CallPart(ends_reply=True)


def resp_transaction(reply: WholeMessage) -> TransactionStatus | None:
    """Return what the reply to EXEC says. An error among its items undoes nothing."""
    if reply.identity != "EXEC":
        return None
    is_aborted = reply.data.startswith((b"-EXECABORT", b"*-1", b"_"))
    return TransactionStatus.FAILED if is_aborted else TransactionStatus.IDLE
