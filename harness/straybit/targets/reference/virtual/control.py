"""Control ports on virtual time: a call reaches the node itself, without HTTP."""

from __future__ import annotations

from typing import Any
from urllib.parse import parse_qsl, urlsplit

from straybit.targets.reference.control import ANSWER_S, Control, NodeRefusedError, NodeSilentError
from straybit.targets.reference.virtual.services import SimServices
from straybit_nodes.control import Ask, BadCommandError


class SimControl(Control):
    """The control port of a simulated node."""

    def __init__(self, name: str, services: SimServices) -> None:
        super().__init__(name, ("sim", 0), "")
        self._services = services

    def _send(self, method: str, path: str, body: dict[str, Any] | None = None, wait_s: float | None = None) -> bytes:
        url = urlsplit(path)
        ask = Ask({**dict(parse_qsl(url.query)), **(body or {})})
        try:
            return self._services.ask(self.name, method, url.path, ask, within_s=wait_s or ANSWER_S)
        except BadCommandError as error:
            why = f"{self.name}: {method} {path} was refused with {error.status}: {error}"
            raise NodeRefusedError(why, error.status) from None
        except OSError as error:
            raise NodeSilentError(f"{self.name}: no answer to {method} {path}: {error or 'timeout'}") from None
