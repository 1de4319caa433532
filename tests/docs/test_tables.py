"""Tables in docs/ that come from the code, and lists that must be complete."""

import re
import runpy
from importlib.metadata import entry_points

import msgspec
import pytest
from pages import PAGES, ROOT, links

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.results import OrderVerdict
from straybit.outcome import Outcome
from straybit_faults.toxics import TOXICS
from straybit_faults.toxics.whole import Whole
from straybit_faults.wires.registry import GROUP

DOCS = ROOT / "docs"
TABLES = runpy.run_path(str(DOCS / "tables.py"))


@pytest.mark.parametrize(
    "page", [page for page in PAGES if "<!-- /" in page.read_text()], ids=lambda page: page.name
)
def test_tables_are_what_the_code_says(page):
    """The generated tables are up to date; if not, run `python docs/tables.py`."""
    assert page.read_text() == TABLES["filled"](page.read_text())


@pytest.mark.parametrize("name", TABLES["TABLES"])
def test_each_table_is_on_a_page(name):
    """Each generated table is on exactly one page."""
    assert sum(f"<!-- {name} -->" in page.read_text() for page in PAGES) == 1


def first_cells(page):
    """Return the names in the first column of a page's tables."""
    return set(re.findall(r"^\| `([\w-]+)` \|", (DOCS / page).read_text(), re.MULTILINE))


def test_every_wire_is_listed():
    """docs/reference/wires.md has a row for each installed wire, and for no other."""
    assert first_cells("reference/wires.md") == entry_points(group=GROUP).names


def test_every_fault_of_disrupt_is_listed():
    """Each is in the first column of a table in docs/applications/disrupt.md."""
    cells = " ".join(
        re.findall(r"^\| ([^|]+)", (DOCS / "applications/disrupt.md").read_text(), re.MULTILINE)
    )
    assert [fault for fault in CallFault if f"`{fault}`" not in cells] == []


def test_the_table_of_words_has_every_verdict():
    """The first table of docs/reference/verdicts.md has each outcome, with the words that reports use."""
    table = (DOCS / "reference/verdicts.md").read_text().partition("\n## ")[0]
    rows = re.findall(r"^\| `(\w+)` \| ([^|]+) \|", table, re.MULTILINE)
    assert dict(rows) == {outcome.name: outcome.words for outcome in Outcome}
    assert [verdict for verdict in OrderVerdict if verdict not in table] == []


def test_every_fault_is_listed_with_its_attributes():
    """Every fault that changes something is listed with its attributes and an incident."""
    rows = {}
    section = (DOCS / "reference/faults.md").read_text().partition("\n## All toxics\n")[2]
    for line in section.partition("\n## ")[0].splitlines():
        if line.startswith("| `"):
            name, _, attributes, incident = (
                cell.strip(" `") for cell in line.strip("| ").split("|")
            )
            rows[name] = (attributes, incident)
    assert rows.keys() == TOXICS.keys() - {"hold", "noop", "observe"}
    shared = {field.name for field in msgspec.structs.fields(Whole)}
    for name, (attributes, incident) in rows.items():
        own = [
            field.name for field in msgspec.structs.fields(TOXICS[name]) if field.name not in shared
        ]
        assert all(attribute in attributes for attribute in own), name
        assert len(incident) > 40, name


def test_the_first_page_leads_to_every_other():
    """docs/README.md, the only table of contents, links to every other page."""
    found = {(DOCS / link.partition("#")[0]).resolve() for link in links(DOCS / "README.md")}
    assert {page for page in PAGES if DOCS in page.parents} - found == {DOCS / "README.md"}
