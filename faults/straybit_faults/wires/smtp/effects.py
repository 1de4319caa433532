"""The mails that a server has accepted."""

from __future__ import annotations

import re
from collections import deque

from straybit_faults.about import WholeMessage
from straybit_faults.operation import WireEffect
from straybit_faults.values import layers
from straybit_faults.values.leaf import LARGEST, LayerStep
from straybit_faults.wire import Direction
from straybit_faults.wires.smtp.mime import BASE64_ALPHABET, mail_values
from straybit_faults.wires.smtp.parsers import CHUNK, MAIL, RECIPIENT, SENDER

MAX_COMMANDS = 1_024
"""Number of unanswered commands, and of recipients of one mail, that are kept."""

_FOLD = re.compile(r"\s+")


class AcceptedMails:
    """Takes the messages of one connection in their order, and reports each accepted mail."""

    def __init__(self) -> None:
        self._unanswered: deque[WholeMessage] = deque(maxlen=MAX_COMMANDS)
        self._sender = b""
        self._recipients: deque[bytes] = deque(maxlen=MAX_COMMANDS)
        self._content = b""

    def __call__(self, message: WholeMessage) -> WireEffect | None:
        """Return the mail that this message accepts, if any."""
        if message.identity not in (SENDER, RECIPIENT, CHUNK, MAIL):
            return None
        if message.direction is Direction.UP:
            self._unanswered.append(message)
            return None
        request = self._take_request(message.identity)
        if not message.content_of("code").startswith(b"2"):
            return None
        if request is not None:
            self._accept(request)
        if message.identity != MAIL:
            return None
        effect = WireEffect("mail", self._cells())
        self._begin(b"")
        return effect

    def _take_request(self, identity: str) -> WholeMessage | None:
        """Return the request of a reply. A capture may have missed either."""
        if all(request.identity != identity for request in self._unanswered):
            return None
        while self._unanswered[0].identity != identity:
            self._unanswered.popleft()
        return self._unanswered.popleft()

    def _accept(self, request: WholeMessage) -> None:
        if request.identity == SENDER:
            self._begin(request.content_of("address"))
        elif request.identity == RECIPIENT:
            self._recipients.append(request.content_of("address"))
        else:
            self._content = (self._content + request.content_of("content"))[:LARGEST]

    def _begin(self, sender: bytes) -> None:
        self._sender = sender
        self._recipients.clear()
        self._content = b""

    def _cells(self) -> dict[str, str]:
        texts = {"from": self._sender, "to": b", ".join(sorted(self._recipients))}
        for value in mail_values(self._content, 0, len(self._content)):
            if value.name != "attachment":
                encoded = self._content[value.at : value.at + value.length]
                texts[value.name] = texts.get(value.name, b"") + _decode(value.encoding, encoded)
        if "text" in texts:
            texts.pop("html", None)
        return {
            name: _FOLD.sub(" ", text.decode(errors="replace")).strip()
            for name, text in texts.items()
        }


def _decode(encoding: str, data: bytes) -> bytes:
    try:
        for layer in encoding.split():
            data = layers.unpack(LayerStep(layer, 0, len(data), BASE64_ALPHABET), data).content
    except ValueError:
        pass  # what a mail program cannot decode, it shows as it is
    return data
