"""A project on the simulator whose store loses a write when a test says so, and its reports."""

import re
import subprocess
import sys
from pathlib import Path

SIM = "--straybit-backend=sim"
CONFTEST = """
import pytest
from straybit import Kill
from straybit_nodes.topology import Topology

class Store(dict):
    def connect(self, cluster):
        self.clock = cluster.clock
        return {"gossip-1": self}

    def write(self, key, value):
        self.clock.pause(0.05)
        self[key] = value

    def read(self, keys):
        return {key: self.get(key) for key in keys}

@pytest.fixture
def store():
    return Store()

@pytest.fixture
def straybit_clients(store):
    return store.connect

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

@pytest.fixture
def kill(cluster, store):
    def kill(loses=False):
        with cluster.trial(Kill("gossip-2")) as trial:
            trial.watch(1)
            if loses:
                store.popitem()
        trial.expect_recovered()
    return kill
"""


def write_project(folder, suite):
    """Write the project with this test module, and return its folder."""
    folder.mkdir(exist_ok=True)
    (folder / "conftest.py").write_text(CONFTEST)
    (folder / "test_a.py").write_text(suite)
    return folder


def report(folder, *arguments):
    """Run `straybit report` in a folder."""
    command = [Path(sys.executable).with_name("straybit"), "report", *map(str, arguments)]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)
    return done


def table_in(output):
    """Return the cells of each row of the table. Those that have wrapped are whole again."""
    header, *lines = re.search(r"^result +test .*?(?=\n\n)", output, re.M | re.S)[0].splitlines()
    starts = [match.start() for match in re.finditer(r"(?:^|(?<=  ))\S", header)]
    rows = []
    for line in lines:
        cells = [
            line[start:end].strip() for start, end in zip(starts, [*starts[1:], None], strict=True)
        ]
        if not cells[0]:
            cells = [" ".join(pair).strip() for pair in zip(rows.pop(), cells, strict=True)]
        rows.append(cells)
    return rows


def row_in(output, name):
    """Return the cells of the one row with this name."""
    (row,) = (row for row in table_in(output) if row[1] == name)
    return row
