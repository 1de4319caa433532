"""The results of a campaign:
a trial counts once, nothing is played twice, and the database is a copy.
"""

import itertools
import sqlite3
from collections import Counter
from contextlib import closing, suppress
from types import SimpleNamespace

import google_crc32c
import msgspec
import pytest
from campaign_samples import FIELDS, MESSAGE, PLAN, one, played, replace

from straybit.journal.file import read_journal
from straybit.journal.records import Interrupted, Trial
from straybit.outcome import Outcome
from straybit.search.campaign.conduct import Tally, conduct
from straybit.search.campaign.space import census
from straybit.search.campaign.spec import Setup
from straybit.search.campaign.stop import Stop
from straybit.search.campaign.store import DATABASE, Store, StoreError, journal_paths, read_campaign


class Lanes:
    """Plays trials without a cluster, and raises an error at `dies_at`."""

    def __init__(self, ends=None, dies_at=None, error=KeyboardInterrupt):
        self.ends = ends or {}
        self.dies_at = dies_at
        self.error = error
        self.played = []

    def run(self, backend, specs, on_result):
        for attempts in self.play(specs):
            on_result(attempts)

    def play(self, specs):
        for spec in specs:
            if len(self.played) == self.dies_at:
                raise self.error
            self.played.append(spec.id)
            yield (one(spec, self.ends),)

    def close(self):
        pass


@pytest.fixture
def store():
    return Store(PLAN, "sim")


def test_a_trial_counts_once(store):
    """The last verdict counts, because damage may appear later.

    An INVALID attempt does not replace it.
    """
    first, second = PLAN.trials()[1:3]
    store.put(one(first, {}))
    store.put(one(first, dict.fromkeys(FIELDS, "SPREAD")))
    store.put(one(first, dict.fromkeys(FIELDS, "INVALID")))
    store.put(one(second, dict.fromkeys(FIELDS, "INVALID")))
    store.put(one(second, dict.fromkeys(FIELDS, "HANG")))
    assert [str(trial.outcome) for trial in store.trials()] == ["SPREAD", "HANG"]
    assert (store.done, store.counts) == (2, Counter({Outcome.SPREAD: 1, Outcome.HANG: 1}))


def test_a_control_that_the_host_failed_once_does_not_stop_a_campaign(store, tmp_path):
    """An INVALID first attempt of a control does not count
    for `--stop-at INVALID` once a later one is valid.
    """

    class FailsOnce(Lanes):
        def play(self, specs):
            for spec in specs:
                yield (Trial(id=spec.id, outcome=Outcome.INVALID, flips=spec.flips), one(spec, {}))

    tally = conduct(store, tmp_path, FailsOnce(), stop=Stop({Outcome.INVALID: 1}))
    assert (tally.stopped, tally.done) == ("", tally.planned)


def test_progress_counts_earlier_sessions_and_new_verdicts_once(store, tmp_path, monkeypatch):
    """The rate is that of this session.

    The damage of an earlier trial appears late, and comes with the next one.
    """
    monkeypatch.setattr(
        "straybit.search.campaign.conduct.time",
        SimpleNamespace(monotonic=itertools.count(3.0).__next__),
    )
    for trial in played(PLAN, {})[:11]:
        store.put(trial)

    class Late(Lanes):
        def play(self, specs):
            for spec in itertools.islice(specs, 10):
                yield (one(PLAN.trials()[1], dict.fromkeys(FIELDS, "CRASH")), one(spec, self.ends))

    tally = conduct(store, tmp_path, Late(dict.fromkeys(FIELDS, "SPREAD")))
    assert tally == Tally(planned=141, done=21, dangerous=10, played=10, elapsed_s=10.0)
    assert store.counts == Counter(
        {Outcome.MASKED: 9, Outcome.CRASH: 1, Outcome.SPREAD: 9}
    )  # two were controls


def test_rows_stand_in_the_plans_order_whatever_ended_first(store):
    """The rows are the same in whatever order two lanes finish."""
    trials = played(PLAN, {})
    for trial in reversed(trials):
        store.put(trial)
    assert list(store.trials()) == trials


def test_the_database_has_a_row_for_each_trial(store, tmp_path):
    """Other programs get the record as JSON beside the searchable columns.

    A damaged file is replaced.
    """
    (tmp_path / DATABASE).write_bytes(b"torn")
    for leftover in (".new", "-wal", "-shm"):
        (tmp_path / f"{DATABASE}{leftover}").write_bytes(b"half")
    trials = played(PLAN, {"type": "SPREAD"})
    for trial in trials:
        store.put(trial)
    store.save(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == [DATABASE]
    with closing(sqlite3.connect(tmp_path / DATABASE)) as database:
        rows = database.execute("SELECT * FROM trials ORDER BY number").fetchall()
    assert [(row[0], row[4]) for row in rows] == [
        (n, str(trial.outcome)) for n, trial in enumerate(trials)
    ]
    assert msgspec.json.decode(rows[7][5])["id"] == rows[7][1] == trials[7].id
    for *columns, crc in rows:
        assert crc == google_crc32c.value("\0".join(map(str, columns)).encode())


def test_what_is_no_campaign_is_said_in_a_line(tmp_path):
    """An empty folder, or one without the plan."""
    with pytest.raises(StoreError, match="has no journal of a campaign"):
        read_campaign(tmp_path)


def test_what_was_interrupted_goes_on_where_it_stopped(store, tmp_path):
    """Nothing is played twice, nothing is left out, and each session has a journal of its own."""
    first, second = Lanes({"type": "SPREAD"}, dies_at=50), Lanes({"type": "SPREAD"})
    with pytest.raises(KeyboardInterrupt):
        conduct(store, tmp_path, first)
    again = read_campaign(tmp_path)
    seen = []
    tally = conduct(again, tmp_path, second, progress=lambda so_far: seen.append(so_far.done))
    assert seen == [*range(51, len(PLAN.flips) + 1)]
    assert (tally.done, tally.played) == (len(PLAN.flips), len(PLAN.flips) - 50)
    assert first.played + second.played == [spec.id for spec in PLAN.trials()]
    assert list(again.trials()) == played(PLAN, {"type": "SPREAD"})
    journals = journal_paths(tmp_path)
    assert [path.name for path in journals] == ["journal.ndjson", "journal-2.ndjson"]
    told = [{type(record) for record in read_journal(path)} for path in journals]  # both were ended
    assert [Interrupted in kinds for kinds in told] == [True, False]


def test_what_a_worker_raises_ends_the_session_and_keeps_what_was_done(store, tmp_path):
    """The error is raised again and recorded in the journal."""
    with pytest.raises(OSError, match="disk full"):
        conduct(store, tmp_path, Lanes(dies_at=3, error=OSError("disk full")))
    assert store.done == 3
    assert b'"event":"error","what":"OSError: disk full"' in journal_paths(tmp_path)[0].read_bytes()


def test_a_campaign_is_read_from_its_journals_alone(store, tmp_path):
    """This works even if a journal is cut within a line:
    only the trials after the cut are played again.
    """
    ends = {"type": "SPREAD", "length": "DETECTED"}
    for number in (30, 60, None):
        with suppress(KeyboardInterrupt):
            conduct(store, tmp_path, Lanes(ends, dies_at=number))
    (tmp_path / DATABASE).unlink()
    again = read_campaign(tmp_path)
    assert (again.plan, again.backend, again.trials()) == (PLAN, "sim", store.trials())
    first = journal_paths(tmp_path)[0]
    first.write_bytes(first.read_bytes()[:-300])
    again = read_campaign(tmp_path)
    assert len(PLAN.flips) - 3 < again.done < len(PLAN.flips)
    conduct(again, tmp_path, Lanes(ends))
    assert again.trials() == store.trials()


def test_a_campaign_with_only_an_old_database_keeps_its_trials(tmp_path):
    """The trials in a database of 0.1 are copied to a journal before the database is replaced."""
    trials = played(PLAN, {"type": "SPREAD"})[:3]
    with closing(sqlite3.connect(tmp_path / DATABASE)) as database, database:
        database.execute("CREATE TABLE meta AS SELECT 'backend' AS key, 'sim' AS value")
        database.execute("INSERT INTO meta VALUES ('plan', ?)", [msgspec.json.encode(PLAN)])
        database.execute("CREATE TABLE trials (number, record)")
        database.executemany(
            "INSERT INTO trials VALUES (?, ?)", enumerate(map(msgspec.json.encode, trials))
        )
    conduct(read_campaign(tmp_path), tmp_path, Lanes(dies_at=0), stop=Stop(within_s=0.0))
    assert list(read_campaign(tmp_path).trials()) == trials


def test_a_complete_campaign_is_not_played_again(store, tmp_path):
    """There is no new journal, but a lost database is written again."""
    conduct(store, tmp_path, Lanes())
    with closing(sqlite3.connect(tmp_path / DATABASE)) as database:
        assert database.execute("SELECT count(*) FROM trials").fetchone() == (len(PLAN.flips),)
    (tmp_path / DATABASE).unlink()
    conduct(store, tmp_path, Lanes(dies_at=0))
    assert (len(journal_paths(tmp_path)), (tmp_path / DATABASE).exists()) == (1, True)


def test_a_campaign_stops_at_what_it_was_to_find(store, tmp_path):
    """This includes outcomes that an earlier session found.

    A time limit only counts this session.
    """
    lanes = Lanes(dict.fromkeys(FIELDS, "SPREAD"))
    for stop in (Stop({Outcome.SPREAD: 3}), Stop({Outcome.SPREAD: 2})):
        tally = conduct(store, tmp_path, lanes, stop=stop)
        assert (tally.stopped, len(lanes.played)) == ("3 SPREAD, as asked for", 4)
    assert conduct(store, tmp_path, lanes, stop=Stop(within_s=1.0)).played > 0


def test_a_journal_says_what_was_played_on(store, tmp_path):
    """A gossip-only cluster of that size, or a target."""
    conduct(store, tmp_path, Lanes())
    conduct(Store(census(MESSAGE, Setup(target="shop:Shop")), "process"), tmp_path, Lanes())
    heads = [next(read_journal(path)) for path in journal_paths(tmp_path)]
    assert [(head.target, head.servers) for head in heads] == [
        ("reference", {"eu": (3, 0)}),
        ("shop:Shop", {}),
    ]


def test_every_try_is_in_the_journal_and_one_counts(store, tmp_path):
    """A trial that the host failed twice has three lines in the journal
    and one row in the database.
    """

    class Hard(Lanes):
        def play(self, specs):
            for spec in list(specs)[:1]:
                bad = replace(one(spec, {}), outcome="INVALID", why="the host failed: no")
                bad = msgspec.convert(msgspec.to_builtins(bad), type(bad))
                yield (bad, bad, one(spec, {}))

    conduct(store, tmp_path, Hard())
    assert journal_paths(tmp_path)[0].read_bytes().count(b'"event":"trial"') == 3
    assert [str(trial.outcome) for trial in store.trials()] == ["MASKED"]
