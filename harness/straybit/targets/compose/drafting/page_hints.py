"""What an application says about its own pages: in a health check, a reply or OpenAPI. No I/O."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from straybit.targets.compose.callers.answers import PageAnswer

MAX_LINKS = 200
"""How many links are read from one reply."""

_URL_IN_COMMAND = re.compile(r"""(?:https?://[^/\s'"]+|localhost[:\d]*|:\d+)(/[\w./~%-]*)""")
_PATH_IN_SCRIPT = re.compile(r"""(?:\bpath:\s*|\bGET['",\s]+)['"]?(/[\w./~%-]*)""")
_SPECIFICATION_IN_HTML = re.compile(r"""(?:\burl['"]?\s*:\s*|spec-url=)['"]([^'"\s]+)['"]""")
_LINK = re.compile(r"(https?://|/)[^\s{}<>]+")
_PARAMETER = re.compile(r"{([^{}]+)}")
_WORD = re.compile(r"[A-Z]?[a-z]+|[A-Z]+")
_ACTIONS = re.compile(
    "activate|backup|cancel|clean|cleanup|clear|create|cron|deactivate|delete|destroy|disable|drop|"
    "enable|exec|execute|exit|flush|halt|import|init|kill|logoff|logout|migrate|pause|prune|purge|"
    "quit|quitquitquit|reboot|rebuild|reindex|reload|remove|reset|restart|restore|revoke|run|seed|"
    "send|shutdown|signout|out|start|stop|sync|trigger|truncate|unsubscribe|update|upgrade|wipe"
)
_ABSENT_UUID = "00000000-0000-4000-8000-000000000000"


def is_harmless(path: str) -> bool:
    """Return whether a URL path looks safe to GET, since none of its words names an action.

    A GET should change nothing, but some do.
    """
    return not any(_ACTIONS.fullmatch(word.lower()) for word in _WORD.findall(path))


def paths_in_command(words: Sequence[str]) -> list[str]:
    """Return the URL paths that the command of a container's health check requests."""
    command = " ".join(words)
    return [*_URL_IN_COMMAND.findall(command), *_PATH_IN_SCRIPT.findall(command)]


def links_in(answer: PageAnswer) -> list[str]:
    """Return the links of a reply in HTML or JSON. A page of API docs links to its OpenAPI file."""
    if "html" in answer.media_type:
        in_scripts = _SPECIFICATION_IN_HTML.findall(answer.body)
        is_api_docs = re.search("swagger|redoc|rapidoc", answer.body, re.IGNORECASE)
        return [*(in_scripts if is_api_docs else ()), *answer.links][:MAX_LINKS]
    in_json = filter(_LINK.fullmatch, _strings_in(_parse_json(answer.body)))
    return [*answer.links, *islice(in_json, MAX_LINKS)]


def _parse_json(text: str) -> object:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _strings_in(document: object) -> Iterator[str]:
    """Yield the strings in a JSON document, those near the top first."""
    values = [document]
    for value in values:
        if isinstance(value, str):
            yield value
        elif isinstance(value, dict | list):
            values.extend(value.values() if isinstance(value, dict) else value)


@dataclass(frozen=True)
class ApiPages:
    """The URL paths that take a GET according to an OpenAPI file, the most promising first.

    Their parameters are filled in.
    """

    public: Sequence[str] = ()
    with_login: Sequence[str] = ()

    @classmethod
    def read(cls, answer: PageAnswer) -> ApiPages | None:
        """Parse an HTTP reply as OpenAPI 3 or Swagger 2 in JSON; return its GET paths, or None."""
        document = _parse_json(answer.body)
        if not (isinstance(document, dict) and document.keys() & {"openapi", "swagger"}):
            return None
        try:
            return _OpenApi(document).list_pages()
        except (AttributeError, LookupError, TypeError, ValueError):  # it breaks the specification
            return None


@dataclass(frozen=True)
class _OpenApi:
    document: Mapping[str, Any]

    def list_pages(self) -> ApiPages:
        """Return the paths of an OpenAPI file that take a GET, with the fewest parameters first.

        A page without parameters is likelier to have content.
        """
        public, with_login = [], []
        items = self.document["paths"].items()
        for template, item in sorted(items, key=lambda pair: pair[0].count("{")):
            if (operation := item.get("get")) is None:
                continue
            parameters = [*item.get("parameters", ()), *operation.get("parameters", ())]
            path = self._base + self._fill(template, list(map(self._resolve, parameters)))
            ways_to_log_in = operation.get("security", self.document.get("security"))
            if ways_to_log_in and all(ways_to_log_in):
                with_login.append(path)
            else:
                public.append(path)
        return ApiPages(public, with_login)

    @property
    def _base(self) -> str:
        servers = self.document.get("servers") or [{"url": self.document.get("basePath", "")}]
        path = str(urlsplit(servers[0]["url"]).path).rstrip("/")
        return path if path.startswith("/") and "{" not in path else ""

    def _resolve(self, node: Mapping[str, Any]) -> Mapping[str, Any]:
        """Follow a `$ref` within an OpenAPI file."""
        reference = node.get("$ref", "")
        if not reference.startswith("#/"):
            return node
        target = self.document
        for key in reference.split("/")[1:]:
            target = target.get(key, {})
        return target

    def _fill(self, template: str, parameters: Sequence[Mapping[str, Any]]) -> str:
        in_path = {one["name"]: self._value(one) for one in parameters if one.get("in") == "path"}
        path = _PARAMETER.sub(lambda name: quote(in_path.get(name[1], "1"), safe=""), template)
        required = (one for one in parameters if one.get("in") == "query" and one.get("required"))
        query = urlencode({one["name"]: self._value(one) for one in required})
        return f"{path}?{query}" if query else path

    def _value(self, parameter: Mapping[str, Any]) -> str:
        """Return a value for an OpenAPI parameter: its example, its default, or a made-up id.

        Even an id that does not exist makes the service query its store.
        """
        schema = {**parameter, **self._resolve(parameter.get("schema", {}))}
        examples = [schema.get("example"), schema.get("default"), *schema.get("enum", ())]
        usual = _ABSENT_UUID if "uuid" in schema.get("format", "") else "1"
        return next((str(one) for one in examples if isinstance(one, str | int)), usual)
