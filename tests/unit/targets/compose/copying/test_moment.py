"""Readings are repeated until they are of one moment."""

import itertools
import os
import random
import threading
from functools import partial

import pytest

from straybit.targets.compose.copying.moment import STRICT_ROUNDS, await_moment
from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk.conventions import Disposables
from straybit_faults.disk.copy_agent import CopyAgent
from straybit_faults.disk.copy_protocol import Change


@pytest.mark.parametrize("seed", range(200))
def test_the_copies_were_all_true_at_one_time(seed):
    """Each reading takes one tick. The log grows at each, and the others change at random."""
    chance = random.Random(seed)
    states = [{"a": 0, "b": 0, "slow log": 0, "log": 0}]
    copies = {}

    def read(name, is_strict):
        changed = {"log", chance.choice(["a", "b", "slow log", *"-" * 9])}
        states.append({key: value + (key in changed) for key, value in states[-1].items()})
        before, copies[name] = copies.get(name), states[-1][name]
        return None if before == copies[name] else Change(name, is_settled="log" in name)

    full = {name: partial(read, name) for name in "ab"}
    quick = {name: partial(read, name) for name in ("slow log", "log")}
    for reading in [*full.values(), *quick.values()]:
        reading(True)

    assert await_moment(full, lambda: quick, 60) == {}
    assert copies in states


def test_what_never_rests_is_named_and_the_rest_is_spared():
    """A large folder that nobody writes to is not read again in each round."""
    reads = []
    readings = {"large": reads.append, "busy": lambda is_strict: Change("table")}
    changes = await_moment(readings, dict, 10, now=itertools.count().__next__)
    assert changes == {"busy": Change("table")}
    assert len(reads) == 1


def test_full_readings_are_made_at_the_same_time():
    """Each of these only ends once the other has begun."""
    meeting = threading.Barrier(2, timeout=30)

    def read(is_strict):
        meeting.wait()

    assert await_moment({"web": read, "db": read}, dict, 60, at_once=2) == {}


def test_two_logs_that_are_read_apart_cannot_both_grow_without_a_rest():
    """Their lengths would be of different moments."""
    quick = dict.fromkeys("ab", lambda is_strict: Change("log", is_settled=True))
    assert await_moment({}, lambda: quick, 10, now=itertools.count().__next__)


def test_a_disposable_file_gets_a_few_rounds_to_rest():
    """That holds even if the time is up."""
    rounds = []

    def read(is_strict):
        rounds.append(is_strict)
        return Change("/tmp/counters") if is_strict else None

    assert await_moment({"layer": read}, dict, -1) == {}
    assert rounds == [True] * STRICT_ROUNDS + [False]


class Ledger:
    """A writer with three logs in two volumes, and maybe a file that it overwrites and a journal.

    It takes some steps at random, whenever the agent looks at a file.
    """

    def __init__(self, root, seed):
        self.root = root
        self._chance = random.Random(seed)
        for volume in "ab":
            (root / volume / "old").mkdir(parents=True)
        for number in range(30):
            (root / "a" / "old" / str(number)).touch()
        self._steps = self._write(only_logs=seed % 2)
        for _ in range(6):
            next(self._steps)
        self.states = [state_of(root)]

    def _write(self, only_logs):
        logs = ["a/wal", "b/index", "a/audit"]
        self._chance.shuffle(logs)
        (self.root / "b/head").touch()
        for number in itertools.count():
            record = b"%6d" % number
            if not only_logs:
                yield (self.root / "b/old/journal").touch()
            for log in logs:
                with (self.root / log).open("ab", buffering=0) as file:
                    yield file.write(record)
            if not only_logs:
                with (self.root / "b/head").open("r+b", buffering=0) as file:
                    yield file.write(record)
                yield (self.root / "b/old/journal").unlink()

    def maybe_step(self):
        is_running = self._chance.random() < 0.2
        for _ in range(self._chance.randint(1, 5) if is_running else 0):
            next(self._steps)
            self.states.append(state_of(self.root))


def state_of(root):
    names = ["a/wal", "b/index", "a/audit", "b/head", "b/old/journal"]
    return {name: (root / name).read_bytes() for name in names if (root / name).exists()}


@pytest.mark.linux("the agent runs in a container")
@pytest.mark.parametrize("seed", range(60))
def test_the_seed_of_a_writer_that_never_rests_is_one_of_its_states(tmp_path, monkeypatch, seed):
    """It writes dozens of times during each pass over all files."""
    ledger = Ledger(tmp_path / "originals", seed)
    (tmp_path / "seed").mkdir()
    agent = CopyAgent(ledger.root, tmp_path / "seed", tmp_path / "copies")
    lstat = os.lstat
    monkeypatch.setattr(os, "lstat", lambda *path: (ledger.maybe_step(), lstat(*path))[1])

    def read_part(name, is_strict):
        return agent.perform(protocol.ReadPart(name, is_strict))

    for name in "ab":
        options = {"excluded": (), "omitted": (), "disposables": Disposables(), "reserve_bytes": 0}
        agent.perform(protocol.MirrorPart(name=name, **options))
    full = {name: partial(read_part, name) for name in "ab"}
    quick = {"": lambda is_strict: agent.perform(protocol.ReadBusy(is_strict))}

    assert await_moment(full, lambda: quick, 20) == {}
    monkeypatch.undo()
    assert state_of(tmp_path / "seed") in ledger.states[1:]
