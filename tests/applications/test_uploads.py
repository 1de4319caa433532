"""The unedited draft on real products that have data, while requests arrive."""

import os
import runpy

import pytest
from drafting import run_suite
from products import FOLDERS, start_product
from small_applications import POLICY, python
from user_project import project  # noqa: F401 - a fixture

pytestmark = [pytest.mark.docker, pytest.mark.timeout(3600)]

RUNS = int(os.environ.get("STRAYBIT_RUNS", "3"))
PAGES = {
    "gitea": (3000, "/user/login"),
    "redmine": (3000, "/issues"),
    "synapse": (8008, "/_matrix/client/v3/publicRooms"),
    "wordpress": (80, "/?s=hotel"),
}
OTHER_PORTS = {"redmine": {"MAIL_PORT": "mail 8025"}}
VISITS = """
import time, urllib.request
while not time.sleep(0.5):
    try:
        urllib.request.urlopen("{url}", timeout=5).read()
    except Exception as error:
        print(error)
"""
TEXT = b"Breakfast is included."


def upload_to_gitea(client):
    path = f"/repos/tester/tracker/issues/{client['created']['number']}/assets"
    client["call"]("POST", path, files={"attachment": ("offer.txt", TEXT)})


def upload_to_redmine(client):
    address = f"{client['SITE']}/uploads.json?filename=offer.txt"
    headers = {"Content-Type": "application/octet-stream"}
    upload = client["session"].post(address, TEXT, headers=headers, timeout=30).json()["upload"]
    client["api"]("PUT", f"/issues/{client['created']['id']}", uploads=[upload])


def upload_to_synapse(client):
    site = f"http://127.0.0.1:{os.environ['PORT']}"
    user = {"username": "uploader", "password": "correct-horse", "auth": {"type": "m.login.dummy"}}
    post = client["requests"].post
    token = post(f"{site}/_matrix/client/v3/register", json=user, timeout=20).json()["access_token"]
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "text/plain"}
    post(f"{site}/_matrix/media/v3/upload", TEXT, headers=headers, timeout=20).raise_for_status()


def upload_to_wordpress(client):
    client["call"]("POST", "/wp-json/wp/v2/media", files={"file": ("offer.txt", TEXT)})


UPLOADS = {
    "gitea": upload_to_gitea,
    "redmine": upload_to_redmine,
    "synapse": upload_to_synapse,
    "wordpress": upload_to_wordpress,
}


@pytest.fixture
def used(project, monkeypatch):  # noqa: F811 - the same fixture
    """Start a product, put data and an upload in through it, and draft its suite."""

    def use(name, **changes):
        port, path = PAGES[name]
        visits = python(VISITS.format(url=f"http://{name}:{port}{path}"), **POLICY)
        start_product(project, name, more={"visits": visits}, **changes)
        with monkeypatch.context() as client:
            for variable, inside in (
                {"PORT": f"{name} {port}"} | OTHER_PORTS.get(name, {})
            ).items():
                address = project.run(f"docker compose port {inside}")
                client.setenv(variable, address.strip().rpartition(":")[2])
            UPLOADS[name](runpy.run_path(str(project.folder / "e2e.py")))
        print(project.init())
        return project

    return use


@pytest.mark.parametrize("name", FOLDERS)
def test_no_whole_suite_has_a_false_alarm(used, name):
    """It has sessions, caches, logs and temporary files.

    Neither stock database survives bit rot in straybit's own table, which is no false alarm.
    """
    product = used(name)
    for _ in range(RUNS):
        output, verdicts = run_suite(product, product.folder / "report")
        print(output)
        assert "files at rest" in output
        for test, verdict in verdicts.items():
            is_true_rot = (
                "bit_rot" in test and verdict.startswith("failed") and "your " not in verdict
            )
            assert verdict.startswith("passed") or is_true_rot


@pytest.mark.parametrize(
    ("name", "mistake", "folder"),
    [
        ("gitea", {"settings": {"app.ini": "[attachment]\nPATH = /tmp/files\n"}}, "/tmp/files"),
        ("wordpress", {"folders": {"wordpress": "/srv"}}, "/var/lib/wordpress/wp-content/uploads"),
    ],
    ids=["gitea", "wordpress"],
)
def test_uploads_outside_the_volume_are_named(used, name, mistake, folder):
    """The volume is at another place than the product uses."""
    product = used(name, **mistake)
    output, verdicts = run_suite(product, product.folder / "report", "-k", "down_and_up")
    print(output)
    (verdict,) = verdicts.values()
    assert verdict.startswith("failed")
    assert f"your folder {folder}" in verdict
    assert "It is in no volume" in verdict
