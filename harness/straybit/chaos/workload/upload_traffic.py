"""The uploads that deliver the flips of one trial, through any number of endpoints."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator

from straybit.chaos.workload.balancer_uploads import BalancerUploads
from straybit.chaos.workload.uploads import Uploads
from straybit.target import Answer


class UploadTraffic(ABC):
    """See `Traffic`. A subclass adds each endpoint's clients, and says whose turn it is."""

    def __init__(self) -> None:
        self._clients: dict[str, list[Uploads]] = {}
        self._faulty: dict[str, BalancerUploads] = {}
        self._step_count = 0

    @abstractmethod
    def _step_through(self, endpoint: str, number: int) -> Iterable[Answer]:
        """Send one endpoint's part of a step. Steps are numbered from 0."""

    @property
    def has_unsent_kinds(self) -> bool:
        """Whether a faulty balancer has yet to get each kind of upload."""
        return bool(self._faulty) and not self._step_count

    def rehearse(self) -> tuple[str, ...]:
        """Send each kind of upload unchanged, and return what went wrong."""
        return tuple(filter(None, (uploads.rehearse() for uploads in self._faulty.values())))

    def describe_left_out(self) -> list[str]:
        """Return a line for each kind of upload that is not sent."""
        return [line for first, *_ in self._clients.values() for line in first.describe_left_out()]

    def step(self) -> Iterator[Answer]:
        """Write and read through each endpoint."""
        number = self._step_count
        self._step_count += 1
        for endpoint in self._clients:
            yield from self._step_through(endpoint, number)

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written."""
        for clients in self._clients.values():
            for client in clients:
                yield from client.reread()
