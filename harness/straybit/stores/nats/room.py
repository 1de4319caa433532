"""What a NATS server tells an ordinary user about other subscribers, and about its room."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any

from nats.aio.client import Client
from nats.js import JetStreamContext, api
from nats.js.errors import APIError, NotFoundError

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.limits import Limit
from straybit.stores.listeners import Listener

MIN_RESERVATION_BYTES = 10_000
RESERVATION_STEP = 0.75

_CONNECTIONS = "$SYS.REQ.ACCOUNT.PING.CONNZ"
_Json = Mapping[str, Any]


async def find_streams(jetstream: JetStreamContext, subject: str) -> list[Listener]:
    """Return a stream that would store the messages of a subject."""
    try:
        name = await jetstream.find_stream_name_by_subject(subject)
    except NotFoundError:
        return []
    effect = f"the stream {name} would store straybit's messages, such as those to {subject}"
    return [Listener("", effect, "Narrow its `subjects`, or log in to another account")]


async def find_subscribers(
    client: Client, subject: str, *, server_id: str, timeout_s: float
) -> list[Listener]:
    """Return the clients of one server that subscribe to a subject. All servers answer."""
    question = json.dumps({"filter_subject": subject}).encode()
    inbox = await client.subscribe(client.new_inbox())
    await client.publish(_CONNECTIONS, question, reply=inbox.subject)
    reply: _Json = {}
    while reply.get("server", {}).get("id") != server_id:
        message = await inbox.next_msg(timeout_s)
        if not message.data:  # the status "no responders"
            raise RefusedError("the server does not list the connections of an account")
        reply = json.loads(message.data)
    await inbox.unsubscribe()
    if "data" not in reply:
        raise RefusedError(f"the server lists no connections: {reply.get('error')}")
    names = [one.get("name") or one["ip"] for one in reply["data"].get("connections") or ()]
    remedy = "Narrow the wildcard that it subscribes to, or log in to another account"
    return [
        Listener(name, f"the client {name} would get straybit's messages", remedy) for name in names
    ]


async def read_usage(client: Client, *, replicas: int, timeout_s: float) -> _Json:
    """Return the usage and the limits of the account, or of its tier for this many replicas."""
    reply = await client.request("$JS.API.INFO", timeout=timeout_s)
    account: _Json = json.loads(reply.data)
    if "error" in account:
        raise APIError.from_error(account["error"])
    tier: _Json = account.get("tiers", {}).get(f"R{replicas}", account)
    return tier


def account_limits(usage: _Json, storage: str) -> Iterator[Limit]:
    """Yield the account's limit. What its streams have reserved counts as used."""
    kind, setting = ("memory", "max_mem") if storage == "memory" else ("storage", "max_file")
    if (size := usage["limits"][f"max_{kind}"]) >= 0:
        used = max(usage[kind], usage.get(f"reserved_{kind}", 0))
        yield Limit(f"the account's {setting}", size, used)


async def find_reservable(jetstream: JetStreamContext, stream: api.StreamConfig, most: int) -> int:
    """Return how many bytes the servers would reserve for a stream, up to `most`.

    Only the system's account may ask for their limits. But they refuse a stream whose `max_bytes`
    they cannot reserve. So this asks for less and less, and removes the one that it gets.
    """
    assert stream.name is not None
    with suppress(NotFoundError):  # an earlier attempt may have timed out
        await jetstream.delete_stream(stream.name)
    size = most
    while size >= MIN_RESERVATION_BYTES:
        try:
            await jetstream.add_stream(replace(stream, max_bytes=size))
        except APIError as error:
            if "insufficient" not in (error.description or ""):
                raise
            size = int(size * RESERVATION_STEP)
        else:
            await jetstream.delete_stream(stream.name)
            return size
    return 0
