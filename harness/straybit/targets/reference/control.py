"""A typed client for the control port of a node, with keep-alive, timeouts and one-line errors."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, TypeVar

import msgspec
import urllib3
from prometheus_client.parser import text_string_to_metric_families

from straybit.targets.reference.beliefs import Announcement, Entry
from straybit_faults.clock import RemoteClock

CONNECT_TIMEOUT_S = 1.0
REPLY_TIMEOUT_S = 2.0
"""Time limit for calls that a node answers at once.

A longer limit would only delay the error when a node hangs.
"""
SLOW_CALL_TIMEOUT_S = 10.0
"""Time limit for calls that may wait.

/stop waits for work in flight, and an exchange may wait for a peer that never answers.
"""

_T = TypeVar("_T")


class ControlError(RuntimeError):
    """A control call failed. The message is one line that names the node and the call."""


class NodeSilentError(ControlError):
    """The node did not answer: it is dead, paused or overloaded."""


class NodeRefusedError(ControlError):
    """The node answered with an error; `status` is its HTTP status."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message)
        self.status = status


class Health(msgspec.Struct, frozen=True):
    """The reply of /healthz; `state` is held, running or stopped."""

    name: str
    state: str


class View(msgspec.Struct, frozen=True):
    """One node's view of the cluster.

    - `now` is on the monotonic clock.
    - `marked` lists the peers that the node has marked as failed.
    - `originated` is what the node announces about itself; only members have it.
    - `busy` and `queued` count the exchanges that are running and waiting.
    - `exchanges` counts the finished exchanges by result: ok or failed.
    - `inflight` counts the requests that are being served.
    - `changed` lists the settings that a test or a fault has changed.
    - `unwritten` counts the log lines that could not be written.
    - `suspected` lists the storage nodes that this node tries last, because they failed recently.
    """

    name: str
    now: float
    state: str
    entries: dict[str, Entry]
    marked: tuple[str, ...] = ()
    originated: Announcement | None = None
    busy: int = 0
    queued: int = 0
    exchanges: dict[str, int] = {}
    inflight: int = 0
    changed: tuple[str, ...] = ()
    unwritten: int = 0
    suspected: tuple[str, ...] = ()


class Frame(msgspec.Struct, frozen=True):
    """A gossip frame that a node received.

    `crc` is the CRC32C of its raw bytes; `t` is on the monotonic clock.
    """

    seq: int
    t: float
    sender: str = msgspec.field(name="from")
    kind: str
    crc: int


class ReceivedFrames(msgspec.Struct, frozen=True):
    """Received frames, oldest first. Pass `next` as `since` in the next call."""

    next: int
    frames: tuple[Frame, ...]


class ExchangeResult(msgspec.Struct, frozen=True):
    """The result of an exchange."""

    ok: bool
    error: str | None = None


class StoredObject(msgspec.Struct, frozen=True):
    """An object on a storage node's own disk, or a bucket if `key` is empty."""

    bucket: str
    key: str
    size: int
    etag: str
    stamp: Any
    crc: int


class ObjectCopy(msgspec.Struct, frozen=True):
    """The version and the SHA-256 of an object, and whether it matches its stored checksums."""

    stamp: str = ""
    digest: str = ""
    is_sound: bool = False


class Scrubbed(msgspec.Struct, frozen=True):
    """The result of one scrubber pass: the numbers of files checked and found damaged."""

    looked: int
    damaged: int


class Mended(msgspec.Struct, frozen=True):
    """Whether all repairs are `done`, and how many keys or comparisons are still `waiting`."""

    done: bool
    waiting: int


class StoreHealth(msgspec.Struct, frozen=True):
    """A storage node's outstanding repairs.

    `damaged` counts the quarantined files that are not repaired yet.
    `waiting` counts the keys or comparisons that wait for repair.
    """

    damaged: int
    waiting: int


class MetricSample(msgspec.Struct, frozen=True):
    """One sample of /metrics."""

    name: str
    labels: dict[str, str]
    value: float


_HEALTH = msgspec.json.Decoder(Health)
_VIEW = msgspec.json.Decoder(View)
_FRAMES = msgspec.json.Decoder(ReceivedFrames)
_EXCHANGE = msgspec.json.Decoder(ExchangeResult)
_OBJECT_COPY = msgspec.json.Decoder(ObjectCopy)
_OBJECTS = msgspec.json.Decoder(list[StoredObject])
_DICT = msgspec.json.Decoder(dict[str, Any])
_SCRUBBED = msgspec.json.Decoder(Scrubbed)
_MENDED = msgspec.json.Decoder(Mended)
_STORE_HEALTH = msgspec.json.Decoder(StoreHealth)


class Control:
    """The control port of the node `name`.

    Thread-safe. Every call can raise ControlError.
    `answer_s` is the time limit for calls that the node answers at once.
    Times in replies are converted from `node_clock` to our own.
    Time limits and delays are multiplied by `slow_motion`.
    """

    def __init__(
        self, name: str, address: tuple[str, int], token: str, *, answer_s: float = REPLY_TIMEOUT_S
    ) -> None:
        self.name = name
        self.address = address
        self.token = token
        self.node_clock = RemoteClock()
        self.slow_motion = 1
        self._answer_s = answer_s
        self._pool = self._new_pool()

    def move(self, address: tuple[str, int]) -> None:
        """Use a new address, after the node was restarted."""
        old_pool = self._pool
        self.address = address
        self._pool = self._new_pool()
        old_pool.close()

    def _new_pool(self) -> urllib3.HTTPConnectionPool:
        return urllib3.HTTPConnectionPool(
            *self.address,
            maxsize=4,
            retries=False,
            headers={"Authorization": f"Bearer {self.token}"},
        )

    def healthz(self) -> Health:
        """Return the node's name and state."""
        return self._call("GET", "/healthz", _HEALTH)

    def metrics(self) -> list[MetricSample]:
        """Return every sample of /metrics."""
        text = self._send("GET", "/metrics").decode()
        samples = []
        for family in text_string_to_metric_families(text):
            for sample in family.samples:
                samples.append(MetricSample(sample.name, sample.labels, sample.value))
        return samples

    def metric(self, name: str, **labels: str) -> float:
        """Return the sum of the samples that have this name and at least these labels."""
        return sum(
            sample.value
            for sample in self.metrics()
            if sample.name == name and labels.items() <= sample.labels.items()
        )

    def view(self) -> View:
        """Return what the node knows about every member, and how busy it is."""
        view = self._call("GET", "/view", _VIEW)
        return msgspec.structs.replace(view, now=self.node_clock.from_monotonic(view.now))

    def frames(self, since: int = 0) -> ReceivedFrames:
        """Return the received frames, starting at number `since` (at most the last 4,096)."""
        received = self._call("GET", f"/frames?since={since}", _FRAMES)
        frames = tuple(
            msgspec.structs.replace(frame, t=self.node_clock.from_monotonic(frame.t))
            for frame in received.frames
        )
        return ReceivedFrames(received.next, frames)

    def exchange(self, peer: str) -> ExchangeResult:
        """Make the node exchange state with `peer` now, whether its timers are on or off."""
        return self._call("POST", "/exchange", _EXCHANGE, {"peer": peer}, SLOW_CALL_TIMEOUT_S)

    def round(self, peer: str | None = None) -> None:
        """Run one gossip round, with `peer` or with a peer that the node chooses."""
        self._send("POST", "/exchange", {"peer": peer}, SLOW_CALL_TIMEOUT_S)

    def heartbeat(self) -> None:
        """Trigger one heartbeat, which increases the member's own version and load."""
        self._send("POST", "/heartbeat", {})

    def ticks(self, on: bool) -> None:
        """Turn the node's timers on or off."""
        self._send("POST", "/ticks", {"on": on})

    def stop(self) -> None:
        """Stop all traffic between servers and all requests; return when the node has stopped."""
        self._send("POST", "/stop", {}, SLOW_CALL_TIMEOUT_S)

    def clear(self) -> None:
        """Clear all gossiped state of a stopped node.

        A node that is not stopped refuses with status 409.
        """
        self._send("POST", "/clear", {})

    def resume(self, contacts: list[str] | None = None) -> None:
        """Let the node run, with only `contacts` as its first peers (None: every member)."""
        self._send("POST", "/resume", {"contacts": contacts})

    def renew(self, variables: Mapping[str, str], separator: str) -> None:
        """Replace a node in a container with a new one; see `straybit_nodes.renewal`."""
        body = {"variables": dict(variables), "separator": separator}
        self._send("POST", "/renew", body, SLOW_CALL_TIMEOUT_S)

    def originate(self, status: int) -> None:
        """Make a member report a different status for itself."""
        self._send("POST", "/originate", {"status": status})

    def leave(self) -> None:
        """Make a gossip node announce that it is leaving, and stop; return when it has stopped."""
        self._send("POST", "/leave", {}, SLOW_CALL_TIMEOUT_S)

    def objects(self) -> list[StoredObject]:
        """Return the buckets and objects on a storage node's own disk."""
        return self._call("GET", "/objects", _OBJECTS)

    def rot(
        self, bucket: str, key: str, offset: int, bit: int | None, *, control: bool = False
    ) -> dict[str, Any]:
        """Flip one bit in a file on a storage node's disk, and return the byte before and after."""
        body = {"bucket": bucket, "key": key, "offset": offset, "bit": bit}
        body |= {"any_bit": bit is None, "control": control}
        return self._call("POST", "/rot", _DICT, body)

    def stored_copy(self, bucket: str, key: str) -> ObjectCopy:
        """Describe an object as it is on a storage node's disk."""
        return self._call("POST", "/stored", _OBJECT_COPY, {"bucket": bucket, "key": key})

    def served_copy(self, bucket: str, key: str) -> ObjectCopy:
        """Make a storage node read an object as it does for a GET, with all its defences."""
        body = {"bucket": bucket, "key": key}
        return self._call("POST", "/served", _OBJECT_COPY, body, wait_s=SLOW_CALL_TIMEOUT_S)

    def disk(self, *, delay_ms: int = 0, free: int = -1) -> dict[str, Any]:
        """Slow down a storage node's disk, or leave only `free` bytes (-1: no limit).

        Return old and new settings.
        """
        settings = {"delay_ms": delay_ms * self.slow_motion, "free": free}
        return self._call("POST", "/disk", _DICT, settings)

    def clock(self, offset_s: int) -> dict[str, Any]:
        """Set a storage node's clock ahead or back, and return the setting before and after."""
        return self._call("POST", "/clock", _DICT, {"offset_s": offset_s})

    def scrub(self) -> Scrubbed:
        """Make a storage node check all its files now."""
        return self._call("POST", "/scrub", _SCRUBBED, wait_s=SLOW_CALL_TIMEOUT_S)

    def mend(self) -> Mended:
        """Make a storage node repair all copies that it knows to be missing, now."""
        return self._call("POST", "/mend", _MENDED, wait_s=SLOW_CALL_TIMEOUT_S)

    def health(self) -> StoreHealth:
        """Return the damaged and missing copies that a storage node knows of, on any node."""
        return self._call("GET", "/health", _STORE_HEALTH)

    def close(self) -> None:
        """Close the pooled connections."""
        self._pool.close()

    def _call(
        self,
        method: str,
        path: str,
        decoder: msgspec.json.Decoder[_T],
        body: dict[str, Any] | None = None,
        wait_s: float | None = None,
    ) -> _T:
        data = self._send(method, path, body, wait_s)
        try:
            return decoder.decode(data)
        except msgspec.DecodeError as error:
            raise ControlError(
                f"{self.name}: {method} {path} returned an unreadable reply: {error}"
            ) from None

    def _send(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None = None,
        wait_s: float | None = None,
    ) -> bytes:
        timeout = urllib3.Timeout(
            connect=CONNECT_TIMEOUT_S * self.slow_motion,
            read=(wait_s or self._answer_s) * self.slow_motion,
        )
        headers = dict(self._pool.headers)
        content = None
        if body is not None:  # urllib3 1.26 has no argument `json`
            headers["Content-Type"] = "application/json"
            content = json.dumps(body).encode()
        try:
            reply = self._pool.urlopen(method, path, body=content, headers=headers, timeout=timeout)
            data: bytes = reply.data
        except urllib3.exceptions.HTTPError as error:
            raise NodeSilentError(
                f"{self.name}: no answer to {method} {path}: {_short_reason(error)}"
            ) from None
        if reply.status >= 400:
            raise NodeRefusedError(
                f"{self.name}: {method} {path} was refused with {reply.status}: "
                f"{_error_message(data)}",
                reply.status,
            )
        return data


def _short_reason(error: Exception) -> str:
    """Return the root cause from urllib3's nested error messages."""
    if isinstance(error, urllib3.exceptions.NewConnectionError):
        return str(error).rpartition("] ")[2].lower()  # drop "[Errno 111] "
    if isinstance(error, urllib3.exceptions.TimeoutError):
        return "timeout"
    return " ".join(str(error.args[-1]).split())


def _error_message(data: bytes) -> str:
    """Return the error message in the body of a reply, on one line."""
    try:
        return str(_DICT.decode(data)["error"])
    except (msgspec.DecodeError, KeyError):
        return " ".join(data[:200].decode(errors="replace").split()) or "no reason given"
