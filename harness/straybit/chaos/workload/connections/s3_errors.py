"""The errors of S3 as exceptions."""

from __future__ import annotations

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.s3_clients import Reply

_TIMEOUT_STATUSES = (408, 499)
"""The only errors of the class 4xx after which a server may still carry out the request."""


class ReplyError(OSError):
    """Raised if an S3 server has answered with an error, or its client rejected the `reply`."""

    def __init__(self, reply: Reply) -> None:
        super().__init__(reply.error.strip())
        self.reply = reply


class RefusalError(ReplyError, RefusedError):
    """Raised for an S3 error reply which proves that the request had no effect."""


class NoConnectionError(RefusedError, TimeoutError):
    """Raised if a request was never sent, for lack of a connection."""


def raise_unless_ok(reply: Reply) -> Reply:
    """Return an S3 reply if it is a success, and otherwise raise a matching exception.

    As for any `Connection`, that is a RefusedError only if the request certainly had no effect.
    """
    if reply.ok:
        return reply
    if reply.is_lost and not reply.is_cut_short:
        raise (NoConnectionError if reply.is_refused else TimeoutError)(reply.error)
    if reply.is_refused and reply.status not in _TIMEOUT_STATUSES:
        raise RefusalError(reply)
    raise ReplyError(reply)


def require_success(reply: Reply) -> None:
    """Raise TimeoutError if an S3 request got no reply, and OSError if it got an error.

    This never raises RefusedError, because the caller's earlier requests may have had an effect.
    """
    if reply.is_lost and not reply.is_cut_short:
        raise TimeoutError(reply.error)
    if not reply.ok:
        raise OSError(reply.error)


def is_denial(error: Exception) -> bool:
    """Return whether an error means that S3 denied a request, as for lack of rights or space."""
    return isinstance(error, ReplyError) and error.reply.is_denied
