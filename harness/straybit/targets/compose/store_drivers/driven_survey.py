"""Complete a store's survey from its containers, and name what it could not see."""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec.structs import replace

from straybit.chaos.history.survey import NodeSurvey, StoreSurvey
from straybit.stores.facts import KnownStore
from straybit.stores.references import find_setting
from straybit.targets.compose.containers.configs import find_configs
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import container_of

_INCLUDE = re.compile(r"(?m)^[^#\n]*\binclude\b")


def complete(survey: StoreSurvey, facts: KnownStore, services: ComposeServices) -> StoreSurvey:
    """Complete the settings and versions that a store's nodes report, from their containers.

    Settings are added from configuration files. The image's name stands in for a missing version.
    """
    nodes = {}
    for name, node in survey.nodes.items():
        container = container_of(name)
        version = node.version or f"of the image {services.details[container].config.image}"
        paths = find_configs(services, facts, [container]) if facts.in_config else []
        files = list(map(services.login_source(container).read_file, paths))
        nodes[name] = with_files(replace(node, version=version), facts, files)
    return replace(survey, nodes=nodes)


def with_files(node: NodeSurvey, facts: KnownStore, files: list[str]) -> NodeSurvey:
    """Add the settings in a node's configuration files to those that its server has reported.

    A missing setting is taken to have its default value only if every file could be read, and none
    includes another file.
    """
    text = "\n".join(files)
    is_whole = all(files) and not _INCLUDE.search(text)
    settings, unseen = dict(node.settings), dict(node.unseen)
    for name, default in facts.in_config.items():
        value = find_setting(text, name) or (default if is_whole else "")
        if value and not value.startswith("$"):
            settings[name] = value.rstrip(",;")
        else:
            unseen["settings"] = f"its configuration file does not show `{name}`"
    return replace(node, settings=settings, unseen=unseen)


def describe_gaps(survey: StoreSurvey) -> Iterator[str]:
    """Yield a sentence for the settings and the data of a store that straybit could not read."""
    nodes = survey.nodes
    if unread := [name for name in nodes if "settings" in nodes[name].unseen]:
        error = nodes[unread[0]].unseen["settings"]
        yield (
            f"{survey.name}: straybit could not read all settings of {', '.join(unread)} "
            f"({error}), so a failure may only name possible causes."
        )
    if survey.why_no_datasets:
        yield f"{survey.name}: straybit could not list all of your data ({survey.why_no_datasets})."
