"""The terms in which a wire describes its operations; see `straybit_faults.about.ProtocolInfo`."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from enum import StrEnum

import msgspec


class ServerRole(StrEnum):
    """What a server does with data: keep it, pass it on, or run an application's code on it."""

    STORE = "store"
    BROKER = "broker"
    SERVICE = "service"


class OperationKind(StrEnum):
    """What a request asks for. Only `DELIVER` is sent by a server."""

    READ = "read"
    WRITE = "write"
    BEGIN = "begin"
    COMMIT = "commit"
    ROLLBACK = "rollback"
    PUBLISH = "publish"
    """Give a job or an event to a queue."""
    FETCH = "fetch"
    """Ask a queue for its next job. The reply has the job, or is empty."""
    DELIVER = "deliver"
    """Push a job or an event to a consumer."""
    ACKNOWLEDGE = "acknowledge"
    """Tell a queue that a job is finished or refused."""
    SETUP = "setup"
    """Manage a connection or a server. Such a call is never disrupted."""
    UNKNOWN = "unknown"
    """The protocol does not say. This is treated as a write."""

    @property
    def may_write(self) -> bool:
        """Whether the operation may change data."""
        return self not in (self.READ, self.BEGIN, self.ROLLBACK, self.SETUP)


class WireOperation(msgspec.Struct, frozen=True):
    """What a message asks for, according to its protocol.

    `resource` is a table, key, topic or path. It defaults to the last word of the identity.
    `removes` means that the request names data only to remove it.
    `replaces` means that it changes records that exist already.
    `keeps` means that a job stays in its queue after a consumer has read it.
    `looks_like_read` marks an unknown operation such as `SELECT charge(1999)`.
    It gets all the faults of a write, but its success does not show that an order was accepted.
    """

    kind: OperationKind = OperationKind.UNKNOWN
    resource: str = ""
    removes: bool = False
    replaces: bool = False
    keeps: bool = False
    looks_like_read: bool = False


class CallPart(msgspec.Struct, frozen=True, kw_only=True):
    """The place of a message in its call.

    All messages of a call have the same `key`, which defaults to their identity.
    By default, requests with one key form one call until the server answers,
    and a reply belongs to the latest call with its key.
    A reply with neither key nor identity belongs to the request just before it.

    A request that `begins` a call never joins an earlier one.
    A message that `continues` a request or a delivery joins it, whatever was sent between them.
    A request that `awaits_reply` gets all replies with its key, up to one that `ends_reply`.
    Of several such requests, the oldest is answered first.

    A message `is_optional` if it only prepares or tidies up, so that equal calls may lack it.
    A reply `is_preamble` if it has no result, and may be sent before the request is executed.
    A request or a reply is of no use to its receiver without the message that `is_main`.
    """

    key: Hashable = None
    begins: bool = False
    continues: bool = False
    awaits_reply: bool = False
    ends_reply: bool = False
    is_optional: bool = False
    is_preamble: bool = False
    is_main: bool = False


class TransactionStatus(StrEnum):
    """What a reply says about the transaction on its connection."""

    OPEN = "open"
    IDLE = "idle"
    """No transaction is open, so earlier writes can no longer be undone."""
    FAILED = "failed"
    """If the request was a commit, nothing was committed."""


class WireEffect(msgspec.Struct, frozen=True):
    """Something that a server has accepted and that no store shows, such as a mail.

    It counts as a new row of `table`, with the texts in `cells` as its columns.
    """

    table: str
    cells: Mapping[str, str]
