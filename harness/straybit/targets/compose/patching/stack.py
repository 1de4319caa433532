"""Several compose files, of which a later one overrides the earlier ones."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from straybit.targets.compose.patching.document import Document, Path
from straybit.targets.compose.patching.tree import PatchError


@dataclass(frozen=True)
class Stack:
    """The parsed compose files of an application, by name. Later ones override earlier ones."""

    documents: Mapping[str, Document]

    def list_values(self, path: Path) -> dict[str, Any]:
        """Return the value at a path of keys, for each compose file that has one there."""
        values = {name: document.get(path) for name, document in self.documents.items()}
        return {name: value for name, value in values.items() if value is not None}

    def get(self, path: Path) -> Any:  # noqa: ANN401 - like `Node.meaning`
        """Return the value at a path of keys in the last compose file that has one, or None."""
        return next(reversed(self.list_values(path).values()), None)

    def edit(self, file: str, change: Callable[[Document], Document]) -> Stack:
        """Return the compose files with an edit applied to one of them."""
        return Stack({**self.documents, file: change(self.documents[file])})

    def find_home(self, service: str, key: str, *, may_extend: bool = False) -> str:
        """Return the first compose file that defines a service, as the place to add a setting.

        Raises PatchError if the setting cannot safely be added, as when another service extends
        this one. With `may_extend`, this service may itself inherit settings through `extends`.
        """
        path = ("services", service)
        if not any(self.get((*path, source)) for source in ("image", "build", "extends")):
            origin = "an included file" if self.get(("include",)) else "none of the compose files"
            raise PatchError(f"{service} is defined in {origin}")
        if heir := self._find_heir(service):
            raise PatchError(f"{heir} extends {service}, and would change too")
        if self.get((*path, "extends")) and not may_extend:
            raise PatchError(f"{service} may inherit `{key}` through `extends`")
        self.refuse_tags((*path, key))
        return next(iter(self.list_values(path)))

    def find_last(self, service: str, key: str, *, may_extend: bool = False) -> str:
        """Return the compose file in which a service's setting `key` must be changed.

        That is the last file that has this setting, or else the first that has the service.
        Like `find_home`, it raises PatchError unless a change of the key is safe to write.
        """
        home = self.find_home(service, key, may_extend=may_extend)
        return next(reversed(self.list_values(("services", service, key))), home)

    def refuse_tags(self, path: Path) -> None:
        """Raise PatchError if a compose file has `!reset` or `!override` on a path of keys."""
        for file, document in self.documents.items():
            for tag in document.list_tags(path):
                if tag in ("!reset", "!override"):
                    raise PatchError(f"{file} has `{tag}` there")

    def _find_heir(self, service: str) -> str:
        for file, services in self.list_values(("services",)).items():
            for name in services:
                base = self.documents[file].get(("services", name, "extends"))
                if isinstance(base, dict):
                    is_ours = "file" not in base or self._has_file(base["file"])
                    base = base.get("service") if is_ours else None
                if base == service:
                    return str(name)
        return ""

    def _has_file(self, path: str) -> bool:
        return any(name.rpartition("/")[2] == path.rpartition("/")[2] for name in self.documents)
