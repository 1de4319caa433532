"""The errors of S3 as exceptions."""

from __future__ import annotations

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.s3_clients import Reply

_TIMEOUT_STATUSES = (408, 499)
"""The only errors of the class 4xx after which a server may still carry out the request."""


class ReplyError(OSError):
    """A server has answered with an error, or a client has rejected its `reply`."""

    def __init__(self, reply: Reply) -> None:
        super().__init__(reply.error.strip())
        self.reply = reply


class RefusalError(ReplyError, RefusedError):
    """An error reply which proves that the request had no effect."""


class NoConnectionError(RefusedError, TimeoutError):
    """Raised if a request was never sent, for lack of a connection."""


def raise_unless_ok(reply: Reply) -> Reply:
    """Return a successful reply, or raise as a `Connection` must."""
    if reply.ok:
        return reply
    if reply.is_lost and not reply.is_cut_short:
        raise (NoConnectionError if reply.is_refused else TimeoutError)(reply.error)
    if reply.is_refused and reply.status not in _TIMEOUT_STATUSES:
        raise RefusalError(reply)
    raise ReplyError(reply)


def require_success(reply: Reply) -> None:
    """Raise TimeoutError if there was no reply, and OSError if it was an error.

    This never claims a refusal, because the caller's earlier requests may have had an effect.
    """
    if reply.is_lost and not reply.is_cut_short:
        raise TimeoutError(reply.error)
    if not reply.ok:
        raise OSError(reply.error)


def is_denial(error: Exception) -> bool:
    """Return whether a server does not allow a request, as for a lack of rights or of room."""
    return isinstance(error, ReplyError) and error.reply.is_denied
