"""The real Toxiproxy, driven by toxiproxy-python.

That library keeps the server's address on a class, has no timeouts, and treats HTTP 500 as success.
So each server gets a private copy of the library's modules,
with its own address and its own way to send requests.
The modules that `import toxiproxy` returns are never changed.
Clusters, their threads and a user's own code therefore cannot affect each other, and need no lock.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partialmethod
from importlib.util import find_spec, module_from_spec
from types import ModuleType
from typing import Any, Literal, TypeVar

import msgspec
import requests
from toxiproxy.exceptions import InvalidToxic, NotFound, ProxyExists

from straybit_faults.client import (
    LOOPBACK,
    REFUSALS,
    TIMEOUT_S,
    ProxyError,
    ProxyInfo,
    ProxyServer,
    ProxySilentError,
    Stream,
    ToxicInfo,
    error_text,
    quote_name,
)
from straybit_faults.proxy.address import format_address

T = TypeVar("T")

_decode_proxy = msgspec.json.Decoder(ProxyInfo).decode


class ToxiproxyServer(ProxyServer):
    """A real Toxiproxy. Every request goes through toxiproxy-python. Thread-safe.

    The inherited methods use the library's low-level `APIConsumer`, because its other calls
    fall short: its list of proxies omits their toxics, it cannot update a toxic or an upstream,
    and its `populate` replaces a proxy whose address is merely spelled differently.
    Toxiproxy ignores straybit's own options, such as `wire`, so they are not sent.
    """

    def __init__(
        self, host: str = "127.0.0.1", port: int = 8474, *, timeout_s: float = TIMEOUT_S
    ) -> None:
        super().__init__(host, port)
        self._address = format_address(host.strip("[]"), port)
        self._timeout_s = timeout_s
        api = _load_copy("toxiproxy.api", requests=_Requests(timeout_s, is_direct=host in LOOPBACK))
        self._consumer = api.APIConsumer
        self._proxy_class = _load_copy("toxiproxy.proxy", APIConsumer=self._consumer).Proxy
        server = _load_copy("toxiproxy.server", APIConsumer=self._consumer, Proxy=self._proxy_class)
        self._toxiproxy = server.Toxiproxy()
        self._toxiproxy.update_api_consumer(self._address.rpartition(":")[0], port)

    def create(
        self,
        name: str,
        upstream: str,
        *,
        wire: str | None = None,
        toxics: Iterable[Mapping[str, Any]] = (),
    ) -> ProxyInfo:
        """Create a proxy on a free port, and add `toxics` before it starts to listen."""
        with self._translate_errors(f"create {name}"):
            self._toxiproxy.create(upstream, name, listen="", enabled=False)
        try:
            with self._translate_errors(f"create {name}"):
                for toxic in toxics:
                    self._proxy(name).add_toxic(**toxic)
            return self.enable(name)
        except ProxyError:
            self.delete(name)
            raise

    def delete(self, proxy: str) -> None:
        """See ProxyServer."""
        with self._translate_errors(f"delete {proxy}"):
            self._proxy(proxy).destroy()

    def enable(self, proxy: str, enabled: bool = True) -> ProxyInfo:
        """See ProxyServer."""
        with self._translate_errors(f"{'enable' if enabled else 'disable'} {proxy}"):
            if enabled:
                self._proxy(proxy).enable()
            else:
                self._proxy(proxy).disable()
        return self._call("get", f"/proxies/{quote_name(proxy)}", _decode_proxy)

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
        name = name or f"{kind}_{stream}"
        with self._translate_errors(f"add the toxic {kind} to {proxy}"):
            link = self._proxy(proxy)
            link.add_toxic(
                name=name, type=kind, stream=stream, toxicity=toxicity, attributes=dict(attributes)
            )
            toxic = link.get_toxic(name)
            if toxic is None:
                raise NotFound("it was removed as soon as it had been added")
        return ToxicInfo(
            toxic.name, toxic.type, toxic.stream, float(toxic.toxicity), toxic.attributes
        )

    def remove_toxic(self, proxy: str, name: str) -> None:
        """See ProxyServer."""
        with self._translate_errors(f"remove the toxic {name} from {proxy}"):
            self._proxy(proxy).destroy_toxic(quote_name(name))

    def reset(self) -> None:
        """See ProxyServer."""
        with self._translate_errors("reset"):
            self._toxiproxy.reset()

    def _proxy(self, name: str) -> Any:  # noqa: ANN401 - the library has no types
        """Return the library's object for a proxy.

        The object's methods only use the name, so avoid `get_proxy`, which fetches every link.
        """
        return self._proxy_class(name=quote_name(name), upstream=None, listen=None, enabled=None)

    def _call(
        self,
        method: Literal["get", "post", "delete"],
        path: str,
        answer: Callable[[bytes], T] | None,
        **rest: Any,  # noqa: ANN401 - see ProxyServer
    ) -> T:
        with self._translate_errors(f"{method.upper()} {path}"):
            response = getattr(self._consumer, method)(
                path, params=rest.get("fields"), json=rest.get("json")
            )
            return answer(response.content) if answer is not None else None  # type: ignore[return-value]

    @contextmanager
    def _translate_errors(self, action: str) -> Iterator[None]:
        """Turn the errors of the library and of requests into ProxyError."""
        prefix = f"Toxiproxy at {self._address}: {action}"
        try:
            yield
        except (ProxyExists, NotFound, InvalidToxic) as error:
            reason = error.args[0]
            if isinstance(reason, bytes):
                reason = error_text(reason)
            raise ProxyError(f"{prefix}: {reason}") from None
        except requests.HTTPError as error:
            raise ProxyError(f"{prefix}: {error}") from None
        except requests.Timeout as error:
            raise ProxySilentError(f"{prefix}: no answer within {self._timeout_s:g} s") from error
        except (requests.JSONDecodeError, msgspec.MsgspecError) as error:
            raise ProxyError(
                f"{prefix}: the answer does not match Toxiproxy's API ({error})"
            ) from error
        except requests.RequestException as error:
            raise ProxySilentError(
                f"{prefix}: cannot be reached ({error}); is it running?"
            ) from error


class _Requests:
    """The three functions of `requests` that the library calls, with a time limit.

    They raise HTTPError for a failure that the library would ignore.
    If `is_direct` is true, HTTP_PROXY is ignored.
    """

    def __init__(self, timeout_s: float, *, is_direct: bool) -> None:
        self._timeout_s = timeout_s
        self._is_direct = is_direct

    def _send(self, method: str, url: str, **arguments: Any) -> requests.Response:  # noqa: ANN401 - as in requests
        with requests.Session() as session:
            session.trust_env = not self._is_direct
            response = session.request(method, url, timeout=self._timeout_s, **arguments)
        if not response.ok and response.status_code not in REFUSALS:
            raise requests.HTTPError(
                f"{response.status_code} {error_text(response.content)}", response=response
            )
        return response

    get = partialmethod(_send, "GET")
    post = partialmethod(_send, "POST")
    delete = partialmethod(_send, "DELETE")


def _load_copy(name: str, **replaced: object) -> ModuleType:
    """Return a new copy of a module, with some of its globals replaced.

    The copy is not added to `sys.modules`.
    """
    spec = find_spec(name)
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError(f"there is no module {name}; install toxiproxy-python", name=name)
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    vars(module).update(replaced)
    return module
