"""Which headers of a message hold data of the application, in any protocol; pure."""

from __future__ import annotations

import re

from straybit_faults.wire import FieldClass

_NO_DATA = re.compile(
    r"authorization|cookie|token$|api.?key|trace.?(?:parent|state|id)", re.IGNORECASE
)


def header_class(name: str) -> FieldClass:
    """Return the class of a header's value. Credentials and trace ids are not payload."""
    return FieldClass.PROTOCOL if _NO_DATA.search(name) else FieldClass.PAYLOAD
