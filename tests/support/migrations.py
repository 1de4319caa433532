"""Judge migrations without containers: tables through their real readers, and files in a folder."""

import math
import shutil
import sqlite3
import time
from contextlib import closing
from types import SimpleNamespace

import msgspec

from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.history.own_data import FileCheck, OwnDataCheck, Place
from straybit.chaos.history.records import TrialHistory
from straybit.stores.own_data.values.baseline import Baseline
from straybit.stores.own_data.values.comparison import ValueComparison
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.sqlite import add_sqlite
from straybit.stores.own_data.values.stores import add_store
from straybit.stores.own_data.values.tables import Database
from straybit.targets.compose.own_data.census import LAYER, Storage
from straybit.targets.compose.own_data.disposal import Question, RestartTrace, group_by_folder
from straybit.targets.compose.own_data.fates import Aftermath, FileHistory
from straybit.targets.compose.own_data.reader import FileReader
from straybit.targets.compose.own_data.update.checks import SqliteHome, UpdateChecks
from straybit.targets.compose.own_data.update.disposal import UpdateDisposal
from straybit.targets.compose.own_data.update.files import (
    list_new_digests,
    locate_digests,
    study_after,
    study_before,
)
from straybit_faults.disk.census_agent import CensusAgent

STORAGES = {LAYER: Storage(Place.LAYER, "a"), "/data": Storage(Place.MOUNT, "")}
DATABASE = "/data/app.db"


class Application:
    """The container `web`, with its root in a folder and a volume at /data. It may have a store.

    Its image has all the other files, unless `is_layer_new`.
    """

    def __init__(self, root, store=None):
        self.root = root
        self.store = store
        self.is_layer_new = False
        (root / "data").mkdir()
        self._agent = CensusAgent(str(root), {"/data": "ext4"})

    def path(self, path):
        """Return where a file of the container is, after making its folder."""
        (self.root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        return self.root / path[1:]

    def run(self, script, database=DATABASE):
        """Run statements in its store, or else in an SQLite file."""
        if self.store:
            for statement in filter(str.strip, script.split(";")):
                self.store.probe.ask(statement)
            return
        with closing(sqlite3.connect(self.path(database))) as connection:
            connection.executescript(f"PRAGMA synchronous = OFF; {script}")

    def ask(self, request, result_type):
        """Stand for the agent's process."""
        return msgspec.convert(msgspec.to_builtins(self._agent.perform(request)), result_type)

    @property
    def reader(self):
        created = 0.0 if self.is_layer_new else math.inf
        details = SimpleNamespace(created_unix=created, state=SimpleNamespace(started_unix=0))
        return FileReader(self, details)

    def read_values(self, earlier=None):
        inventory = Inventory(earlier=earlier)
        if store := self.store:
            add_store(inventory, "db", ["a"], lambda *_: store.connect(), now_unix=time.time())
        for path in self.reader.take_census(STORAGES, ()).databases:
            database = Database("web", path, is_file=True)
            options = {"is_exempt": lambda _: False, "now_unix": time.time()}
            add_sqlite(inventory, database, self.path(path), **options)
        return inventory

    def begin_update(self, meanwhile=""):
        """Read it twice, with some statements in between."""
        census = study_before(self.reader, self.reader.take_census(STORAGES, ()))
        first = self.read_values()
        if meanwhile:
            self.run(meanwhile)
        return Update(self, census, Baseline.of(first, self.read_values(first), watched_s=1))


class Update:
    """What an application was like before its update."""

    def __init__(self, application, census, baseline):
        self.application = application
        self.census = census
        self.baseline = baseline

    def check(self, *, accepted=(), trace=None, **facts):
        """Return its checks. `facts` are for the comparison."""
        reader = self.application.reader
        now = study_after(reader, reader.take_census(STORAGES, ()), self.census)
        inventory = self.application.read_values()
        inventory.add_files(list_new_digests([self.census], [now]))
        comparison = ValueComparison(baseline=self.baseline, after=inventory, **facts)
        paths = {*now.databases, *self.census.databases}
        homes = {Database("web", path, True): SqliteHome(now.place_of(path)) for path in paths}
        checks = UpdateChecks(comparison=comparison, accepted=tuple(accepted), homes=homes)
        old = [Database("web", path, True) for path in self.census.databases]
        files = self._check_files(now, inventory, trace or RestartTrace())
        of_store = [checks.of_store("db")] if self.application.store else []
        return (*of_store, *map(checks.of_sqlite, old), checks.of_files(files))

    def _check_files(self, now, inventory, trace):
        files = self.application.reader.inspect(self.census.files)
        disposal = UpdateDisposal(
            before=FileHistory().add(self.census),
            after=Aftermath(files=files, digests=now.digests, discarded={LAYER}, began=0),
            list_now=lambda: now,
            must_keep=lambda _: False,
            whereabouts=locate_digests([self.census], [now], inventory),
        )
        fates = dict(disposal.find_fates())
        rulings = {path: disposal.rule(path, fate, trace) for path, fate in fates.items()}
        assert not any(isinstance(ruling, Question) for ruling in rulings.values())
        folders = group_by_folder(self.census, fates, rulings, lambda _: False)
        moved = list(fates.values()).count("moved")
        check = FileCheck(at_rest=len(files), in_mounts=len(files), folders=folders, moved=moved)
        return OwnDataCheck(store="web", item="file", service="web", files=check)

    def judge(self, **options):
        """Return a line for each failure, and one that begins with `open:` for each gap."""
        checks = self.check(**options)
        assert not [change for check in checks for change in check.changes]
        harms = (harm for one in checks for harm in judge_own_data(one, TrialHistory(budgets={})))
        return [f"open: {harm}" if harm.excuse else str(harm) for harm in harms]


# -- fifty notes, each with a row and a file, and four migrations of them --------------------------

LONG_END = " goes on and on and on until the end"
VERDICTS = {
    "good": [],
    "rows": [
        "notes has lost 10 of the 50 values in its column file, "
        "and 10 of the 50 values in its column body, and 10 of the 50 values in its column stars"
    ],
    "cut": ["notes has lost 25 of the 50 values in its column body (cut short)"],
    "files": ["your folder /data in web has lost 40 files, such as /data/00.attachment"],
}


def add_notes(application):
    application.run("CREATE TABLE notes (id int PRIMARY KEY, file text, body text, stars int)")
    rows = []
    for number in range(50):
        file, body = f"{number:02}.attachment", f"note number {number}" + LONG_END * (number % 2)
        rows.append(f"({number}, '{file}', '{body}', {number % 3 + 1})")
        application.path(f"/data/{file}").write_text(f"file of note {number:02}")
    application.run(f"INSERT INTO notes VALUES {', '.join(rows)}")


def migrate_notes(application, version):
    """All but `cut` copy the table, drop the old one, and move the files."""
    if version == "cut":
        application.run("UPDATE notes SET body = substr(body, 1, 32)")
        return
    condition = "WHERE id % 5 > 0" if version == "rows" else ""
    application.run(f"""
        CREATE TABLE posts (path varchar(100) PRIMARY KEY, content text, rating bigint);
        INSERT INTO posts SELECT file, body, stars FROM notes {condition};
        DROP TABLE notes
    """)
    for file in sorted(application.path("/data").glob("*.attachment")):
        name = file.name[1] if version == "files" else file.name
        shutil.move(file, application.path(f"/data/files/{name}"))


def expect_true_verdict(application, version):
    """Run one of the four migrations, and compare its verdict with the truth."""
    add_notes(application)
    update = application.begin_update()
    migrate_notes(application, version)
    lines = [line.replace(" in web has lost", " has lost") for line in update.judge()]
    expected = [line.replace(" in web has lost", " has lost") for line in VERDICTS[version]]
    assert len(lines) == len(expected), lines
    assert all(part in line for part, line in zip(expected, lines, strict=True)), lines
    assert not any(line.startswith("open:") for line in lines)
