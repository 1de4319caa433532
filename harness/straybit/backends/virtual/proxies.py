"""Toxics on in-memory links, applied by the real proxy's editor."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

from straybit.backends.virtual.line import VirtualLine
from straybit.inputs.advice import backend_option
from straybit_faults.client import ProxyError, ProxyInfo, ProxyServer, Stream, ToxicInfo
from straybit_faults.clock import RemoteClock
from straybit_faults.proxy.bodies import DIRECTIONS
from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.events import Event, EventLog, Log
from straybit_faults.proxy.recorder import Recorder, await_data
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import TOXICS, Armed, Content, Matcher
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.toxics.sweep import Sweep
from straybit_faults.wire import Conversation, Direction, Wire

T = TypeVar("T")


class VirtualLink:
    """A link: its toxics, and the number of its next connection."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.number = 0
        self.toxics: dict[str, ToxicInfo] = {}
        """Toxics as the API lists them."""
        self.armed: dict[str, Armed[Any]] = {}


class VirtualProxies(ProxyServer):
    """The proxies of links in memory, with as much of a proxy server's API as the harness needs.

    `names` are the links that exist; None allows any name.
    `rearm` is called with each link whose toxics change.
    """

    def __init__(
        self, names: frozenset[str] | None = None, rearm: Callable[[str], None] = lambda _: None
    ) -> None:
        self.host = "sim"
        self.port = 0
        self.clock = RemoteClock()
        self.links: dict[str, VirtualLink] = {}
        self._names = names
        self._rearm = rearm
        self._receipts: Log[Receipt] = Log()
        self._events = EventLog()

    def version(self) -> str:
        """See ProxyServer."""
        return "sim"

    def proxies(self) -> dict[str, ProxyInfo]:
        """See ProxyServer. Links without a toxic are left out."""
        return {
            name: ProxyInfo(name, f"sim:{name}", "", True, list(link.toxics.values()))
            for name, link in self.links.items()
            if link.toxics
        }

    def add_toxic(
        self,
        proxy: str,
        kind: str,
        attributes: Mapping[str, Any],
        *,
        stream: Stream = "upstream",
        name: str | None = None,
        toxicity: float = 1.0,
        **options: object,
    ) -> ToxicInfo:
        """See ProxyServer."""
        if self._names is not None and proxy not in self._names:
            raise ProxyError(f"there is no link {proxy}")
        flip = str(options.pop("flip", ""))
        if toxicity != 1 or options:
            raise ProxyError(
                f"sim has no toxicity and no {', '.join(options) or 'options'}; "
                f"use {backend_option('process')}"
            )
        if kind not in TOXICS:
            raise ProxyError(f"there is no toxic {kind!r}; choose from {', '.join(TOXICS)}")
        if issubclass(TOXICS[kind], Sweep):
            raise ProxyError(f"sim has no toxic {kind}; use {backend_option('process')}")
        info = ToxicInfo(name or f"{kind}_{stream}", kind, stream, toxicity, dict(attributes))
        try:
            checked = read_attributes(kind, info.attributes, DIRECTIONS[stream])
        except ValueError as error:
            raise ProxyError(f"toxic {info.name} on {proxy}: {error}") from None
        link = self.links.setdefault(proxy, VirtualLink(proxy))
        if info.name in link.toxics:
            raise ProxyError(f"toxic {info.name} on {proxy} already exists")
        armed_class = Matcher if isinstance(checked, Content) else Armed
        armed = armed_class(
            proxy, info.name, kind, DIRECTIONS[stream], checked, since=link.number, flip=flip
        )
        if not isinstance(armed, Matcher):
            await_data(armed, self._receipts)
        link.toxics[info.name] = info
        link.armed[info.name] = armed
        self._events.add(Event(event="added", proxy=proxy, toxic=info.name))
        self._rearm(proxy)
        return info

    def remove_toxic(self, proxy: str, name: str) -> None:
        """See ProxyServer."""
        if proxy not in self.links or name not in self.links[proxy].toxics:
            raise ProxyError(f"there is no toxic {name} on {proxy}")
        del self.links[proxy].toxics[name]
        del self.links[proxy].armed[name]
        self._rearm(proxy)

    def reset(self) -> None:
        """See ProxyServer."""
        for proxy, link in self.links.items():
            for name in [*link.toxics]:
                self.remove_toxic(proxy, name)

    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """See ProxyServer."""
        return [
            receipt
            for receipt in self._receipts.since(since)
            if proxy in (None, receipt.proxy) and toxic in (None, receipt.toxic)
        ]

    def _list_events(self) -> Sequence[Event]:
        return self._events.records

    def _call(
        self, method: str, path: str, answer: Callable[[bytes], T] | None, **rest: object
    ) -> T:
        raise ProxyError(
            f"a simulated proxy has no {method.upper()} {path}; use {backend_option('process')}"
        )

    def arm(
        self, link: VirtualLink, line: VirtualLine, wire: Wire, conversation: Conversation
    ) -> None:
        """Apply the link's current toxics to a single direction of a connection."""
        if line.editor is None and any(isinstance(armed, Matcher) for armed in link.armed.values()):
            line.editor = Editor(Recorder(line, self._receipts, self._events, link.name))
            reader = conversation.up if line.direction is Direction.UP else conversation.down
            line.editor.follow(wire, reader)
        toxics = [armed for armed in link.armed.values() if armed.direction is line.direction]
        if line.editor is not None:
            line.editor.arm([armed for armed in toxics if isinstance(armed, Matcher)])
        line.arm(armed for armed in toxics if not isinstance(armed, Matcher))
