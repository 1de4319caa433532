"""A user's system as one trial sees it, with straybit's uploads and the test's fixtures."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

import msgspec

from straybit.chaos.history.records import TESTS_OWN_PROBE
from straybit.chaos.instruments import HealthCheck, HealthProbe
from straybit.chaos.trial.guard import Guard
from straybit.chaos.workload.balancer_uploads import find_changed_bodies
from straybit.chaos.workload.endpoint_traffic import EndpointTraffic
from straybit.chaos.workload.endpoints import S3_CHECKS, S3Endpoints
from straybit.chaos.workload.own_requests import not_the_tests_own
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM, explain_unsent
from straybit.chaos.workload.uploads import Traffic
from straybit.target import Answer, Notice, System
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction


class TargetView(Guard):
    """Adds uploads to the traffic and the probes of a system that has S3 endpoints.

    With a `checksum` other than the default, these uploads are the only traffic.
    `workload` replaces all traffic, and `steady` all probes.
    `announce` tells the user about each kind of upload that is left out.
    """

    def __init__(
        self,
        system: System,
        *,
        checksum: str = DEFAULT_CHECKSUM,
        workload: Traffic | None = None,
        steady: HealthCheck | None = None,
        announce: Callable[[str], None] = lambda _: None,
    ) -> None:
        super().__init__(system)
        self.trials = system.trials
        self.checksum = checksum
        self._workload = workload
        self._custom_probe = steady
        if steady is not None:
            self.probe_advice = ""
        self._endpoints: S3Endpoints = getattr(self.backend, "s3_endpoints", None) or S3Endpoints()
        self._only_uploads = checksum != DEFAULT_CHECKSUM
        self._traffic: EndpointTraffic | None = None
        self._announce = announce

        is_replayable = not self._only_uploads and workload is None and steady is None
        self.found_as = system.found_as if is_replayable else ""
        if workload is not None:
            self.checks = ()  # it can report any name
        elif self.checks and self._endpoints.by_service:
            self.checks = (*self.checks, *S3_CHECKS)

    @property
    def _s3_services(self) -> list[str]:
        return list(self._endpoints.by_service) if self._only_uploads else self._endpoints.automatic

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System."""
        doubts = [*super().prepare(flips), *self._endpoints.probe(self._s3_services)]
        if self._custom_probe is not None:
            doubts += self.steady()
        if doubts or not flips or self._workload is not None:
            return doubts
        return self._rehearse(flips)

    def _rehearse(self, flips: Sequence[Flip]) -> tuple[str, ...]:
        self._traffic = self._create_traffic(flips)
        failures = self._traffic.rehearse()
        changed = find_changed_bodies(flips, Direction.UP)
        self.changes_uploads = bool(self._s3_services and changed.links)
        self.left_out = self._traffic.describe_left_out()
        if not failures:
            for line in self.left_out:
                self._announce(line)
        return failures

    def _create_traffic(self, flips: Sequence[Flip] = ()) -> EndpointTraffic:
        services = self._s3_services
        return EndpointTraffic(
            self._endpoints, services, backend=self.backend, checksum=self.checksum, flips=flips
        )

    def steady(self) -> Iterable[str]:
        """See System."""
        if self._custom_probe is not None:
            with not_the_tests_own():
                return list(self._custom_probe())
        return self._endpoints.probe(self._s3_services) or super().steady()

    def health_probes(self, *, is_disrupted: bool) -> Sequence[HealthProbe]:
        """See InstrumentedSystem."""
        if self._custom_probe is not None:
            return [HealthProbe(TESTS_OWN_PROBE, self.steady)]
        probes = super().health_probes(is_disrupted=is_disrupted)
        if not self._s3_services:
            return probes
        return [HealthProbe("uploads", lambda: self._endpoints.probe(self._s3_services)), *probes]

    def drive(self, link: str) -> Iterable[Answer]:
        """See System."""
        if self._workload is not None:
            with not_the_tests_own():
                return list(self._workload.step() or ())
        self._traffic = self._traffic or self._create_traffic()
        answers = [self._timed(answer) for answer in self._traffic.step()]
        if not self._only_uploads:
            answers += super().drive(link)
        return answers

    def _timed(self, answer: Answer) -> Answer:
        return msgspec.structs.replace(answer, at=self.backend.clock.now())

    def has_unsent_traffic(self) -> bool:
        """See InstrumentedSystem. Without `checksum=`, the test may mean only its own client's."""
        return self._only_uploads and self._traffic is not None and self._traffic.has_unsent_kinds

    def reread(self) -> Iterable[Answer]:
        """See System."""
        answers = list(super().reread())
        if self._workload is not None:
            with not_the_tests_own():
                answers += self._workload.reread() or ()
        if self._traffic is not None:
            answers += self._traffic.reread()
        return answers

    def confirm_absent(self, paths: Iterable[str]) -> Iterable[Answer]:
        """See InstrumentedSystem."""
        return self._endpoints.confirm_absent(paths)

    def notices(self) -> Iterable[Notice]:
        """See System."""
        return [*super().notices(), *self._endpoints.take_rejections()]

    def why_blind(self, check: str) -> str:
        """See System."""
        if not self._s3_services or self._workload is not None:
            return ""
        # If a client sends two checksums, most servers don't say which one failed.
        return explain_unsent(check, self.checksum) or self._explain_ambiguity(check)

    def _explain_ambiguity(self, check: str) -> str:
        if self._only_uploads or check not in ("crc32", "sha256"):
            return ""
        return f'To test {check} alone, pass checksum="{check}" to cluster.trial.'
