"""A snapshot of etcd restores a whole cluster, in an image without a shell."""

import pytest
from drafting import PASSWORD, prepare, run_suite

from .._live.backups import expect_suggestion_to_work

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

RESTORE = (
    "etcdutl snapshot restore /backups/snapshot.db --data-dir /etcd-data --name {0} "
    "--initial-cluster a=http://a:2380,b=http://b:2380,c=http://c:2380 "
    "--initial-advertise-peer-urls http://{0}:2380"
)
DESCRIPTION = f"""
x-straybit:
  stores:
    db: {{kind: etcd, nodes: [a, b, c]}}
  backups:
    db:
      folder: /backups
      backup: etcdctl snapshot save /backups/snapshot.db
      restore_files:
        a: {RESTORE.format("a")}
        b: {RESTORE.format("b")}
        c: {RESTORE.format("c")}
"""
TEST = """
from straybit import Disaster


def test_snapshot(cluster):
    cluster.exec("a", "etcdctl put greeting hello")
    with cluster.trial(Disaster("db")) as trial:
        pass
    trial.expect_restored(within_s=60)
"""


def test_a_snapshot_passes(project):
    """Its folder is a bind mount, which stays empty."""
    (project.folder / "backups").mkdir()
    text = prepare(project, "etcd").replace(':/etcd-data"]', ':/etcd-data", "./backups:/backups"]')
    project.compose_file.write_text(text + DESCRIPTION)
    (project.folder / "test_backup.py").write_text(TEST)

    command = "pytest test_backup.py --straybit-target=compose.yaml"
    output, verdicts = run_suite(project, project.folder / "report", command=command)

    assert verdicts["test_snapshot"].startswith("passed MASKED"), output
    assert "read through 3 nodes" in output
    assert not list((project.folder / "backups").iterdir())


def test_the_suggested_commands_work(project):
    """Each member gets its own restore, and etcdctl finds the login in its variable."""
    peers = ",".join(f"{name}=http://{name}:2380" for name in "abc")
    nodes = {
        name: {
            "image": "straybit-store:etcd",
            "command": f"etcd --name {name} --data-dir /etcd-data --initial-cluster {peers} "
            f"--initial-advertise-peer-urls http://{name}:2380 --listen-peer-urls http://0.0.0.0:2380 "
            f"--advertise-client-urls http://{name}:2379 --listen-client-urls http://0.0.0.0:2379",
            "environment": {"ETCDCTL_USER": f"root:{PASSWORD}"},
            "volumes": [f"data-{name}:/etcd-data"],
        }
        for name in "abc"
    }
    logins = [["user", "add", f"root:{PASSWORD}"], ["auth", "enable"], ["put", "greeting", "hello"]]
    expect_suggestion_to_work(project, nodes, fill=[["etcdctl", *words] for words in logins])
