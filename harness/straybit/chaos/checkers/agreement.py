"""Check that a store's replicas agree on the writes that the store is free to keep or drop.

Those were never acknowledged, or came after the backup that was restored.
"""

from __future__ import annotations

from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.history.operations import Status


def find_split_writes(store: StoreLog) -> dict[str, set[str]]:
    """Return the writes on which a store's replicas disagree, with the nodes that lack each.

    This covers only writes that the store may keep or drop: those with an unknown result, and those
    made after a restored backup.
    """
    layout = store.layout
    if not layout.replicates_one_log:
        return {}
    doubtful = {key for key, put in store.due.items() if put.status is Status.UNKNOWN}
    doubtful.update(store.after_backup)
    shown = {
        node: store.last_answers(node, doubtful)
        for node, reading in store.audit.items()
        if not (reading.error or reading.unread or reading.expired)
    }
    split = {}
    for key in doubtful:
        replicas = {*layout.replicas, *layout.holders.get(store.puts[key].node, ())}
        answers = {node: shown[node][key] for node in replicas if key in shown.get(node, ())}
        lacking = {node for node, value in answers.items() if value is None}
        if 0 < len(lacking) < len(answers):
            split[key] = lacking
    return split
