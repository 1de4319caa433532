"""Containers that were started without compose, chosen by name or by label."""

from __future__ import annotations

import re
from collections.abc import Sequence
from zlib import crc32

from typing_extensions import override

from straybit.backends.containers.containers import ONE_OFF, SERVICE
from straybit.backends.containers.details import ContainerSummary
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.owner import RUN
from straybit.targets.compose.containers.group import STARTED, ContainerGroup
from straybit_faults.names import suggest_alternatives

TESTCONTAINERS = "org.testcontainers"
"""A label of every container that Testcontainers starts."""
MIN_ID_LENGTH = 12
"""The length of the ids that `docker ps` prints."""

_RANDOM_NAME = re.compile(r"[a-z]+_[a-z]+\d?")


class Selection(ContainerGroup):
    """An application without a compose file: containers that the user selects by name or label.

    Each of `labels` is `KEY` or `KEY=VALUE`. Containers with such a label may also start later.
    """

    def __init__(self, engine: Engine, names: Sequence[str], labels: Sequence[str]) -> None:
        self.engine = engine
        self.label = ""
        self._names = [name.lstrip("/") for name in names]
        self._labels = labels
        selectors = " ".join(sorted([*self._names, *labels]))
        self.project = f"containers-{crc32(selectors.encode()):08x}"
        self._require_running()
        self.model = {"services": {self.service_in(one): {} for one in self.summaries(*STARTED)}}

    @override
    def members(self) -> list[ContainerSummary]:
        return [summary for summary in self.engine.containers() if self._is_selected(summary)]

    def service_in(self, summary: ContainerSummary) -> str:
        """Return the compose service of a container, or else its name.

        Testcontainers gives random names, so its containers are called after their images.
        """
        labels = summary.labels
        if labels.get(ONE_OFF) == "True":
            return ""
        if labels.get(ONE_OFF) == "False":
            return labels[SERVICE]
        name = summary.name
        if TESTCONTAINERS in labels and _RANDOM_NAME.fullmatch(name):
            return _short_image_name(summary)
        return name

    def _is_selected(self, summary: ContainerSummary) -> bool:
        if any(_is_called(summary, name) for name in self._names):
            return True
        labels = summary.labels
        if labels.get(RUN) == self.run_label or _short_image_name(summary) == "ryuk":
            return False  # Ryuk removes the containers of Testcontainers when its caller hangs up
        pairs = {f"{key}={value}" for key, value in labels.items()}
        return any(label in labels or label in pairs for label in self._labels)

    def _require_running(self) -> None:
        running = [summary for summary in self.engine.containers() if summary.state in STARTED]
        for name in self._names:
            if not any(_is_called(summary, name) for summary in running):
                all_names = sorted(summary.name for summary in running)
                suggestion = suggest_alternatives(name, all_names, "these are running:")
                advice = suggestion if running else "start it first"
                raise EngineError(f"No container {name!r} is running; {advice}")


def _is_called(summary: ContainerSummary, name: str) -> bool:
    is_id = len(name) >= MIN_ID_LENGTH and summary.id.startswith(name)
    return is_id or name == summary.name


def _short_image_name(summary: ContainerSummary) -> str:
    """Return the short name of a container's image, like `postgres` for `library/postgres:16`."""
    return re.split("[:@]", summary.image.rpartition("/")[2])[0]
