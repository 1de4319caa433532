"""The toxics that perform the flips of one trial: add them to the proxy, and remove them again."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

import msgspec

from straybit.target import Backend
from straybit.trial.flips import toxic_of
from straybit.trial.slow_motion import slow_down_toxic
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip


class TrialToxics:
    """One toxic for each flip, under a name that no other trial on this backend uses."""

    def __init__(self, backend: Backend, flips: Sequence[Flip], slow_motion: int = 1) -> None:
        self._slow_motion = slow_motion
        self._backend = backend
        serial = next(backend.serials)
        self.by_name = {
            f"t{serial:05}-{index}": toxic_of(flip, backend.links)
            for index, flip in enumerate(flips)
        }
        self._armed: list[str] = []
        self._read_errors: dict[str, str] = {}

    def arm(self) -> None:
        """Add every toxic to the proxy. Raises ProxyError; call `disarm` in that case, too."""
        for name, toxic in self.by_name.items():
            # Record the name first: the proxy may add the toxic even if the request times out.
            self._armed.append(name)
            attributes = slow_down_toxic(toxic.kind, toxic.attributes, self._slow_motion)
            msgspec.structs.replace(toxic, attributes=attributes).arm(self._backend.proxy, name)

    def disarm(self, unsent: Collection[str]) -> None:
        """Remove every toxic; safe to call twice. `unsent` names the toxics that never matched.

        If a removal fails, continues with the other toxics, then raises the last ProxyError.
        """
        last_error: ProxyError | None = None
        for name in self._armed:
            if name in unsent:
                # Ask now, because the proxy forgets a toxic when it is removed.
                self._read_errors[name] = self._fetch_read_errors(name)
            try:
                self._backend.proxy.remove_toxic(self.by_name[name].link, name)
            except ProxyError as error:
                last_error = error
        self._armed.clear()
        if last_error is not None:
            raise last_error

    def why_missed(self, name: str) -> str:
        """Return the proxy's reason why a toxic changed nothing, or an empty string."""
        with suppress(ProxyError):  # not every proxy can tell
            return self._backend.proxy.missed(name) or self._read_errors.get(name, "")
        return ""

    def _fetch_read_errors(self, name: str) -> str:
        """Return why the proxy could not parse the traffic for a toxic, or an empty string."""
        try:
            proxy = self._backend.proxy.proxies().get(self.by_name[name].link)
        except ProxyError:  # not every proxy can tell
            return ""
        if proxy is None:
            return ""
        reasons: list[str] = []
        for toxic in proxy.toxics:
            if toxic.name == name:
                reasons += toxic.unread
        return "; ".join(reasons)
