"""The stages that follow from the folders of tests/stores."""

import shutil

import pytest
from stages import ROOT, Stages, kinds_of

pytestmark = pytest.mark.slow

FOLDERS = ("notes", "mongodb", "postgres", "elasticsearch", "opensearch", "_shared")
SOURCE = "harness/straybit/stores"


@pytest.fixture
def root(tmp_path):
    """A tree with today's table. It has a new store, `notes`, which the table does not name."""
    for name in FOLDERS:
        folder = tmp_path / "tests" / "stores" / name
        folder.mkdir(parents=True)
        (folder / "test_live.py").touch()
    (tmp_path / "tests/stores/removed/__pycache__").mkdir(parents=True)
    shutil.copy(ROOT / "tests/stages.toml", tmp_path / "tests")
    return tmp_path


def add_to_table(root, text):
    with (root / "tests/stages.toml").open("a") as table:
        table.write(text)


def test_each_folder_of_a_store_has_a_stage(root):
    """What the stores share has none, and neither has a folder without tests."""
    names = Stages.load(root).by_name

    assert {"store-notes", "store-postgres"} <= names.keys()
    assert not {"store-_shared", "store-removed"} & names.keys()


@pytest.mark.parametrize(
    ("markers", "stage"),
    [
        (["docker"], "store-notes"),
        (["fetched", "slow"], "store-notes"),
        (["fetched"], "drivers"),
        ([], "tests"),
    ],
)
def test_the_markers_decide_the_stage(root, markers, stage):
    """`tests` has the recorded histories, and `drivers` the contract if its server starts quickly."""
    claim = Stages.load(root).claim("tests/stores/notes/test_it.py::test_it", kinds_of(markers))
    assert claim[0] == stage


def test_an_entry_takes_a_test_from_its_store(root):
    """A change to the store then affects that stage, too."""
    add_to_table(root, '[stages.first]\nkinds = ["docker"]\ntests = ["stores/notes/test_live.py"]')
    stages = Stages.load(root)

    assert stages.claim("tests/stores/notes/test_live.py::test_it", ["docker"])[0] == "first"
    assert "first" in stages.affected_by([f"{SOURCE}/notes/driver.py"])


def test_the_table_cannot_define_the_stage_of_a_store(root):
    """One of the two would be ignored."""
    add_to_table(root, "[stages.store-notes]")
    with pytest.raises(ValueError, match="Remove store-notes"):
        Stages.load(root)


@pytest.mark.parametrize(
    ("path", "stores"),
    [
        ("tests/stores/notes/test_live.py", ["notes"]),
        ("tests/stores/notes/histories/kill.json", ["notes"]),
        (f"{SOURCE}/notes/driver.py", ["notes"]),
        (f"{SOURCE}/notes/facts.toml", ["notes"]),
        (f"{SOURCE}/mongodb/survey.py", ["mongodb"]),
        (f"{SOURCE}/elasticsearch/driver.py", ["elasticsearch", "opensearch"]),
        (f"{SOURCE}/opensearch/facts.toml", ["opensearch"]),
    ],
)
def test_a_change_to_one_store_selects_only_its_stages(root, path, stores):
    """`drivers` has its contract, and `tests` its histories."""
    expected = ["tests", "checks", "drivers", *(f"store-{store}" for store in stores)]
    assert Stages.load(root).affected_by([path]) == expected


@pytest.mark.parametrize(
    "path",
    [
        f"{SOURCE}/sql.py",
        f"{SOURCE}/notesbook/driver.py",
        "harness/straybit/stores/_shared/sql.py",
        "tests/stores/conftest.py",
        "tests/stores/_shared/notes.py",
    ],
)
def test_a_shared_file_affects_every_store(root, path):
    """Only the whole name of a store narrows the choice."""
    stages = Stages.load(root)
    assert {stage.name for stage in stages.stores.stages()} <= set(stages.affected_by([path]))
