"""The part of the Engine API that a view answers, from what it has been shown; pure."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

from straybit_faults.view.protocol import Json

_API_VERSION = re.compile(r"^/v\d+\.\d+(?=/)")
_FALSE = ("", "0", "no", "false", "none")

Filters = Mapping[str, Collection[str]]
_Tests = Mapping[str, Callable[[Json, str], bool]]
"""For the name of each filter, whether an object matches one of its values."""


class UnansweredError(Exception):
    """The request would change something, or asks for what the view does not have."""


class Question(NamedTuple):
    """A request. Its `path` lacks the version of the API."""

    method: str
    path: str
    query: Mapping[str, str]

    @classmethod
    def parse(cls, method: str, target: str) -> Question:
        """Return the question in the first line of a request."""
        url = urlsplit(target)
        return cls(method, _API_VERSION.sub("", unquote(url.path)), dict(parse_qsl(url.query)))

    @property
    def filters(self) -> Filters:
        """The values of each filter. Clients send them as a list, or as the keys of an object."""
        try:
            filters = json.loads(self.query.get("filters") or "{}") or {}
            return {name: [str(one) for one in values] for name, values in filters.items()}
        except (ValueError, TypeError, AttributeError):
            raise UnansweredError from None


class Answer(NamedTuple):
    """The `body` of a reply is plain text if it is a string, and else JSON."""

    status: HTTPStatus
    body: object


@dataclass(frozen=True, kw_only=True)
class Scene:
    """All that the view shows. `containers` are as for `docker inspect`, by id."""

    version: Json
    info: Json
    networks: Collection[Json]
    containers: Mapping[str, Json] = field(default_factory=dict)

    def answer(self, question: Question) -> Answer:
        """Answer any request but that for events. Raises UnansweredError."""
        if question.method not in ("GET", "HEAD"):
            raise UnansweredError
        match question.path.strip("/").split("/"):
            case ["containers", name, "json"]:
                return _find("container", name, self.containers.values())
            case ["networks", name]:
                return _find("network", name, self.networks)
        return Answer(HTTPStatus.OK, self._read(question))

    def _read(self, question: Question) -> object:
        match question.path.strip("/"):
            case "_ping":
                return "OK"
            case "version":
                return self.version
            case "info":
                return self.info | self._count_containers()
            case "containers/json":
                return self._list_containers(question)
            case "networks":
                return list(filter(_matcher(question.filters, _NETWORK_TESTS), self.networks))
        raise UnansweredError

    def _count_containers(self) -> Json:
        running = [one for one in self.containers.values() if one["State"]["Running"]]
        return {"Containers": len(self.containers), "ContainersRunning": len(running)}

    def _list_containers(self, question: Question) -> list[Json]:
        filters = question.filters
        is_wanted = _matcher(filters, _CONTAINER_TESTS)
        with_stopped = question.query.get("all", "").lower() not in _FALSE or "status" in filters
        shown = [one for one in self.containers.values() if with_stopped or one["State"]["Running"]]
        newest_first = sorted(shown, key=lambda one: one["Created"], reverse=True)
        return [_summarize(one) for one in newest_first if is_wanted(one)]


def event_matcher(question: Question) -> Callable[[Json], bool]:
    """Return the test of whether a subscriber wants an event. Raises UnansweredError."""
    if question.method != "GET" or question.query.get("until"):
        raise UnansweredError
    return _matcher(question.filters, _EVENT_TESTS)


def _find(kind: str, name: str, candidates: Iterable[Json]) -> Answer:
    for one in candidates:
        if name and (name == one["Name"].lstrip("/") or one["Id"].startswith(name)):
            return Answer(HTTPStatus.OK, one)
    return Answer(HTTPStatus.NOT_FOUND, {"message": f"No such {kind}: {name}"})


def _summarize(container: Json) -> Json:
    config, settings = container["Config"], container["NetworkSettings"]
    status, health = container["State"]["Status"], _health_of(container)
    return {
        "Id": container["Id"],
        "Names": [container["Name"]],
        "Image": config["Image"],
        "ImageID": container["Image"],
        "Created": int(datetime.fromisoformat(container["Created"]).timestamp()),
        "Labels": config["Labels"],
        "State": status,
        "Status": status if health == "none" else f"{status} ({health})",
        "Ports": _list_ports(settings["Ports"]),
        "HostConfig": container["HostConfig"],
        "NetworkSettings": {"Networks": settings["Networks"]},
        "Mounts": container["Mounts"],
    }


def _list_ports(ports: Json) -> list[Json]:
    listed = []
    for name, bindings in ports.items():
        number, _, protocol = name.partition("/")
        port = {"PrivatePort": int(number), "Type": protocol}
        published = [
            port | {"IP": one["HostIp"], "PublicPort": int(one["HostPort"])}
            for one in bindings or ()
        ]
        listed += published or [port]
    return listed


# -- filters ---------------------------------------------------------------------------------------


def _matcher(filters: Filters, tests: _Tests) -> Callable[[Json], bool]:
    """An object must have all the labels, and match any value of each other filter."""
    if not filters.keys() <= tests.keys():
        raise UnansweredError

    def matches(candidate: Json) -> bool:
        for name, values in filters.items():
            results = [tests[name](candidate, value) for value in values]
            if results and not (all(results) if name == "label" else any(results)):
                return False
        return True

    return matches


def _has_label(labels: Mapping[str, str], wanted: str) -> bool:
    key, has_value, value = wanted.partition("=")
    return key in labels and (not has_value or labels[key] == value)


def _has_name(candidate: Json, pattern: str) -> bool:
    name = candidate["Name"]
    try:
        return bool(re.search(pattern, name) or re.search(pattern, name.lstrip("/")))
    except re.error:
        raise UnansweredError from None


def _health_of(container: Json) -> str:
    return str(container["State"].get("Health", {}).get("Status", "none"))


def _is_in_network(container: Json, network: str) -> bool:
    places = container["NetworkSettings"]["Networks"]
    return network in places or any(one["NetworkID"] == network for one in places.values())


def _concerns(event: Json, container: str) -> bool:
    actor = event["Actor"]
    return bool(actor["ID"].startswith(container) or actor["Attributes"]["name"] == container)


_CONTAINER_TESTS: _Tests = {
    "id": lambda container, value: container["Id"].startswith(value),
    "name": _has_name,
    "label": lambda container, value: _has_label(container["Config"]["Labels"], value),
    "status": lambda container, value: container["State"]["Status"] == value,
    "health": lambda container, value: _health_of(container) == value,
    "network": _is_in_network,
}
_NETWORK_TESTS: _Tests = {
    "id": lambda network, value: network["Id"].startswith(value),
    "name": _has_name,
    "label": lambda network, value: _has_label(network["Labels"], value),
    "driver": lambda network, value: network["Driver"] == value,
    "scope": lambda network, value: network["Scope"] == value,
}
_EVENT_TESTS: _Tests = {
    "type": lambda event, value: event["Type"] == value,
    "scope": lambda event, value: event["scope"] == value,
    "event": lambda event, value: value in (event["Action"], event["Action"].partition(":")[0]),
    "label": lambda event, value: _has_label(event["Actor"]["Attributes"], value),
    "container": _concerns,
}
