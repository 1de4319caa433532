"""What can be seen of a compose project without straybit. Look only while no copy is running."""

from outside import docker

PRICE = "echo 19.99 >/data/price"
"""A command that gives a node data of its user's."""

_STATUS = "--format={{.Id}} {{.Name}} {{.Image}} {{.State.Status}} {{.State.StartedAt}}"
_DIGEST = "tar --create --sort=name --ignore-failed-read /data /srv | sha256sum"


def in_each(project, script):
    """Return what a script prints in each running container of the project."""
    ids = docker("ps", "--quiet", _filter_for(project)).split()
    return {id: docker("exec", id, "sh", "-c", script) for id in ids}


def state_of(project):
    """Return its containers and volumes, and digests of all that is in /data and /srv."""
    ids = sorted(docker("ps", "--all", "--quiet", _filter_for(project)).split())
    return {
        "containers": docker("inspect", _STATUS, *ids),
        "volumes": docker("volume", "ls", "--quiet", _filter_for(project)),
        "files": in_each(project, _DIGEST),
    }


def _filter_for(project):
    return f"--filter=label=com.docker.compose.project={project}"
