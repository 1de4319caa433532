"""The settings of straybit's index in Elasticsearch or OpenSearch.

Durability belongs to each index, and a template for `orders-*` does not match straybit's.
With the server's defaults, a test would pass while the user's indices lose data.
So straybit's index takes the weakest settings among the user's indices and templates.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, ClassVar, Literal

from straybit.stores.settings import Count, StoreSettings

DURABILITY = "index.translog.durability"
REPLICAS = "index.number_of_replicas"
_AUTO_REPLICAS = "index.auto_expand_replicas"
_IGNORED_PREFIXES = (".", "top_queries-", "security-auditlog-", "straybit_")
"""Those of the server's own indices, and of what earlier runs have left."""
_DATA_STREAM_PREFIX = ".ds-"

IndexSettings = Mapping[str, str]
"""Values by their full names, such as `index.number_of_replicas`."""
_Json = Mapping[str, Any]


class ElasticsearchSettings(StoreSettings, frozen=True, kw_only=True):
    """With `auto`, a setting of the index follows the user's indices and templates."""

    user: str = ""
    password: str = ""
    translog_durability: Literal["auto", "request", "async"] = "auto"
    replicas: Count | Literal["auto"] = "auto"

    default_port = 9200
    durability: ClassVar[Mapping[str, str]] = {
        "translog_durability": "or request, async; auto is async if any index or template is",
        "replicas": "or a number; auto uses every node, or is 0 if any index or template has 0",
    }

    @property
    def login(self) -> str:
        """The user and the password. The default user is the image's administrator."""
        administrator = "admin" if self.kind == "opensearch" else "elastic"
        return f"{self.user or administrator}:{self.password}"

    def for_index(
        self, users: Iterable[IndexSettings], data_nodes: int, *, may_fail_over: bool = False
    ) -> IndexSettings:
        """Return the settings of straybit's index. `users` is read only if one is `auto`."""
        durability, replicas = self.translog_durability, self.replicas
        users = list(users) if "auto" in (durability, replicas) else []
        if durability == "auto":
            durability = "async" if any(map(_is_async, users)) else "request"
        if replicas == "auto":
            is_single = any(map(_has_no_replica, users)) and not may_fail_over
            replicas = 0 if is_single else max(data_nodes - 1, 0)
        return {DURABILITY: durability, REPLICAS: str(replicas)}


def _is_async(settings: IndexSettings) -> bool:
    return settings.get(DURABILITY, "").lower() == "async"


def _has_no_replica(settings: IndexSettings) -> bool:
    return settings.get(REPLICAS) == "0" and settings.get(_AUTO_REPLICAS, "false") == "false"


def users_indices(indices: _Json) -> dict[str, IndexSettings]:
    """Return the settings of those indices that are neither the server's nor straybit's."""
    names = (name for name in indices if _is_users([name.removeprefix(_DATA_STREAM_PREFIX)]))
    return {name: _settings_in(indices[name]) for name in names}


def users_settings(get: Callable[[str], _Json], indices: _Json) -> Iterator[IndexSettings]:
    """Yield the settings of the user's indices and templates. `get` asks the server for a path."""
    yield from users_indices(indices).values()
    for template in get("_template?filter_path=*.index_patterns,*.settings").values():
        if _is_users(template.get("index_patterns", ())):
            yield _settings_in(template)
    yield from _composed_settings(get)


def _composed_settings(get: Callable[[str], _Json]) -> Iterator[IndexSettings]:
    """Later parts override earlier ones. Users may add parts to the server's own templates."""
    components = _templates_of(get, "component_template")
    for template in _templates_of(get, "index_template").values():
        if not _is_users(template.get("index_patterns", ())):
            continue
        parts = [components.get(name, {}) for name in template.get("composed_of", ())]
        settings: dict[str, str] = {}
        for part in (*parts, template):
            if not _is_built_in(part):
                settings |= _settings_in(part.get("template", {}))
        yield settings


def _templates_of(get: Callable[[str], _Json], kind: str) -> dict[str, _Json]:
    entries = get(f"_{kind}?filter_path=-**.mappings").get(f"{kind}s", ())
    return {entry["name"]: entry.get(kind, {}) for entry in entries}


def _is_users(patterns: Iterable[str]) -> bool:
    return any(not pattern.startswith(_IGNORED_PREFIXES) for pattern in patterns)


def _is_built_in(template: _Json) -> bool:
    return template.get("_meta", {}).get("managed") is True


def _settings_in(owner: _Json) -> dict[str, str]:
    return dict(_flatten(owner.get("settings", {})))


def _flatten(settings: _Json, prefix: str = "") -> Iterator[tuple[str, str]]:
    for name, value in settings.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{name}.")
        else:
            yield prefix + name, str(value)
