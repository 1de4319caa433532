"""What the engine knows of a project's containers. It is asked with the `docker` command."""

import io
import json
import subprocess
import tarfile
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from tempfile import TemporaryFile

PROJECT = "com.docker.compose.project"
SERVICE = "com.docker.compose.service"


class NoAnswer(Exception):
    """A node is down, or has answered with an error."""


def _docker(*words):
    done = subprocess.run(["docker", *words], capture_output=True, check=False, timeout=120)
    if done.returncode:
        raise NoAnswer((done.stderr or done.stdout).decode(errors="replace").strip())
    return done.stdout


@dataclass(frozen=True)
class Container:
    """The running container of a service. Each method raises NoAnswer.

    A copy publishes no port, but has `variables` with addresses.
    """

    project: str
    service: str
    variables: dict[str, str] = field(default_factory=dict)

    def _id(self):
        labels = [f"{PROJECT}={self.project}", f"{SERVICE}={self.service}"]
        ids = _docker("ps", "--quiet", *(f"--filter=label={label}" for label in labels)).split()
        if not ids:
            raise NoAnswer(f"{self.service} is not running")
        (only,) = ids
        return only.decode()

    def run(self, *words):
        """Return the output of a program in it."""
        return _docker("exec", self._id(), *words)

    def address(self):
        """Return its IP address."""
        template = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
        return _docker("inspect", f"--format={template}", self._id()).decode().strip()

    def published(self, port):
        """Return the address on this machine of one of its ports."""
        name = f"STRAYBIT_{self.service}_{port}".upper().replace("-", "_")
        return (
            self.variables.get(name) or _docker("port", self._id(), str(port)).decode().split()[0]
        )

    def files(self, folder, pattern):
        """Yield the content of each file below a folder whose path matches a pattern."""
        archive = io.BytesIO(_docker("cp", f"{self._id()}:{folder}", "-"))
        with tarfile.open(fileobj=archive) as tar:
            for member in tar:
                if member.isfile() and fnmatchcase(member.name, pattern):
                    yield tar.extractfile(member).read()


@dataclass(frozen=True)
class Exit:
    """The end of a container's process. `was_signalled` means that someone asked for it."""

    service: str
    at: float
    code: int
    was_signalled: bool
    project: str = ""


@contextmanager
def recording_exits():
    """Yield a list that has all exits in compose projects once the block has ended."""
    filters = [f"label={SERVICE}", "event=start", "event=kill", "event=die"]
    command = ["docker", "events", "--format={{json .}}", *(f"--filter={one}" for one in filters)]
    exits = []
    with TemporaryFile() as file, subprocess.Popen(command, stdout=file) as listener:
        try:
            yield exits
        finally:
            listener.terminate()
        listener.wait()
        file.seek(0)
        exits += exits_in(map(json.loads, file))


def exits_in(events):
    """Yield the exits among the engine's events."""
    signals = Counter()
    for event in events:
        container, attributes = event["Actor"]["ID"], event["Actor"]["Attributes"]
        match event["Action"]:
            case "start":
                signals[container] = 0
            case "kill":
                signals[container] += 1
            case "die":
                at = event["timeNano"] / 1e9
                code = int(attributes["exitCode"])
                was_signalled = signals[container] > 0
                project = attributes.get(PROJECT, "")
                yield Exit(attributes[SERVICE], at, code, was_signalled, project)
