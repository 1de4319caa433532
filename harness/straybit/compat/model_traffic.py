"""Traffic on the model that judges its own answers, as `straybit.traffic` of 0.1 needs it."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import msgspec

from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.history.operations import Get, TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.generators import small_objects
from straybit.chaos.workload.recorder import next_event
from straybit.chaos.workload.traffic import GeneratedTraffic, Traffic
from straybit.target import Answer
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.traffic import GossipTraffic, balancers_for, key_space
from straybit_faults.flip import Link


class S3Traffic:
    """Writes and reads new keys through the given balancers in turn; see `key_space`."""

    def __init__(self, cluster: ReferenceCluster, balancers: Iterable[str], **options: Any) -> None:
        self._traffic = GeneratedTraffic(cluster.clock.now)
        space = self._traffic.add(key_space(cluster, balancers, **options))
        self._traffic.generators.append(small_objects(space))

    def step(self) -> Iterable[Answer]:
        """Write an object, and read it."""
        return self._answers_to(self._traffic.step)

    def reread(self) -> Iterable[Answer]:
        """Read every key that was written."""
        return self._answers_to(partial(self._traffic.read_back, TrialStage.RECOVERY))

    def _answers_to(self, send: Callable[[], None]) -> list[Answer]:
        log = self._traffic.log
        operations = [
            msgspec.structs.replace(one, stage=TrialStage.BASELINE) for one in log.operations()
        ]
        start = next_event()
        send()
        for operation in log.operations(after=start):
            # No read may lag, as if it were reading back.
            stage = TrialStage.RECOVERY if isinstance(operation.request, Get) else TrialStage.FAULT
            operations.append(msgspec.structs.replace(operation, stage=stage))
        history = TrialHistory(budgets={}, log=operations)
        return [judged.answer for judged in all_answers(history)]


def traffic_for(cluster: ReferenceCluster, link: Link, **options: Any) -> Traffic:
    """Return traffic that sends messages over `link`."""
    if balancers := balancers_for(cluster, link):
        return S3Traffic(cluster, balancers, **options)
    return GossipTraffic(cluster, link)
