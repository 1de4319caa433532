"""Follow the table "Where things go" in CONTRIBUTING.md on a copy of the code,
and use what was added.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

ROOT = Path(__file__).parents[2]
FOLDERS = ("faults", "nodes", "harness")
RECIPES = (ROOT / "harness" / "RECIPES.md").read_text()
EXAMPLES = dict(re.findall(r"```python\n# (\S+)\n(.*?)```", RECIPES, re.DOTALL))
"""The files that the page of recipes shows, by their paths."""


class Row(NamedTuple):
    """A file, a line to insert after the one that begins with `behind`,
    and Python code that prints `works`.
    """

    file: str
    code: str
    table: str
    behind: str
    line: str
    use: str


ROWS = {
    "a toxic": Row(
        "faults/straybit_faults/toxics/fill.py",
        EXAMPLES["faults/straybit_faults/toxics/fill.py"],
        "faults/straybit_faults/toxics/__init__.py",
        "_CLASSES = {",
        '    "fill": "Fill",',
        """
from straybit import Flip, Toxic
from straybit.targets.reference.backends import open_backend
from straybit_nodes.topology import Topology

with open_backend("process") as backend, backend.start(Topology.gossip_only(3), defences=["gossip-crc"]) as cluster:
    for value in (0, 255):  # an address has zeros already, and 255 changes more bits than a flip id can name
        fault = Toxic("fill", "gossip-2:gossip-3", message="state", field="address", value=value)
        (receipt,) = cluster.trial(fault).play().receipts
        assert (Flip.parse(receipt.flip) == fault) == bool(value)
        assert not cluster.proxy.missed(receipt.toxic)
print("works")
""",
    ),
    "a fault of services": Row(
        "harness/straybit/chaos/faults/freeze.py",
        EXAMPLES["harness/straybit/chaos/faults/freeze.py"],
        "harness/straybit/exports.py",
        "MODULE_OF = {",
        '    "Freeze": "straybit.chaos.faults.freeze",',
        """
from straybit import Freeze
print("works")
""",
    ),
    "a wire": Row(
        "faults/straybit_faults/wires/notes.py",
        EXAMPLES["faults/straybit_faults/wires/notes.py"],
        "faults/notes-1.dist-info/entry_points.txt",
        "[straybit.wires]",
        "notes = straybit_faults.wires.notes:WIRE",
        """
from click.testing import CliRunner
from straybit.cli.list import command
print(CliRunner().invoke(command, ["messages"]).output)
assert "note" in CliRunner().invoke(command, ["messages"]).output.split()
print("works")
""",
    ),
    "a store that `init` knows": Row(
        "harness/straybit/stores/notes/facts.toml",
        'name = "Notes"\ngroup = "notes"\n[[roles]]\nname = "servers"\nprocess = "notesd"\n',
        "harness/notes_store-1.dist-info/entry_points.txt",
        "[straybit.stores]",
        "notes = straybit.stores.notes",
        """
from straybit.stores.roles import match_roles

assert [match.store.name for match in match_roles(["/bin/notesd --port 1"])] == ["Notes"]
print("works")
""",
    ),
    "a defence": Row(
        "nodes/straybit_nodes/gossip/patience.py",
        "",
        "nodes/straybit_nodes/defences.py",
        "    for d in (",
        '        Defence("patience", "gossip", DefenceKind.REJECTS, "hasty news"),',
        """
from straybit_nodes.defences import parse_defences
from straybit.targets.reference.backends import open_backend
from straybit_nodes.topology import Topology

with open_backend("process") as backend, backend.start(Topology(), defences=parse_defences("patience")) as cluster:
    assert cluster.defences == {"patience"}
print("works")
""",
    ),
    "a scenario": Row(
        "harness/straybit/search/scenarios/calm.py",
        """
from straybit.search.scenarios.scenario import scenario

@scenario("calm", title="Nothing happens")
def CALM(run):
    run.expect("the cluster is there", bool(run.cluster.links.services))
""",
        "harness/straybit/search/scenarios/__init__.py",
        "SCENARIOS = {",
        '    "calm": "straybit.search.scenarios.calm:CALM",',
        """
from straybit.cli import main
import sys
sys.argv[1:] = ["run", "calm", "--backend", "sim", "--out", "out"]
try:
    main()
except SystemExit as end:
    assert not end.code, end
print("works")
""",
    ),
    "a target": Row(
        "harness/nothing.py",
        """
from straybit.target import System

class Nothing:
    def start(self, backend):
        return System()
""",
        "harness/nothing-1.dist-info/entry_points.txt",
        "[straybit.targets]",
        "nothing = nothing:Nothing",
        """
from straybit.targets.start import find_target
assert type(find_target("nothing")).__name__ == "Nothing"
print("works")
""",
    ),
    "a way to run the reference cluster": Row(
        "harness/straybit/targets/reference/on_paper.py",
        """
from straybit.targets.reference.virtual.backend import SimBackend

class PaperBackend(SimBackend):
    name = "paper"
""",
        "harness/straybit/targets/reference/backends.py",
        "BACKENDS = {",
        '    "paper": "straybit.targets.reference.on_paper:PaperBackend",',
        """
from straybit.cli import main
import sys
sys.argv[1:] = ["run", "flip-under-latency", "--backend", "paper", "--defences", "all", "--out", "out"]
try:
    main()
except SystemExit as end:
    assert not end.code, end
print("works")
""",
    ),
    "a command": Row(
        "harness/straybit/cli/hello.py",
        """
import click

@click.command("hello")
def command():
    "Say hello."
    click.echo("works")
""",
        "harness/straybit/cli/__init__.py",
        "COMMANDS = {",
        '    "hello": "say hello",',
        """
from straybit.cli import main
import sys
sys.argv[1:] = ["hello"]
main()
""",
    ),
}


@pytest.fixture(scope="module")
def code(tmp_path_factory):
    """A copy of the code with the additions of every row of the table."""
    top = tmp_path_factory.mktemp("code")
    for folder in FOLDERS:
        shutil.copytree(
            ROOT / folder, top / folder
        )  # with its bytecode: only what changes is compiled again
    for row in ROWS.values():
        (top / row.file).parent.mkdir(exist_ok=True)
        (top / row.file).write_text(row.code)
        table = top / row.table
        if table.suffix == ".txt":  # of another package's own
            table.parent.mkdir()
            table.write_text(row.behind + "\n")
        before = table.read_text()
        assert before.count(row.behind + "\n") == 1
        table.write_text(before.replace(row.behind + "\n", f"{row.behind}\n{row.line}\n"))
    return top


def test_every_row_of_the_table_is_done_here():
    """The rows in this file are those of the table."""
    text = (ROOT / "CONTRIBUTING.md").read_text().partition("| to add |")[2].partition("\n## ")[0]
    assert re.findall(r"^\| (an? [^|]+) \|", text, re.M) == [*ROWS]


def run_python(code, folder, *arguments):
    """Run Python in `folder`, with the copy of the code."""
    path = os.pathsep.join(str(code / package) for package in FOLDERS)
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": path},
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.parametrize("row", ROWS)
def test_one_file_and_one_line_are_enough(row, code, tmp_path):
    """What a row adds can be used."""
    done = run_python(code, tmp_path, "-c", ROWS[row].use)
    assert done.stdout.splitlines()[-1:] == ["works"], done.stdout + done.stderr


def test_the_examples_of_the_recipes_pass(code, tmp_path):
    """The tests that the page shows for its faults, client, checker and wire pass."""
    for path, text in EXAMPLES.items():
        if path.startswith("tests/"):
            (tmp_path / Path(path).name).write_text(text)
        else:
            (code / path).write_text(text)
    done = run_python(code, tmp_path, "-m", "pytest", "--straybit-backend=sim")
    assert " 5 passed" in done.stdout, done.stdout + done.stderr
