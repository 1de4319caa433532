"""Find the detections of a trial in the logs of an application."""

from __future__ import annotations

from msgspec.structs import replace

from straybit.chaos.errors import TargetError
from straybit.quoting.complaints import SERVICE_LOGS, Complaint, KnownComplaints
from straybit.quoting.excerpts import remove_colours
from straybit.target import Notice
from straybit.targets.compose.containers.services import ComposeServices


class LogNotices:
    """Finds the new log lines which show that a service has detected a fault.

    A line that matches a pattern in `checks` is a detection by that check. Any other complaint is a
    detection by its service, unless baseline runs had it too.

    If the description has `checks` or `only_checks`, only its own patterns count: the nodes of a
    cluster warn about each other all the time. Methods raise BackendError.
    """

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._checks = {
            name: SERVICE_LOGS.with_pattern(pattern)
            for name, pattern in services.description.checks.items()
        }
        self._ignores_complaints = bool(self._checks) or services.description.only_checks
        self._baseline = KnownComplaints()

    def learn(self, *, must_be_quiet: bool = False) -> bool:
        """Learn the usual complaints from a baseline run's logs; return whether any was new.

        Raises TargetError if a line logged without a fault would make any flip seem detected.
        """
        rejections, complaints = self._read()
        if rejections:
            rejection = rejections[0]
            raise TargetError(
                f"The pattern of the check {rejection.by} matches a line of {rejection.service} "
                f"without any fault ({rejection.about}). Narrow it down in x-straybit."
            )
        if complaints and must_be_quiet:
            complaint = complaints[0]
            raise TargetError(
                f"{complaint.service} complains without any fault ({complaint.brief}). "
                "Configure its `notices` or name the `checks` in x-straybit."
            )
        self._baseline.add(complaints)
        return bool(complaints)

    def take(self) -> list[Notice]:
        """Return the detections of faults that the services have logged since the last call."""
        rejections, complaints = self._read()
        return rejections + [_as_notice(complaint, complaint.service) for complaint in complaints]

    def _read(self) -> tuple[list[Notice], list[Complaint]]:
        """Read the services' new log lines; return the detections by checks, and complaints.

        A detection is a line that matches a pattern in the description's `checks`. Complaints that
        baseline runs had too are left out.
        """
        rejections = []
        complaints = []
        for service, logged_at, line in self._services.unread_logs.take(self._services.names):
            at = self._services.clock.from_unix(logged_at)
            for check, detector in self._checks.items():
                if rejection := detector.detect(line, service, at=at):
                    rejections.append(_as_notice(rejection, check, is_single=True))
            pattern = self._services.description.notices.get(service) or None
            if self._ignores_complaints and pattern is None:
                continue
            if complaint := SERVICE_LOGS.with_pattern(pattern).detect(line, service, at=at):
                complaints.append(complaint)
        return rejections, self._baseline.new_among(complaints)


def _as_notice(complaint: Complaint, check: str, *, is_single: bool = False) -> Notice:
    return Notice(
        by=check,
        service=complaint.service,
        at=complaint.at,
        about=replace(complaint, words=remove_colours(complaint.words)).brief,
        is_single=is_single,
    )
