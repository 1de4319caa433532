"""The wire of a toy broker. With this folder on PYTHONPATH, it is an installed package."""

from msgspec.structs import replace

from straybit_faults.about import ProtocolInfo
from straybit_faults.operation import OperationKind, ServerRole, WireOperation
from straybit_faults.wire import FieldClass
from straybit_faults.wires.lines import LineKind, Lines

KINDS = {"GIVE": OperationKind.PUBLISH, "TAKE": OperationKind.FETCH, "PEEK": OperationKind.READ}


class Session:
    """Names a request after its verb and queue, and an answer after its request."""

    identity = None

    def name(self, message, text):
        words = {field.name: text(field).decode(errors="replace") for field in message.fields}
        if message.kind == "ask":
            self.identity = f"{words['verb']} {words['queue']}"
        return replace(message, identity=self.identity, is_empty=words.get("status") == "NONE")


def operation(message):
    verb, _, queue = message.identity.partition(" ")
    return WireOperation(KINDS.get(verb, OperationKind.UNKNOWN), queue)


WIRE = Lines(
    "toyq",
    up=[LineKind("ask", rb"TOYQ (?P<verb>\w+) (?P<queue>\w+) (?P<job>.*)")],
    down=[LineKind("answer", rb"(?P<status>OK|NONE) +(?P<job>.*)")],
    session=Session,
    identity="GIVE jobs",
    opening=rb"TOYQ ",
    classes=dict.fromkeys(("verb", "queue", "status"), FieldClass.TYPE),
    about=ProtocolInfo(role=ServerRole.BROKER, operation=operation, schemes={"toyq": 7070}),
)
