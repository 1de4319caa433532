"""The errors of Redis and Valkey.

An unknown command stands in for a refused one: after MULTI, both make EXEC fail.
Scripts pass, because only the server knows whether they write.
"""

from __future__ import annotations

import re

from straybit_faults.server_errors.model import MARKER, ErrorRecipe, StandIn
from straybit_faults.wires.resp_operations import WRITING

_UNKNOWN_COMMAND = StandIn(
    b"*1\r\n$%d\r\n%s\r\n" % (len(MARKER), MARKER),
    re.compile(rb"-ERR unknown command .%s[^\r]*\r\n" % MARKER, re.IGNORECASE),
)

ERRORS = (
    ErrorRecipe(
        name="read_only",
        kinds=("command",),
        applies=lambda request: request.identity.partition(" ")[0] in WRITING,
        reply=b"-READONLY You can't write against a read only replica.\r\n",
        stand_in=lambda *_: _UNKNOWN_COMMAND,
        follows_failover=True,
    ),
)
