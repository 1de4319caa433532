"""Draft the tests that can run on an application. This module does no I/O."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterable, Sequence

from straybit.backends.containers.containers import service_of
from straybit.quoting import gate
from straybit.stores.facts import RECOVERY_BUDGET_S
from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.application_tests import ApplicationTests
from straybit.targets.compose.drafting.description import DescriptionDraft
from straybit.targets.compose.drafting.disk_tests import DiskTests
from straybit.targets.compose.drafting.message_tests import MessageTests
from straybit.targets.compose.drafting.outage_tests import OutageTests
from straybit.targets.compose.drafting.outline import SuiteOutline
from straybit.targets.compose.drafting.seen import SeenApplication, SeenCluster
from straybit.targets.compose.network.traffic import TEST

_UNKNOWN = "straybit knows no store there"
_NO_BACKUPS = "`backups` has no commands for it, and only you know how you take one"

START_MARGIN = 2
"""The recovery budget as a multiple of the application's measured start time.

A start after a crash has more to do, and another machine may be slower.
"""
BUDGET_STEP_S = 10


class SuiteDraft:
    """The test module that `init` drafts for an application.

    `omissions` has a sentence on each test that does not fit the application.
    """

    def __init__(self, seen: SeenApplication, description: DescriptionDraft) -> None:
        self._seen = seen
        self._description = description
        self._outline = SuiteOutline(seen, description)
        self._outages = OutageTests(self._outline)
        self._disks = DiskTests(self._outline)
        self._messages = MessageTests(self._outline)
        self.omissions = self._outline.omissions

        self._messages.add_upload()
        ApplicationTests(self._outline).add_whole_application()
        for cluster in seen.clusters:
            if not seen.is_coordinator(cluster):
                self._add_for_cluster(cluster)
        self._add_for_others()
        self._add_backups()
        self.omissions += [line for store in seen.stores for line in store.unused_proxies]
        self.omissions += [
            f"No test for {name}: it has exited with an error." for name in seen.failed
        ]

    def _add_for_cluster(self, cluster: SeenCluster) -> None:
        self._outages.add_outages(cluster)
        self._outages.add_roll(cluster)
        self._outages.add_down_and_up(cluster)
        self._disks.add_disk_faults(cluster)
        if len(self._seen.nodes_of(cluster.services)) > 1:
            self._outages.add_full_copy(cluster)
            self._outages.add_storm(cluster)
            self._messages.add_message(cluster)
            self._messages.add_write(cluster)

    def _add_for_others(self) -> None:
        """Draft the tests for the services that belong to no known store or group of peers."""
        seen = self._seen
        in_clusters = {service for cluster in seen.clusters for service in cluster.services}
        if readers := sorted(self._description.services_with("read") - in_clusters):
            self._outages.add_down_and_up(SeenCluster(tuple(readers)))
        if others := sorted(set(seen.with_volumes) - in_clusters):
            self._disks.add_disk_faults(SeenCluster(tuple(others)))
        if seen.clusters:
            services = set(map(service_of, seen.nodes))
            rebooted = seen.checked_callers if self._outline.is_tested_as_a_whole else ()
            if unknown := sorted(services.difference(in_clusters, seen.s3, rebooted, [TEST])):
                self._outline.omit("a kill or a partition", SeenCluster(tuple(unknown)), _UNKNOWN)
        elif seen.calls:
            _, callee = seen.calls[-1]
            self._outages.add_outages(SeenCluster((callee,)), has_peers=False)
        elif seen.checked_callers and not self._outline.is_tested_as_a_whole:
            self._outages.add_outages(SeenCluster((seen.checked_callers[0],)), has_peers=False)
        elif not seen.checked_callers:
            self._outline.omissions.append("No test of a kill or a partition: no services talked.")

    def _add_backups(self) -> None:
        for name in self._seen.backed_up:
            self._outline.uses[templates.BACKUP_TESTS].append((name, {"store": json.dumps(name)}))
        for subject in self._description.backups.subjects.values():
            self._outline.omissions.append(f"No test of a backup for {subject}: {_NO_BACKUPS}.")

    @property
    def recovery_budget_s(self) -> int:
        """The recovery budget in seconds that `init` writes for the drafted tests.

        It is enough for the slowest store, and for a start of the whole application.
        """
        clusters = self._seen.clusters
        budgets = [cluster.store.recovery_budget_s for cluster in clusters if cluster.store]
        failovers = filter(None, map(self._seen.failover_of, clusters))
        budgets += [failover.recovery_budget_s for failover in failovers]
        steps = math.ceil(START_MARGIN * self._seen.start_s / BUDGET_STEP_S)
        return max(steps * BUDGET_STEP_S, *(budgets or [RECOVERY_BUDGET_S]))

    @property
    def gaps(self) -> list[str]:
        """A sentence on each test that `init` omits, but could draft after a change by the user.

        That change may be one of the description or of the application.
        """
        return [line for line in self.omissions if line not in self._outline.inapplicable]

    def source(self) -> str:
        """Return the source of the drafted test module, or an empty string if no test fits."""
        order = templates.ORDER
        after_backups = order.index(templates.BACKUP_TESTS) + 1
        early, late = self._functions(order[:after_backups]), self._functions(order[after_backups:])
        if not (tests := "\n".join([*early, *late])):
            return ""
        faults = ", ".join(name for name in templates.FAULTS if re.search(rf"\b{name}[(\]]", tests))
        head = f"{templates.HEAD}\nfrom straybit import {faults}\n"
        parts = [*early, self._backups_comment(), *late]
        body = "\n".join(filter(None, parts))
        return f"{head}{self._omissions_source()}\n{body}"

    def _functions(self, chosen: Iterable[str]) -> list[str]:
        """Return the source code of each drafted test function that uses one of the templates."""
        functions = []
        for template in chosen:
            uses = self._outline.uses[template]
            suffixes = _suffixes([subject for subject, _ in uses])
            for suffix, (_, values) in zip(suffixes, uses, strict=True):
                functions.append(template.format(suffix=suffix, **values))
        return functions

    def _backups_comment(self) -> str:
        """Return the source of the drafted backup tests, as a comment for the user to enable."""
        if not (names := list(self._description.backups.subjects)):
            return ""
        described = list(self._seen.backed_up)
        suffixes = _suffixes([*described, *names])[len(described) :]
        functions = [
            templates.BACKUP_TESTS.format(suffix=suffix, store=json.dumps(name))
            for suffix, name in zip(suffixes, names, strict=True)
        ]
        source = "" if described else "from straybit import Disaster\n"
        source += "".join(functions).replace("\n\n\n", "\n\n")
        lines = "".join(f"# {line}".rstrip() + "\n" for line in source.splitlines())
        return templates.WITHOUT_BACKUPS.format(lines=lines)

    def _omissions_source(self) -> str:
        return _as_list(templates.NOT_TESTED, self.gaps) + _as_list(
            templates.NOT_APPLICABLE, self._outline.inapplicable
        )


def _as_list(template: str, sentences: Sequence[str]) -> str:
    texts = (json.dumps(gate.mask(line), ensure_ascii=False) for line in sentences)
    lines = "".join(f"    {text},\n" for text in texts)
    return template.format(lines=lines) if lines else ""


def _suffixes(subjects: Sequence[str]) -> list[str]:
    """Return a suffix for each copy of a drafted test's name, from the services that it tests.

    The suffixes are unique. A test that is drafted only once gets an empty one.
    """
    if len(subjects) == 1:
        return [""]
    suffixes = ["_in_" + re.sub(r"\W+", "_", subject) for subject in subjects]
    if len(set(suffixes)) < len(suffixes):
        return [f"{suffix}_{number}" for number, suffix in enumerate(suffixes, 1)]
    return suffixes
