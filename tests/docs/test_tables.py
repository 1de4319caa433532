"""Tables in docs/ that come from the code, and lists that must be complete."""

import re
import runpy
from importlib.metadata import entry_points

import msgspec
import pytest
from pages import MANUAL, PAGES, ROOT, links

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.results import OrderVerdict
from straybit.chaos.checkers.table import CHECKERS
from straybit.outcome import Outcome
from straybit_faults.toxics import TOXICS
from straybit_faults.toxics.whole import Whole
from straybit_faults.wires.registry import GROUP

DOCS = ROOT / "docs"
TABLES = runpy.run_path(str(DOCS / "tables.py"))
STORE_PAGES = TABLES["STORE_PAGES"]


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


def test_every_wire_is_listed():
    """docs/reference/faults.md has a row for each installed wire, and for no other."""
    section = (DOCS / "reference/faults.md").read_text().partition("\n## Protocols\n")[2]
    listed = re.findall(r"^\| `([\w-]+)` \|", section.partition("\n#")[0], re.MULTILINE)
    assert set(listed) == entry_points(group=GROUP).names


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


def test_every_checker_is_listed_in_its_order():
    """The first one with a finding decides, so the order matters to a reader."""
    section = (DOCS / "reference/verdicts.md").read_text().partition("\n## The checkers\n")[2]
    listed = re.findall(r"^\| `([\w-]+)` \|", section.partition("\n## ")[0], re.MULTILINE)
    assert listed == ["validity", *CHECKERS]


def test_a_new_checker_needs_words_for_the_table(monkeypatch):
    """The error names it."""
    monkeypatch.setitem(CHECKERS, "latency", lambda findings: ())
    with pytest.raises(LookupError, match="latency"):
        TABLES["checkers"]()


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
    assert set(MANUAL) - found == {DOCS / "README.md"}


def test_the_site_has_the_order_of_the_contents():
    """docs/index.rst lists the pages as docs/README.md does."""
    contents = (DOCS / "README.md").read_text().partition("\n## Contents\n")[2]
    listed = re.findall(r"\]\(([\w/-]+)\.md\)", contents)
    navigation = re.findall(r"^   (\w+/[\w-]+)$", (DOCS / "index.rst").read_text(), re.MULTILINE)
    navigation.remove("reference/help")  # only the site has it
    assert navigation == listed


@pytest.mark.parametrize("folder", STORE_PAGES["STORES"])
def test_a_store_has_its_blocks_on_its_own_page(folder):
    """Each built-in store has a page in docs/stores, to which the overview links."""
    page = (DOCS / "stores" / f"{folder}.md").read_text()
    blocks = [name for name in TABLES["TABLES"] if name.startswith(f"{folder}-")]
    assert re.findall(r"<!-- /([\w-]+) -->", page) == blocks
    assert f"{folder}.md" in links(DOCS / "stores/overview.md")
