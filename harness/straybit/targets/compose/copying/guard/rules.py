"""Which requests to the engine a test on a copy may not make. This module does no I/O itself.

A test may list and inspect everything, and do what it likes with anything but the original.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from straybit.targets.compose.containers.application import CONFIG_FILES, PROJECT

Json = Mapping[str, Any]

_VERSION = re.compile(r"^/v[\d.]+(?=/)")
_WITH_SETTINGS = re.compile(r"/(containers|volumes|networks)/create|/networks/.+/(dis)?connect")
_VOLUME_OF_COPY = re.compile(r"/volumes/[^/]+-copy-[0-9a-f]{6}_[^/]+")
_BUILDS = ("/build", "/grpc", "/session", "/images/load")
_REGISTRY = re.compile(r"^(index\.)?docker\.io/(library/)?")


@dataclass(frozen=True)
class Request:
    """An HTTP request to the Docker API. Its `path` lacks the prefix with the API's version."""

    method: str
    path: str
    query: Mapping[str, str]

    @classmethod
    def parse(cls, method: str, url: str) -> Request:
        """Parse the HTTP method and URL of a request to the Docker API."""
        parts = urlsplit(url)
        return cls(method, _VERSION.sub("", unquote(parts.path)), dict(parse_qsl(parts.query)))

    @property
    def has_settings(self) -> bool:
        """Whether a Docker API request has a JSON body that may name resources of the original."""
        return bool(_WITH_SETTINGS.fullmatch(self.path))

    @property
    def removes_volume_of_copy(self) -> bool:
        """Whether a Docker API request removes a copy's named volume, as `down --volumes` does."""
        return self.method == "DELETE" and bool(_VOLUME_OF_COPY.fullmatch(self.path))


@dataclass(frozen=True, kw_only=True)
class Property:
    """The containers, volumes, networks, files and images of the original, which tests must spare.

    `paths` are those that it writes to, and `images` those of its images that the engine has.
    `inspect` takes a kind, such as `containers`, and a name or an id. It returns what the engine
    says about that, or an empty mapping.
    """

    project: str
    files: Collection[str]
    volumes: Collection[str]
    networks: Collection[str]
    paths: Collection[str]
    images: Collection[str]
    has_built_images: bool
    inspect: Callable[[str, str], Json]

    def explain_refusal(self, request: Request, body: bytes) -> str:
        """Return why a test may not send a request to the Docker API, or an empty string.

        Raises ValueError for a malformed body.
        """
        settings = json.loads(body) if request.has_settings else {}
        for reason in self._find_reasons(request, settings):
            return (
                f"straybit: {reason}, but this test runs on a copy. To reach the copy, use the "
                "fixture `cluster`, and then `cluster.exec`, or `docker compose` without -f and -p."
            )
        return ""

    def _find_reasons(self, request: Request, settings: Json) -> Iterator[str]:
        kind, _, rest = request.path.lstrip("/").partition("/")
        name, _, action = rest.partition("/")
        is_inspection = request.method == "GET" and (kind != "containers" or action in ("", "json"))
        if is_inspection or request.method == "HEAD":  # whose reply could not show a reason
            return
        if rest == "prune" and kind != "build":
            yield f"pruning would also remove the unused {kind} of your own application"
        elif request.path in _BUILDS and self.has_built_images:
            yield "a new image might replace one of your own application"
        elif kind in ("images", "commit"):
            yield from self._judge_image(request, rest)
        if request.has_settings and name == "create":
            yield from self._judge_creation(kind, settings)
        elif kind in ("containers", "volumes", "networks"):
            yield from self._judge(kind, name)
            yield from self._judge("containers", settings.get("Container"))
        elif kind == "commit":
            yield from self._judge("containers", request.query.get("container"))

    def _judge(self, kind: str, name: str | None) -> Iterator[str]:
        """Yield a reason to refuse a test's Docker request if its target belongs to the original.

        The target is a container, a volume or a network. Docker is asked to resolve its name, since
        a request may also give the beginning of an id.
        """
        if not name:
            return
        details = self.inspect(kind, name)
        labels = (details.get("Config") or details).get("Labels") or {}
        full_name = details.get("Name", name).lstrip("/")
        names = {"volumes": self.volumes, "networks": self.networks}.get(kind, ())
        if labels.get(PROJECT) == self.project or full_name in names:
            yield f"the {kind.removesuffix('s')} {full_name} belongs to your own application"

    def _judge_creation(self, kind: str, settings: Json) -> Iterator[str]:
        labels = settings.get("Labels") or {}
        project = labels.get(PROJECT, "")
        if project == self.project:
            yield f"{project} is your own application"
        # Compose creates no network for the file of a copy.
        is_for_copy = kind == "networks" and project.startswith(f"{self.project}-copy-")
        if is_for_copy or set(labels.get(CONFIG_FILES, "").split(",")).intersection(self.files):
            yield "your own compose file leads to your real data"
        if kind == "containers":
            yield from self._judge_container(settings)
        elif kind == "volumes":
            yield from self._judge_path((settings.get("DriverOpts") or {}).get("device", ""))

    def _judge_container(self, settings: Json) -> Iterator[str]:
        config = settings.get("HostConfig") or {}
        for source in _list_writable_sources(config):
            is_path = source.startswith("/")
            yield from self._judge_path(source) if is_path else self._judge("volumes", source)
        for entry in config.get("VolumesFrom") or ():
            yield from self._judge("containers", entry.partition(":")[0])
        for key in ("NetworkMode", "PidMode", "IpcMode"):
            if (mode := config.get(key) or "").startswith("container:"):
                yield from self._judge("containers", mode.removeprefix("container:"))
        endpoints = (settings.get("NetworkingConfig") or {}).get("EndpointsConfig") or ()
        for network in [config.get("NetworkMode"), *endpoints]:
            yield from self._judge("networks", network)

    def _judge_path(self, source: str) -> Iterator[str]:
        path = PurePosixPath(source)
        for own in map(PurePosixPath, self.paths):
            if path.is_relative_to(own) or own.is_relative_to(path):
                yield f"a container could write to {own}, which belongs to your own application"

    def _judge_image(self, request: Request, removed: str) -> Iterator[str]:
        """Yield a reason to refuse a test's Docker request if it changes an image of the original.

        A request may remove such an image. A pull, a tag or a commit may move its name to another
        image.
        """
        name = request.query.get("repo") or request.query.get("fromImage") or ""
        if tag := request.query.get("tag"):
            name += f":{tag}"
        names = [name]
        if request.method == "DELETE":
            image = self.inspect("images", removed)
            is_by_id = removed.removeprefix("sha256:") in image.get("Id", "")
            names = (image.get("RepoTags") or []) if is_by_id else [removed]
        for own in set(map(_full_name, names)).intersection(map(_full_name, self.images)):
            yield f"the image {own} belongs to your own application"


def _list_writable_sources(config: Json) -> Iterator[str]:
    for bind in config.get("Binds") or ():
        source, *rest = bind.split(":")
        if rest and "ro" not in rest[-1].split(","):
            yield source
    for mount in config.get("Mounts") or ():
        if mount.get("Source") and not mount.get("ReadOnly"):
            yield mount["Source"]


def _full_name(image: str) -> str:
    name = _REGISTRY.sub("", image)
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"
