"""Stores are found through entry points, also in other people's packages."""

import sys
from importlib.resources import files

import pytest

from straybit.chaos.errors import TargetError
from straybit.stores import catalog
from straybit.stores.roles import store_in
from straybit.targets.compose.description.stores import parse_store

FACTS = """
name = "Notes"
group = "notes"
kind = "notes"
other_kinds = ["memos"]
roles = [{ name = "servers", process = "notesd" }]
"""
DRIVER = "from straybit.stores.consul.driver import DRIVER"


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Return a function that installs the package `notes_store`."""

    def install(facts=FACTS, driver=DRIVER):
        contents = {
            "notes_store/__init__.py": "",
            "notes_store/facts.toml": facts,
            "notes_store/driver.py": driver,
            "notes-1.dist-info/entry_points.txt": "[straybit.stores]\nnotes = notes_store",
        }
        for path, text in contents.items():
            (tmp_path / path).parent.mkdir(exist_ok=True)
            (tmp_path / path).write_text(text, encoding="utf-8")
        monkeypatch.syspath_prepend(tmp_path)
        catalog._folders.cache_clear()

    yield install
    catalog._folders.cache_clear()
    for module in ("notes_store", "notes_store.driver"):
        sys.modules.pop(module, None)


@pytest.mark.parametrize(
    "facts", [FACTS, "\ufeff" + FACTS.replace("\n", "\r\n")], ids=["plain", "from Windows"]
)
def test_another_package_adds_a_store(install, facts):
    """`init` recognises it, and a description can name it."""
    install(facts)
    assert store_in(["/bin/notesd --port 1"]).name == "Notes"
    assert parse_store("mine", {"kind": "memos"}).port_of("a") == 8500


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"facts": "nmae = 'Notes'"}, "facts.toml of the store notes_store .* field `nmae`"),
        ({"facts": FACTS.replace("memos", "valkey")}, "notes_store and .*redis both have"),
        ({"facts": FACTS + "libraries.no-notes = '2'"}, "needs no-notes 2. Install it"),
        ({"driver": ""}, "driver of Notes cannot be loaded: .* 'DRIVER'"),
        ({"driver": "import no_notes"}, "driver of Notes cannot be loaded: .* 'no_notes'"),
    ],
)
def test_a_mistake_in_a_store_is_named(install, change, message):
    """No store is left out silently."""
    install(**change)
    with pytest.raises(TargetError, match=message):
        catalog.driver_for("notes")


def test_every_folder_has_an_entry_point():
    """pyproject.toml lists them."""
    folders = [path for path in files("straybit.stores").iterdir() if path.is_dir()]
    packages = {f"straybit.stores.{one.name}" for one in folders if (one / "facts.toml").is_file()}
    assert packages == {folder.package for folder in catalog._folders()}


def test_an_outdated_installation_is_named(monkeypatch):
    """A checkout that was updated without pip would otherwise recognise no store."""
    monkeypatch.setattr(catalog, "entry_points", lambda group: ())
    with pytest.raises(TargetError, match="Install straybit again"):
        catalog._folders.__wrapped__()


def test_stores_that_share_a_driver_have_their_own_facts():
    """Another name of the same store does not."""
    assert catalog.driver_for("opensearch") is catalog.driver_for("elasticsearch")
    assert catalog.facts_for("opensearch").name == "OpenSearch"
    assert catalog.facts_for("valkey") is catalog.facts_for("redis")


def test_an_old_library_is_named(monkeypatch):
    """A project may have pinned it."""
    monkeypatch.setattr(catalog, "version", lambda _: "3.0.9")
    with pytest.raises(TargetError, match=r"needs kafka-python 3.0.13, and .* has 3.0.9"):
        catalog.driver_for("kafka")


@pytest.mark.parametrize("driver", ["from msgspec import gone", "raise TypeError('changed')"])
def test_a_later_library_that_does_not_fit_is_named(install, driver):
    """The error gives a version that works, and other stores still load."""
    install(FACTS + "libraries.msgspec = '0.1'", driver)
    with pytest.raises(TargetError, match=r"has msgspec \d.* install msgspec==0.1,"):
        catalog.driver_for("notes")
    assert catalog.driver_for("consul")


def test_the_tested_library_is_not_blamed(monkeypatch):
    """Installing it again would not help."""
    monkeypatch.setattr(catalog, "version", catalog.facts_for("kafka").libraries.get)
    assert catalog.with_library_advice("kafka", "timed out") == "timed out"
