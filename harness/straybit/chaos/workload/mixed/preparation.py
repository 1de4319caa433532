"""Find the nodes of a store that share their keys, and prepare a session for each such group."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from contextlib import closing, suppress

from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import HotKeyLayout, StoreLayout, TrialStage
from straybit.chaos.workload.mixed.clients import Kind
from straybit.chaos.workload.mixed.keys import COLD_KEYS
from straybit.chaos.workload.mixed.session import MixedSession
from straybit.chaos.workload.mixed.tryout import try_each_kind
from straybit.chaos.workload.session import WorkloadClock
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.survey import survey


def open_sessions(
    store: DataStore, seeded: StoreLayout | None, clock: WorkloadClock, *, cut_off: Collection[str]
) -> list[MixedSession]:
    """Return sessions with their first keys. `seeded` is what this trial has seen of the store.

    Raises TargetError if the store cannot take the workload.
    """
    is_known = seeded or store.replicas or store.holders
    if not is_known and (problem := survey(store, clock)):
        store.replicas, store.holders = set(), {}
        raise TargetError(problem)
    groups = _writers_by_readers(store, seeded.replicas if seeded else store.replicas)
    if not groups:
        raise TargetError(
            store.explain("no node finds every key; use a client that follows redirects")
        )

    unread = [node for node in store.readers if not any(node in readers for readers in groups)]
    sessions = []
    for readers, writers in groups.items():
        layout = HotKeyLayout(
            name=store.name if len(groups) == 1 else f"{store.name} of {', '.join(readers)}",
            writers=tuple(writers),
            readers=readers,
            server_count=store.server_count,
            keeps_data_s=store.keeps_data_s,
            left_out={f"reads through {node}": "it did not show every key" for node in unread},
        )
        sessions.append(_prepare(store, layout, clock, cut_off))
    return sessions


def _writers_by_readers(
    store: DataStore, replicas: Collection[str]
) -> dict[tuple[str, ...], list[str]]:
    if replicas:
        return {tuple(sorted(replicas)): list(store.writers)}
    groups = defaultdict(list)
    for writer, holders in store.holders.items():
        if holders and writer in store.writers:
            groups[holders].append(writer)
    return groups


def _prepare(
    store: DataStore, layout: HotKeyLayout, clock: WorkloadClock, cut_off: Collection[str]
) -> MixedSession:
    """The tryout has keys and a log of its own, so what it leaves out is never judged."""
    tryout = try_each_kind(MixedSession(store, layout, clock), cut_off=cut_off)
    layout.left_out.update(tryout.left_out)
    session = MixedSession(store, layout, clock)
    session.kinds = tryout.kinds
    session.usual_read_s = tryout.usual_read_s
    requests = session.connect(tryout.writer, TrialStage.BASELINE)
    with closing(requests), suppress(Exception):  # the log has it, and clients add the rest
        for _ in range(COLD_KEYS):
            key = session.keys.new_key()
            requests.write(Kind.PUT, key)
            session.keys.cold.append(key)
    return session
