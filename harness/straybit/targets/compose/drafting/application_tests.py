"""Draft the tests of an application as a whole. This module does no I/O."""

from __future__ import annotations

import json

from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.outline import Family
from straybit.targets.compose.drafting.seen import SeenCluster


class ApplicationTests(Family):
    """Drafts the tests that concern a whole application, such as a reboot or a new version."""

    def add_whole_application(self) -> None:
        """Draft the tests of a reboot and of a new version of the application, given a copy."""
        seen = self._seen
        if not self._outline.is_tested_as_a_whole:
            if seen.checked_callers:
                self._outline.omissions.append(
                    "No test of a reboot or an update: those need a copy."
                )
            return
        has_workload = seen.s3 or self._description.services_with("write")
        reboot = templates.REBOOT_WITH_STORES_TEST if has_workload else templates.REBOOT_TEST
        others = (
            templates.ORDERLY_REBOOT_TEST,
            templates.WHOLE_DOWN_TEST,
            templates.NEXT_UPDATE_TEST,
            templates.KILLED_UPDATE_TEST,
        )
        for template in (reboot, *others):
            self._outline.uses[template].append(("", {}))
        for service in seen.checked_callers:
            if service in seen.callees:
                self._outline.add(
                    templates.UPDATE_TEST, SeenCluster((service,)), service=json.dumps(service)
                )

        self._add_writes()

    def _add_writes(self) -> None:
        """Draft the tests that write through the application's own API while a fault is active.

        They only run once the description has the visitor's `write` and `read` commands.
        """
        seen = self._seen
        if not seen.ways_in:
            return
        for service in seen.checked_callers:
            subject, name = SeenCluster((service,)), json.dumps(service)
            if service not in seen.unkillable:
                self._outline.add(templates.SERVICE_KILL_TEST, subject, service=name)
            if service in seen.with_lasting_files:
                self._outline.add(templates.FULL_DISK_TEST, subject, service=name)
        for worker, cluster in seen.queues():
            store = self._description.group_of(cluster.services) or cluster.services[0]
            if not (self._outline.why_unstoppable(cluster) or worker in seen.unkillable):
                values = {"worker": json.dumps(worker), "store": json.dumps(store)}
                self._outline.add(templates.QUEUE_TEST, cluster, f"for {worker}", **values)
