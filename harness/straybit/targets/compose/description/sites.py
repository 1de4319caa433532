"""The host names and paths for which a reverse proxy calls a service, from its labels. No I/O.

The conventions are those of Traefik, nginx-proxy and caddy-docker-proxy.
"""

from __future__ import annotations

import ast
import itertools
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass

from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.description.links import Model, published_ports, settings_of

MAX_ROUTES = 8
"""How many alternatives of one routing rule are read."""
UNKNOWN_HOST = "straybit-unrouted.invalid"
UNKNOWN_FOLDER = "/straybit-unrouted"

_Route = tuple[str, str]
"""A route, as a host and a path. An empty host or path matches all."""
_TRAEFIK_RULE = re.compile(r"traefik\.http\.routers\.[^.]+\.rule", re.IGNORECASE)
_TRAEFIK_1_RULE = re.compile(r"traefik\.([^.]+\.)?frontend\.rule")
_CADDY_SITE = re.compile(r"caddy(_\d+)?")
_CADDY_PATH = re.compile(r"(\d+_)?(handle|handle_path|route|reverse_proxy)(_\d+)?")
_RULE_TOKEN = re.compile(r'`([^`]*)`|"([^"]*)"|&&|\|\||!|\s+')
_OPERATORS = {"&&": " and ", "||": " or ", "!": " not "}


@dataclass(frozen=True)
class Site:
    """A route on which the reverse proxy `proxy` passes requests for a host and path to `service`.

    If `host` is empty, the route matches any host name.
    """

    proxy: str
    service: str
    host: str = ""
    path: str = "/"

    def __str__(self) -> str:
        return f"{self.host}{self.path}"

    def page_on(self, port: int) -> Page:
        """Return the web page at the host and path of a reverse proxy's route, on a given port."""
        return Page(port, self.path, self.host) if self.host else Page(port, self.path)

    def has(self, page: Page) -> bool:
        """Return whether a reverse proxy's route matches the host and the path of a web page."""
        return self.host in ("", page.host) and page.path.startswith(self.path)

    def beside(self, page: Page) -> Page | None:
        """Return a variant of a web page's URL that a reverse proxy's route does not match.

        Its reply shows what the proxy would answer without the route. Return None if the route
        matches every request.
        """
        if self.path != "/":
            return Page(page.port, UNKNOWN_FOLDER + page.path, page.host)
        return Page(page.port, page.path, UNKNOWN_HOST) if self.host else None


def find_sites(model: Model) -> list[Site]:
    """Return the routes of each reverse proxy in a compose file that publishes a port."""
    services = model["services"]
    readers = {"traefik": _traefik_routes, "nginx": _nginx_routes, "caddy": _caddy_routes}
    sites = []
    for program, read_routes in readers.items():
        routes = {name: _usable(read_routes(service)) for name, service in services.items()}
        proxies = [name for name in services if _is_proxy(name, services[name], program)]
        for proxy, name in itertools.product(proxies, services):
            # A published web server of the application may have a route, and is no proxy.
            is_web_server = program == "nginx" and routes[proxy]
            if name != proxy and not is_web_server:
                sites += [Site(proxy, name, host, path) for host, path in routes[name]]
    return sites


def site_of(sites: Iterable[Site], proxy: str, page: Page) -> Site | None:
    """Return the most specific route of a reverse proxy that matches a web page, or None."""
    matching = (site for site in sites if site.proxy == proxy and site.has(page))
    return max(matching, key=lambda site: (bool(site.host), len(site.path)), default=None)


def _is_proxy(name: str, service: Model, program: str) -> bool:
    signs = f"{name} {service.get('image', '')} {settings_of(service)['']}"
    return program in signs.lower() and bool(published_ports(service))


def _usable(routes: Iterable[_Route]) -> list[_Route]:
    """Turn a reverse proxy's host and path patterns into examples that can be requested.

    A wildcard is replaced by an example. Routes with other patterns are left out.
    """
    usable = []
    for host_pattern, path_pattern in routes:
        host = re.sub(r"^\*\.", "www.", host_pattern.strip())
        path = re.split(r"[*{]", path_pattern.strip())[0] or "/"
        if re.fullmatch(r"[\w.-]*", host) and path.startswith("/"):
            with suppress(ValueError):
                page = Page.parse(f"http://{host or UNKNOWN_HOST}{path}")
                usable.append((page.host if host else "", page.path))
    return list(dict.fromkeys(usable))


def _labels_of(service: Model) -> Mapping[str, str]:
    return {key: str(value) for key, value in (service.get("labels") or {}).items()}


# -- Traefik ---------------------------------------------------------------------------------------


def _traefik_routes(service: Model) -> Iterator[_Route]:
    labels = _labels_of(service)
    if labels.get("traefik.enable", "").lower() == "false":
        return
    for key, rule in labels.items():
        if _TRAEFIK_RULE.fullmatch(key):
            yield from _read_rule(rule)
        elif _TRAEFIK_1_RULE.fullmatch(key):
            yield from _read_rule(_modernize(rule))


def _modernize(rule: str) -> str:
    """Translate a routing rule of Traefik 1, such as `Host:a,b;Path:/api`, into today's syntax."""
    calls = []
    for matcher in filter(str.strip, rule.split(";")):
        name, _, values = matcher.partition(":")
        arguments = ", ".join(f"`{value}`" for value in values.split(","))
        calls.append(f"{name.strip().removesuffix('Strip')}({arguments})")
    return " && ".join(calls)


def _read_rule(rule: str) -> list[_Route]:
    """Return the hosts and paths that a Traefik routing rule matches; none if it is invalid.

    The rule is parsed as a Python expression, after its operators and quotes are translated. It is
    never run.
    """

    def translate(token: re.Match[str]) -> str:
        is_string = token.lastindex is not None
        return repr(token[1] or token[2] or "") if is_string else _OPERATORS.get(token[0], " ")

    try:
        tree = ast.parse(_RULE_TOKEN.sub(translate, rule).strip(), mode="eval")
    except (SyntaxError, ValueError):
        return []
    return _routes_of(tree.body)


def _routes_of(node: ast.expr) -> list[_Route]:
    """Return the hosts and paths that a parsed routing rule of Traefik matches.

    Any other condition counts as met. The proxy's answer will show whether it is.
    """
    match node:
        case ast.BoolOp(ast.Or(), operands):
            return [route for operand in operands for route in _routes_of(operand)][:MAX_ROUTES]
        case ast.BoolOp(ast.And(), operands):
            choices = itertools.product(*map(_routes_of, operands))
            return list(map(_narrowest, itertools.islice(choices, MAX_ROUTES)))
        case ast.Call(ast.Name(name), arguments):
            values = [str(one.value) for one in arguments if isinstance(one, ast.Constant)]
            if name.lower() in ("host", "hostheader"):
                return [(value, "") for value in values]
            if name.lower() in ("path", "pathprefix"):
                return [("", value) for value in values]
    return [("", "")]


def _narrowest(routes: Iterable[_Route]) -> _Route:
    hosts, paths = zip(*routes, strict=True)
    return max(hosts, key=len), max(paths, key=len)


# -- the others ------------------------------------------------------------------------------------


def _nginx_routes(service: Model) -> Iterator[_Route]:
    variables = settings_of(service)
    for host in filter(str.strip, variables.get("VIRTUAL_HOST", "").split(",")):
        yield host, variables.get("VIRTUAL_PATH", "")


def _caddy_routes(service: Model) -> Iterator[_Route]:
    labels = _labels_of(service)
    for key in filter(_CADDY_SITE.fullmatch, labels):
        directives = (one for one in labels if _CADDY_PATH.fullmatch(one.removeprefix(f"{key}.")))
        paths = [labels[one].split()[0] for one in directives if labels[one].startswith("/")]
        for address in labels[key].replace(",", " ").split():
            host = re.split("[:/]", address.rpartition("://")[2])[0]
            yield from ((host, path) for path in paths or [""])
