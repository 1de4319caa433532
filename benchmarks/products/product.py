"""A real product, started and used as its users do it. Nothing here imports straybit.

Each folder beside this file is a product. Its compose.yaml has the shape of the official one.
Its Dockerfile lays the packages of tests/applications out like the public image.
product.yaml has:

name, version   for the table
front           the service that publishes a port
folders         those that must exist before the first start
ready           a command that succeeds once the product can be installed
install         a command for each service, or for `visitor`, in this order
commands        `prepare`, `write` and `read`, for the old data, and for writes without a visit
state           for by_hand.py: a command for each store, which shows what `read` cannot

Each visit-KIND.yaml is as `straybit record` has written it; see record_visits.py.
"""

from __future__ import annotations

import os
import re
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML
from tenacity import retry, stop_after_delay, wait_fixed

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PRODUCTS = {
    file.parent.name: YAML(typ="safe").load(file) for file in sorted(HERE.glob("*/product.yaml"))
}
PASSWORD = "correct-horse"
"""The password of the account that each product.yaml installs."""
START_TIMEOUT_S = 240
FIRST_WRITES = 5
"""So many of each kind are the product's old data."""
STRICT_CURL = 'set -o pipefail; curl() { command curl -sS -m 30 --fail-with-body "$@"; }\n'


class CommandFailed(Exception):
    """A command has exited with an error. The message has its output."""


@dataclass(frozen=True)
class Write:
    """A write that the product has acknowledged."""

    kind: str
    id: str
    printed: str


def build_client_and_stores(recipe: Path) -> None:
    """Make the images of the client and of a product's stores, unless the engine has them."""
    subprocess.run([ROOT / "tests/applications/build", "curl"], check=True)
    for store in re.findall(r"straybit-store:(\w+)", (recipe / "compose.yaml").read_text()):
        subprocess.run([ROOT / ".ci/store-image", store], check=True)


def build(name: str) -> None:
    """Make all images that a product needs."""
    build_client_and_stores(HERE / name)
    subprocess.run([ROOT / "tests/applications/build", name], check=True)
    command = ["docker", "build", "--quiet", "--network=none", f"--tag=straybit-product:{name}"]
    subprocess.run([*command, HERE / name], check=True, stdout=subprocess.DEVNULL)


class Product:
    """A compose project in `folder`, made from the files in `recipe`."""

    def __init__(self, recipe: Path, folder: Path) -> None:
        self.name = recipe.name
        self.facts: dict[str, Any] = YAML(typ="safe").load(recipe / "product.yaml")
        self.folder = folder / f"{self.name}-{os.getpid()}"
        self.old_writes: list[Write] = []
        self._client_folder = folder / "client"
        self._prepared = ""

        self._client_folder.mkdir()
        shutil.copytree(recipe, self.folder)
        for needed in self.facts.get("folders", []):
            (self.folder / needed).mkdir()
            (self.folder / needed).chmod(0o777)

    @property
    def kinds(self) -> list[str]:
        return list(self.facts["commands"]["write"])

    @property
    def front(self) -> str:
        """The name that compose gives to the container of the front service."""
        return f"{self.folder.name}-{self.facts['front']}-1"

    def run(self, *command: str) -> str:
        """Return what a command prints, or raise `CommandFailed`."""
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise CommandFailed(f"{command[-1]}\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
        return done.stdout.strip()

    def compose(self, *arguments: str) -> str:
        return self.run("docker", "compose", "--progress=quiet", *arguments)

    def visit(self, script: str, **variables: str) -> str:
        """Run a command of product.yaml where `localhost` is the front service."""
        variables["PREPARED"] = self._prepared
        return self.run(
            *("docker", "run", "--rm", f"--network=container:{self.front}"),
            *(f"--volume={self._client_folder}:/client", "--workdir=/client"),
            *(f"--env={name}={value}" for name, value in variables.items()),
            *("straybit-application-curl", "bash", "-c", STRICT_CURL + script.replace("$$", "$")),
        )

    @retry(stop=stop_after_delay(START_TIMEOUT_S), wait=wait_fixed(1), reraise=True)
    def wait_until_ready(self) -> None:
        self.visit(self.facts["ready"])

    def start(self) -> None:
        """Start and install the product, and put data in through it."""
        self.compose("up", "--detach")
        self.wait_until_ready()
        for service, command in self.facts.get("install", {}).items():
            if service == "visitor":
                self.visit(command)
            else:
                self.compose("exec", "--no-TTY", service, "sh", "-c", command)
        self._prepared = self.visit(self.facts["commands"].get("prepare", ""))
        self.old_writes = [self.write(kind) for kind in self.kinds for _ in range(FIRST_WRITES)]
        for write in self.old_writes:
            self.wait_until_shown(write)

    def write(self, kind: str) -> Write:
        id = f"N{secrets.token_hex(8)}"
        return Write(kind, id, self.visit(self.facts["commands"]["write"][kind], ID=id))

    def read(self, write: Write) -> str:
        command = self.facts["commands"]["read"][write.kind]
        return self.visit(command, ID=write.id, WRITTEN=write.printed)

    @retry(stop=stop_after_delay(START_TIMEOUT_S), wait=wait_fixed(1), reraise=True)
    def wait_until_shown(self, write: Write) -> None:
        output = self.read(write)
        if write.id not in output:
            raise CommandFailed(f"{write} is not shown in: {output[:500]}")

    def remove(self) -> None:
        self.compose("down", "--volumes", "--timeout=0")


@contextmanager
def running(name: str) -> Iterator[Product]:
    """Yield a product with data, and remove it afterwards."""
    build(name)
    with tempfile.TemporaryDirectory() as folder:
        product = Product(HERE / name, Path(folder))
        try:
            product.start()
            yield product
        finally:
            product.remove()
