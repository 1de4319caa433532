"""A user's system as one trial sees it, with straybit's uploads and the test's fixtures."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from typing_extensions import override

from straybit.backends.target_host import TargetHost
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.history.problems import sentences
from straybit.chaos.history.records import TESTS_OWN_PROBE
from straybit.chaos.instruments import CHECKSUM_WITH_WORKLOAD, HealthCheck, HealthProbe
from straybit.chaos.trial.guard import Guard
from straybit.chaos.workload.changed_bodies import find_changed_bodies
from straybit.chaos.workload.endpoint_traffic import plan_uploads
from straybit.chaos.workload.endpoints import S3_CHECKS, S3Endpoints
from straybit.chaos.workload.recorder import Recorder
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM, explain_unsent
from straybit.chaos.workload.tap import not_the_tests_own
from straybit.chaos.workload.traffic import GeneratedTraffic, Traffic
from straybit.target import Answer, Notice, System
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction


class TargetView(Guard):
    """A wrapper of a user's system that sends S3 uploads to it, as test traffic and as probes.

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
        self.checksum = checksum
        self._workload = workload
        self._custom_probe = steady
        self.has_tests_own_probe = steady is not None
        if steady is not None:
            self.probe_advice = (
                f"{TESTS_OWN_PROBE} replaces all other probes. Make it report this fault, "
                "or remove it, so that straybit uses its own probes and writes."
            )
        host = self.backend
        self._endpoints = host.s3_endpoints if isinstance(host, TargetHost) else S3Endpoints()
        self._only_uploads = checksum != DEFAULT_CHECKSUM
        self.probe_log = self._endpoints.probe_log
        self._announce = announce

        is_replayable = not self._only_uploads and workload is None and steady is None
        self.found_as = system.found_as if is_replayable else ""
        if workload is not None:
            self.checks = ()  # it can report any name
        elif self.checks and self._endpoints.by_service:
            self.checks = (*self.checks, *S3_CHECKS)

    @override
    def with_checksum(self, checksum: str) -> TargetView:
        if checksum != DEFAULT_CHECKSUM:
            if self._workload is not None:
                raise UnsupportedError(CHECKSUM_WITH_WORKLOAD)
            if not self._endpoints.by_service:
                raise UnsupportedError(
                    "checksum= is for straybit's own uploads, which need an S3 endpoint; "
                    f"{self._endpoints.how_to_add}"
                )
        return TargetView(
            self._system,
            checksum=checksum,
            workload=self._workload,
            steady=self._custom_probe,
            announce=self._announce,
        )

    @override
    def announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:
        if aftershock and type(self._system).aftershock is System.aftershock:
            self._announce(
                "aftershock=True restarts nothing, because this target defines no aftershock. "
                "Add Restart(NAME) to the faults of the trial."
            )
        super().announce_limits(flips, aftershock=aftershock)

    @property
    def _s3_services(self) -> list[str]:
        return list(self._endpoints.by_service) if self._only_uploads else self._endpoints.automatic

    @override
    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        doubts = list(super().prepare(flips))
        if self._custom_probe is None:
            doubts += sentences(self._endpoints.probe_every_server(self._s3_services))
        else:
            doubts += sentences(self._endpoints.probe(self._s3_services))
            doubts += self.steady()
        if doubts or not flips or self._workload is not None:
            return doubts
        self.uploads = None
        return self._plan_uploads(flips)

    @override
    def add_flips(self, flips: Sequence[Flip]) -> None:
        """Prepare for more flips in a running trial, and plan S3 uploads for them to hit.

        Raises InvalidTrial if the uploads fail even without the flips.
        """
        super().add_flips(flips)
        if self._workload is None and (failures := self._plan_uploads(flips)):
            raise InvalidTrial(failures[0])

    def _plan_uploads(self, flips: Sequence[Flip] = ()) -> tuple[str, ...]:
        """Plan the S3 uploads that a trial's flips will hit, and try them without a fault.

        Return a line for each service on which they fail.
        """
        self.uploads = self.uploads or GeneratedTraffic(self.backend.clock.now)
        plan = partial(
            plan_uploads,
            self.uploads,
            self._endpoints,
            backend=self.backend,
            checksum=self.checksum,
            flips=flips,
        )
        failures = tuple(filter(None, map(plan, self._s3_services)))
        changed = find_changed_bodies(flips, Direction.UP)
        self.changes_uploads |= bool(self._s3_services and changed.links)
        if not failures:
            for line in self.uploads.describe_left_out():
                self._announce(line)
        return failures

    @override
    def steady(self) -> Iterable[str]:
        if self._custom_probe is not None:
            with not_the_tests_own():
                return list(self._custom_probe())
        failures = self._endpoints.probe_every_server(self._s3_services)
        return list(sentences(failures)) or super().steady()

    @override
    def health_probes(self, *, is_disrupted: bool, since: float = 0.0) -> Sequence[HealthProbe]:
        """Return the health probes of a user's system, plus test uploads to its S3 services.

        If the test has its own probe, that replaces all of them except the probes of callers.
        Those are always included, so that reports can name the callers.
        """
        probes = list(super().health_probes(is_disrupted=is_disrupted, since=since))
        if self._custom_probe is not None:
            dependents = [probe for probe in probes if probe.dependent]
            return [HealthProbe.of_user(TESTS_OWN_PROBE, self.steady), *dependents]
        if not (services := self._s3_services):
            return probes
        probes.insert(0, HealthProbe("uploads", partial(self._endpoints.probe, services)))
        if self._endpoints.servers_in_turn(services) > 1:
            # During a fault, a repeated upload could overwrite what a flip has changed.
            every_server = partial(self._endpoints.probe_every_server, services)
            probes.append(HealthProbe("uploads", every_server, is_symptom=False))
        return probes

    @override
    def drive(self, link: str) -> Iterable[Answer]:
        if self._workload is not None:
            with not_the_tests_own():
                return list(self._workload.step() or ())
        if self.uploads is None:
            self._plan_uploads()
        assert self.uploads is not None
        self.uploads.step()
        return () if self._only_uploads else super().drive(link)

    @override
    def reread(self) -> Iterable[Answer]:
        answers = list(super().reread())
        if self._workload is not None:
            with not_the_tests_own():
                answers += self._workload.reread() or ()
        return answers

    @override
    def look_for(self, paths: Iterable[str], recorder: Recorder) -> None:
        self._endpoints.look_for(paths, recorder)

    @override
    def notices(self) -> Iterable[Notice]:
        return [*super().notices(), *self._endpoints.take_rejections()]

    @override
    def why_blind(self, check: str) -> str:
        if not self._s3_services or self._workload is not None:
            return ""
        # If a client sends two checksums, most servers don't say which one failed.
        return explain_unsent(check, self.checksum) or self._explain_ambiguity(check)

    def _explain_ambiguity(self, check: str) -> str:
        if self._only_uploads or check not in ("crc32", "sha256"):
            return ""
        return f'To test {check} alone, pass checksum="{check}" to cluster.trial.'
