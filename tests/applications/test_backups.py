"""The backups that the manuals of real products describe, for the whole application."""

import json
import os
import runpy

import pytest
from drafting import run_suite
from user_project import project  # noqa: F401 - a fixture

from .test_uploads import TEXT, used  # noqa: F401 - a fixture

pytestmark = [pytest.mark.docker, pytest.mark.timeout(3600)]

RUNS = int(os.environ.get("STRAYBIT_RUNS", "10"))
TEST = """
from straybit import Disaster


def test_the_backup_restores(cluster):
    with cluster.trial(Disaster("everything")) as trial:
        pass
    trial.expect_restored(within_s=120)
"""
FOLDER = "/var/tmp"
"""Any user can write to a new volume there."""
DUMP = {"db": f"mariadb-dump --single-transaction blog >{FOLDER}/blog.sql"}
LOAD = {"db": f"mariadb blog <{FOLDER}/blog.sql"}
TAR = {"wordpress": f"tar -C /var/lib/wordpress -cf {FOLDER}/files.tar ."}
UNTAR = {"wordpress": f"tar -C /var/lib/wordpress -xf {FOLDER}/files.tar"}
GITEA = {
    "backup": {"gitea": f"rm -f {FOLDER}/dump.tar; gitea dump --type tar -f {FOLDER}/dump.tar"},
    "restore_files": {
        "gitea": f"cd {FOLDER} && mkdir dump && tar -C dump -xf dump.tar && cd dump && "
        "cp -r custom data /home/git && mkdir -p /home/git/data/gitea-repositories && "
        "cp -r repos/. /home/git/data/gitea-repositories && chmod -R a+rX ."
    },
    "restore": {"db": f"psql -qU postgres <{FOLDER}/dump/gitea-db.sql"},
}


def run_disaster(product, commands, *options):
    """Return the output on one line, and the verdicts."""
    description = product.description.read_text().partition("\n  backups:")[0]
    entry = json.dumps({"everything": {"folder": FOLDER, **commands}})
    product.description.write_text(f"{description}\n  backups: {entry}\n")
    (product.description.parent / "test_backup.py").write_text(TEST)
    output, verdicts = run_suite(product, product.folder / "report", "-k", "backup", *options)
    print(output)
    return " ".join(output.split()), list(verdicts.values())


def test_wordpress_needs_its_files(used):  # noqa: F811 - the same fixture
    """Requests keep arriving. The complete backup must pass every time."""
    product = used("wordpress", shared=FOLDER)
    output, (verdict,) = run_disaster(product, {"backup": DUMP, "restore": LOAD})
    assert verdict.startswith("failed")
    assert "leaves out all or part of your folder /var/lib/wordpress/wp-content/uploads" in output

    complete = {"backup": DUMP | TAR, "restore_files": UNTAR, "restore": LOAD}
    for _ in range(RUNS):
        assert run_disaster(product, complete)[1][0].startswith("passed")


def test_the_verdict_on_gitea_dump_holds_by_hand(used, monkeypatch):  # noqa: F811 - the same fixture
    """By hand, the old issue and its attachment are back, and a new issue can be opened."""
    product = used("gitea", shared=FOLDER)
    _, (verdict,) = run_disaster(product, GITEA)

    def run(how, commands):
        ((service, command),) = commands.items()
        product.run(f"docker compose {how} -T {service} sh -c '{command}'")

    run("exec", GITEA["backup"])
    product.run("docker compose down --timeout=1")
    product.run(f"docker volume rm {product.name}_gitea {product.name}_db")
    run("run --rm --no-deps", GITEA["restore_files"])
    product.run("docker compose up --wait db")
    run("exec", GITEA["restore"])
    product.run("docker compose up --wait")
    port = product.run("docker compose port gitea 3000").strip().rpartition(":")[2]
    monkeypatch.setenv("PORT", port)
    client = runpy.run_path(str(product.folder / "e2e.py"))
    (attachment,) = client["call"]("GET", "/repos/tester/tracker/issues/1/assets")
    address = f"http://127.0.0.1:{port}/attachments/{attachment['uuid']}"
    assert client["session"].get(address, timeout=20).content == TEXT
    assert client["created"]["number"] == 2
    assert verdict.startswith("passed")
