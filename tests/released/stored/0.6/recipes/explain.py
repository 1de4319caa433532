from straybit.trial.checkers.findings import TrialFindings
from straybit.trial.history_file import read_histories
from straybit.trial.record import judge_history

for history in read_histories("straybit-out/pytest/histories.ndjson"):
    record = judge_history(history)
    print(history.title, history.id, record.outcome, record.why)
    print(TrialFindings(history).recovery)
