from msgspec.structs import replace
from straybit.trial.history_file import read_histories
from straybit.trial.record import judge_history

for history in read_histories("straybit-out/pytest/histories.ndjson"):
    for field in ("notices", "states", "operations", "data", "probes", "exits"):
        print("without", field, judge_history(replace(history, **{field: []})).outcome)
    for store in history.data:
        written = len(store.older_writes) + len(store.acknowledged)
        for node, read in store.audit.items():
            print(node, "lacks", len(read.missing), "of", written, read.missing[:3])
