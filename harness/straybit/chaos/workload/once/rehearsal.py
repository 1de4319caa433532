"""Try a store of keys before any trial."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress

from typing_extensions import override

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import seed, why_unseen
from straybit.chaos.workload.once.survey import Survey, describe_filters
from straybit.chaos.workload.protocol import NotReadyError
from straybit.chaos.workload.rehearsal import Rehearsal, ShownValues
from straybit.chaos.workload.values import value_of

RETRY_INTERVAL_S = 1.0


class KeyRehearsal(Rehearsal):
    """Tests without a fault that a store takes new keys, and returns them through every node."""

    @override
    def survey(self) -> None:
        Survey(self._store, self._store.path, self._clock).conclude()

    @override
    def show_values(self, timeout_s: float) -> ShownValues:
        keys = UniqueKeys(self._store, self._store.path, self._clock)
        by_node = {}

        def find_problems() -> Iterator[str]:
            attempts = keys.write_through(keys.path.writers, TrialStage.BASELINE)
            if not keys.acknowledged:
                yield f"no write is acknowledged: {attempts[0].error}"
            for node, reading in keys.read_everywhere(TrialStage.BASELINE).items():
                unseen = {*reading.missing, *reading.unread, *reading.changed}
                shown = [key for key in keys.acknowledged if key not in unseen]
                if not shown:
                    reason = reading.error or self._describe_filters(node)
                    yield ": ".join(filter(None, [f"{node} shows no write", reason]))
                elif node not in keys.without_copy:
                    by_node[node] = value_of(shown[0])

        problems = await_no_problems(find_problems, keys.clock, timeout_s, every_s=RETRY_INTERVAL_S)
        return ShownValues(by_node, "".join(problems[:1]))

    def _describe_filters(self, node: str) -> str:
        survey = self._store.survey(())
        return describe_filters(survey, node).removesuffix(".") if survey else ""

    @override
    def is_erased_by(self, action: Callable[[], None], timeout_s: float) -> bool:
        keys = UniqueKeys(self._store, self._store.path, self._clock)
        with suppress(NotReadyError):  # each trial reports that
            seed(keys, timeout_s)
        action()
        holdings = keys.read_everywhere(TrialStage.BASELINE)
        return bool(why_unseen(keys.so_far(), holdings))
