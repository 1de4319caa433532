"""What the requests of HTTP and gRPC do."""

from __future__ import annotations

import re

from straybit_faults.about import WholeMessage
from straybit_faults.operation import OperationKind, WireOperation
from straybit_faults.wires.aws_actions import action_operation

_BY_METHOD = {  # RFC 9110, section 9.2.1
    **dict.fromkeys(("GET", "HEAD", "OPTIONS", "TRACE"), WireOperation(OperationKind.READ)),
    **dict.fromkeys(("POST", "PUT", "PATCH"), WireOperation(OperationKind.WRITE)),
    "DELETE": WireOperation(OperationKind.WRITE, removes=True),
}

_GRPC_HEALTH = "/grpc.health.v1.Health/"
_GRPC_QUERY = re.compile(r"/[\w.]+/(?:Get|List|Find|Search|Check|Watch)(?![a-z])")
"""The usual names of methods that only read. gRPC itself does not say what a method does."""


def http_operation(message: WholeMessage) -> WireOperation:
    """Return the operation of a request, or of the request behind a reply."""
    if operation := action_operation(message):
        return operation
    if message.identity.startswith(_GRPC_HEALTH):
        return WireOperation(OperationKind.READ)
    if _GRPC_QUERY.match(message.identity):
        return WireOperation(looks_like_read=True)
    return _BY_METHOD.get(message.identity.partition(" ")[0], WireOperation())
