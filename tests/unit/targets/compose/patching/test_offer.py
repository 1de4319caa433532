"""The files of an offer are private, and its command works from the current folder."""

import shutil
import subprocess

import pytest

from straybit.causes.changes import InitProcess, RestartPolicy
from straybit.causes.fix import Fix
from straybit.journal.unsaved import UnsavedData
from straybit.targets.compose.patching.offer import FOLDER, PATCH, Offer, remove_offer
from straybit.targets.compose.patching.patch import patch_files

OLD = b"services:\n  web:\n    image: a\n    environment: [PASSWORD=larch-7Qx2]\n"


def make_offer(root, *changes):
    (root / "compose.yaml").write_bytes(OLD)
    patch = patch_files({"compose.yaml": OLD}, changes)
    return Offer(root=root, patch=patch, fix=Fix(patch.written), unsaved=UnsavedData())


@pytest.mark.fetched
@pytest.mark.parametrize("program", ["git", "patch"])
@pytest.mark.parametrize("current", [".", "chaos tests"])
def test_the_command_applies_the_patch_to_a_private_file(tmp_path, monkeypatch, program, current):
    """That stays private. The machine has only one of the two programs."""
    for name in (program, "sh", "chmod"):
        (tmp_path / name).symlink_to(shutil.which(name))
    root = tmp_path / "shop"
    (root / current).mkdir(parents=True)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.chdir(root / current)
    offer = make_offer(root, RestartPolicy("web"))
    (root / "compose.yaml").chmod(0o600)

    offer.save()
    subprocess.run(["sh", "-c", offer.command], check=True)

    assert (root / "compose.yaml").read_bytes() == OLD + b"    restart: unless-stopped\n"
    assert (root / "compose.yaml").stat().st_mode & 0o777 == 0o600


@pytest.mark.fetched
def test_only_the_private_patch_has_the_lines_around_a_change(tmp_path, monkeypatch):
    """Git ignores it. The lines for the user also show what it lacks."""
    monkeypatch.chdir(tmp_path)
    offer = make_offer(tmp_path, RestartPolicy("web"), InitProcess("db"))
    offer.save()
    text = "\n".join(offer.describe())

    assert "larch" in PATCH.read_text()
    assert "larch" not in text + offer.script + repr(offer)
    assert "Not in the patch, because db is defined in none of the compose files" in text
    assert not any(path.stat().st_mode & 0o077 for path in (FOLDER, *FOLDER.iterdir()))
    subprocess.run(["git", "init", "-q"], check=True)
    assert subprocess.check_output(["git", "status", "--short"]) == b"?? compose.yaml\n"


def test_an_old_offer_goes_without_the_files_of_the_user(tmp_path, monkeypatch):
    """Somebody may have put notes beside it."""
    monkeypatch.chdir(tmp_path)
    make_offer(tmp_path, RestartPolicy("web")).save()
    (FOLDER / "notes").write_text("mine")
    remove_offer()
    assert list(FOLDER.iterdir()) == [FOLDER / "notes"]
