"""Send some of a workload's writes through the user's balancers and poolers."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from functools import partial

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.connections.keys import BatchReader
from straybit.chaos.workload.connections.store import UsersProxy
from straybit.chaos.workload.protocol import NotReadyError
from straybit.chaos.workload.recorder import describe_error
from straybit.chaos.workload.unique_values import UniqueValues

RETRY_INTERVAL_S = 0.3


def admit_proxies(values: UniqueValues, *, timeout_s: float, cut_off: Collection[str]) -> None:
    """Make a workload also write through each of the user's proxies that takes writes.

    Raises NotReadyError if a proxy has never taken one.
    A proxy that an earlier fault has broken is left out, so that the store can still be tested.
    """
    store = values.store
    for proxy in store.proxies:
        if proxy.name in cut_off:
            continue
        probe = partial(_find_obstacle, values, proxy)
        problems = await_no_problems(probe, values.clock, timeout_s, every_s=RETRY_INTERVAL_S)
        if not problems:
            proxy.has_worked = True
            values.layout.proxies += (proxy.name,)
        elif proxy.has_worked:
            proxy.why_left_out = proxy.why_left_out or problems[0]
        else:
            raise NotReadyError(
                f"without any fault, {proxy.name} takes no writes: {problems[0]}. Let it find the "
                f"leader, or if that port is for reads, remove it from stores.{store.name}.proxies"
            )


def _find_obstacle(values: UniqueValues, proxy: UsersProxy) -> list[str]:
    if not proxy.has_worked and (problem := _why_elsewhere(values, proxy.name)):
        return [problem]
    errors = list(_write_round(values, proxy.name, TrialStage.BASELINE))
    return errors[:1] if all(errors) else []


def _why_elsewhere(values: UniqueValues, proxy: str) -> str:
    """Return why a user's proxy seems to lead to another store than the tested one, or "".

    A write would create a table in any store, so this reads first.
    A broker needs no such check, since a message needs a topic that only the tested one has.
    """
    try:
        with values.store.connection(proxy) as connection:
            if isinstance(connection, BatchReader) and not connection.read(values.acknowledged):
                return f"it does not show what straybit has written to {values.store.name}"
    except OSError as error:
        return describe_error(error)
    return ""


def _write_round(values: UniqueValues, proxy: str, stage: TrialStage) -> Iterator[str]:
    """Write several times through a user's proxy, and yield each write's error, or "".

    There are enough writes to reach every node, if the proxy rotates them.
    """
    for _ in range(len(values.store.nodes) + 1):
        yield values.write(proxy, stage).error


def find_refusal(values: UniqueValues, proxy: str) -> list[Problem]:
    """Write several times through a user's proxy, and return a problem if any write fails."""
    error = next(filter(None, _write_round(values, proxy, TrialStage.FAULT)), "")
    sentence = f"writes through {proxy} fail: {error}"
    return [Problem(ProblemKind.FAILED_REQUEST, sentence, proxy)] if error else []
