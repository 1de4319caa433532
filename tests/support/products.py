"""Real products with policies and volumes on all their services, as their users run them."""

import json
import subprocess
from pathlib import Path
from shutil import copytree

from small_applications import REDIS

HERE = Path(__file__).parents[1] / "applications"
FOLDERS = {
    "gitea": {"gitea": "/home/git", "db": "/var/lib/postgresql"},
    "redmine": {
        "redmine": "/var/lib/redmine",
        "sidekiq": "/var/lib/redmine",
        "mail": "/tmp",
        "redis": "/data",
        "db": "/var/lib/postgresql",
    },
    "synapse": {"synapse": "/home/synapse", "db": "/var/lib/postgresql"},
    "wordpress": {"wordpress": "/var/lib/wordpress", "db": "/var/lib/mysql"},
}
_POSTGRES = {"stop_signal": "SIGINT"}
_LOGIN = {"MYSQL_DATABASE": "blog", "MYSQL_USER": "blog", "MYSQL_PASSWORD": "only-for-this-test"}
DATABASES = dict.fromkeys(FOLDERS, _POSTGRES) | {"wordpress": {"environment": _LOGIN}}
"""What the public image of each database has or needs, and ours does not."""


def start_product(project, name, *, folders=None, settings=None, more=None, shared=None):
    """Build and start it. `folders` moves volumes, `settings` adds to files, `more` to services.

    All of its services get one more volume at `shared`.
    """
    subprocess.run([HERE / "build", name], check=True)
    copytree(HERE / name, project.folder, dirs_exist_ok=True)
    for file, text in (settings or {}).items():
        (project.folder / file).write_text((project.folder / file).read_text() + text)
    folders = FOLDERS[name] | (folders or {})
    services = {
        service: {"restart": "unless-stopped", "volumes": [f"{service}:{path}"]}
        for service, path in folders.items()
    }
    services["db"] |= DATABASES[name]
    if "redis" in services:
        services["redis"] |= REDIS | {"volumes": services["redis"]["volumes"]}
    model = {"services": services | (more or {}), "volumes": {service: {} for service in folders}}
    if shared:
        model["volumes"]["shared"] = {}
        for service in services.values():
            service["volumes"].append(f"shared:{shared}")
    (project.folder / "compose.override.yaml").write_text(json.dumps(model))
    project.run("docker compose up --wait")
