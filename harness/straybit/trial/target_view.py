"""A user's system as one trial sees it, with straybit's uploads and the test's fixtures."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.target import Answer, Notice, System
from straybit.trial.guard import Guard
from straybit.trial.history import TESTS_OWN_PROBE
from straybit.trial.instruments import HealthCheck, HealthProbe
from straybit.workload.endpoints import S3_CHECKS, S3Endpoints
from straybit.workload.s3_clients import DEFAULT_CHECKSUM, explain_unsent
from straybit.workload.uploads import Traffic, Uploads
from straybit_faults.flip import Flip

QUICK_UPLOADS = 16
UPLOAD_INTERVAL_S = 0.5
"""The time between uploads after the quick ones, while a trial waits for some other message."""


class TargetView(Guard):
    """Adds uploads to the traffic and the probes of a system that has S3 endpoints.

    With a `checksum` other than the default, these uploads are the only traffic.
    `workload` replaces all traffic, and `steady` all probes.
    """

    def __init__(
        self,
        system: System,
        *,
        checksum: str = DEFAULT_CHECKSUM,
        workload: Traffic | None = None,
        steady: HealthCheck | None = None,
    ) -> None:
        super().__init__(system)
        self.trials = system.trials
        self._checksum = checksum
        self._workload = workload
        self._custom_probe = steady
        if steady is not None:
            self.probe_advice = ""
        self._endpoints: S3Endpoints = getattr(self.backend, "s3_endpoints", None) or S3Endpoints()
        self._only_uploads = checksum != DEFAULT_CHECKSUM
        self._uploads: dict[str, Uploads] = {}
        self._upload_count = 0
        self._next_upload_at = 0.0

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
        return doubts

    def steady(self) -> Iterable[str]:
        """See System."""
        if self._custom_probe is not None:
            return list(self._custom_probe())
        return self._endpoints.probe(self._s3_services) or super().steady()

    def health_probes(self, *, is_disrupted: bool) -> Sequence[HealthProbe]:
        """See InstrumentedSystem."""
        if self._custom_probe is not None:
            return [HealthProbe(TESTS_OWN_PROBE, self._custom_probe)]
        probes = super().health_probes(is_disrupted=is_disrupted)
        if not self._s3_services:
            return probes
        return [HealthProbe("uploads", lambda: self._endpoints.probe(self._s3_services)), *probes]

    def drive(self, link: str) -> Iterable[Answer]:
        """See System."""
        if self._workload is not None:
            return list(self._workload.step() or ())
        answers = self._upload()
        if not self._only_uploads:
            answers += super().drive(link)
        return answers

    def _upload(self) -> list[Answer]:
        now = self.backend.clock.now()
        if self._upload_count >= QUICK_UPLOADS and now < self._next_upload_at:
            return []
        self._upload_count += 1
        self._next_upload_at = now + UPLOAD_INTERVAL_S
        answers: list[Answer] = []
        for service in self._s3_services:
            if service not in self._uploads:
                self._uploads[service] = self._endpoints.uploads(
                    service,
                    self._checksum,
                    prefix=f"t{next(self.backend.serials):05}",
                    seed=getattr(self.backend, "seed", 0),
                )
            answers += self._uploads[service].step()
        return answers

    def reread(self) -> Iterable[Answer]:
        """See System."""
        answers = list(super().reread())
        if self._workload is not None:
            answers += self._workload.reread() or ()
        for uploads in self._uploads.values():
            answers += uploads.reread()
        return answers

    def notices(self) -> Iterable[Notice]:
        """See System."""
        return [*super().notices(), *self._endpoints.take_rejections()]

    def why_blind(self, check: str) -> str:
        """See System."""
        if not self._s3_services or self._workload is not None:
            return ""
        # If a client sends two checksums, most servers don't say which one failed.
        return explain_unsent(check, self._checksum) or self._explain_ambiguity(check)

    def _explain_ambiguity(self, check: str) -> str:
        if self._only_uploads or check not in ("crc32", "sha256"):
            return ""
        return f'To test {check} alone, pass checksum="{check}" to cluster.trial.'
