"""The tests drafted so far, and the pieces of source that they share. This module does no I/O."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from functools import cached_property

from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.description import DescriptionDraft
from straybit.targets.compose.drafting.seen import SeenApplication, SeenCluster

NO_WORKLOAD = "it has no `s3`, and no working driver or `write` and `read`"
NO_COPY = "that needs a copy, and the description has `copy: false`"
NO_KNOWN_LINE = 'trial.watch(1)  # to require a line of `checks`: trial.expect_detected(by="NAME")'


class SuiteOutline:
    """Collects the tests that `init` has drafted so far, and the reasons for those that it omits.

    `uses` has, for each template of a test, what each such test is about and the values to fill in.
    """

    def __init__(self, seen: SeenApplication, description: DescriptionDraft) -> None:
        self.seen = seen
        self.description = description
        self.uses: dict[str, list[tuple[str, dict[str, str]]]] = {
            test: [] for test in templates.ORDER
        }
        self.omissions: list[str] = []
        self.inapplicable: list[str] = []
        """The omissions that no change of the description could turn into a test."""

    def add(self, template: str, cluster: SeenCluster, part: str = "", **values: str) -> None:
        """Add a test to the drafted suite, from a template of its source and the values to fill in.

        If a template is used several times, each test's name gets the name of its services, and
        `part`.
        """
        subject = f"{self.name_of(cluster)} {part}".strip()
        self.uses[template].append((subject, values))

    def omit(self, fault: str, cluster: SeenCluster, reason: str) -> None:
        """Record why `init` drafts no test of a fault for some services, to tell the user later."""
        self.omissions.append(f"No test of {fault} for {self.name_of(cluster)}: {reason}.")

    def rule_out(self, sentence: str) -> None:
        """Record a sentence for the user on a test that `init` omits since it could never apply."""
        self.omissions.append(sentence)
        self.inapplicable.append(sentence)

    def name_of(self, cluster: SeenCluster) -> str:
        """Return what drafted text calls some services: their group's name, or their own names."""
        return self.description.group_of(cluster.services) or ", ".join(cluster.services)

    def with_command(self, key: str, cluster: SeenCluster) -> list[str]:
        """Return those of a store's services on which tests can do an operation such as `read`.

        That takes a driver, or a command in the description under `key`.
        """
        return sorted(self.description.services_with(key).intersection(cluster.services))

    def leader_source(self, cluster: SeenCluster) -> str:
        """Return the Python expression by which a drafted test finds a store's leader, or ""."""
        description = self.description
        if not self.with_command("leader", cluster):
            return ""
        # A single server is its own leader, and a store with a blank may get one later.
        driven = [service for store in self.seen.stores for service in store.settings.nodes]
        others = description.services_with("leader").union(driven).difference(cluster.services)
        if not others:
            return "cluster.leader()"
        group = description.group_of(cluster.services)
        if group is None or others.intersection(description.groups[group]):
            return ""
        return f'cluster.leader("{group}")'

    def expectation(self, check: str) -> str:
        """Return the source line with which a drafted test expects a check to detect its fault.

        If the description lacks that check, the line only watches the trial.
        """
        if check in self.description.checks:
            return f'trial.expect_detected(by="{check}")'
        return NO_KNOWN_LINE

    @cached_property
    def is_tested_as_a_whole(self) -> bool:
        """Whether `init` drafts tests of the application as a whole, such as a reboot.

        It does not if there are only stores without a restart policy, since the tests of those
        stores cover the same.
        """
        seen = self.seen
        has_probes = bool(seen.clusters or seen.description.healthy or seen.with_healthcheck)
        return seen.description.copy and bool(
            seen.checked_callers or (has_probes and seen.with_policy)
        )

    def why_unstoppable(self, cluster: SeenCluster) -> str:
        """Return why drafted tests must not stop one of the given services, or "" if they may."""
        return next(filter(None, map(self.seen.unkillable.get, cluster.services)), "")

    def names_source(self, names: Sequence[str]) -> str:
        """Return the Python literal that names the nodes which a fault hits in a drafted test.

        It is a group's name, a service's name, or a list of services.
        """
        group = self.description.group_of(names)
        if group and len(self.description.groups[group]) == len(names):
            names = (group,)
        return json.dumps(names[0] if len(names) == 1 else names)


class Family:
    """The base class of objects that each add related tests to the suite that `init` drafts."""

    def __init__(self, outline: SuiteOutline) -> None:
        self._outline = outline
        self._seen = outline.seen
        self._description = outline.description


def node_source(node: str, leader: str) -> str:
    """Return the Python expression for the node that a drafted test applies its fault to.

    That is the `leader` expression if there is one, or else the quoted name `node`.
    """
    return f'{leader}  # or any node, such as "{node}"' if leader else f'"{node}"'


def with_data(cluster: SeenCluster) -> Collection[str]:
    """Return a store's services that keep data, or all its services if their roles are unknown."""
    return [service for service, role in cluster.roles.items() if role.files] or cluster.services
